/** How evenly load is spread (Figures 6 and 8), computed from placements with fixed seeds. */
import { nodeId } from '../../src/core/base/ids.ts';
import { creationEvent } from '../../src/core/ring/members.ts';
import { placeHistory } from '../../src/core/ring/placement.ts';
import {
  byPartitions,
  byTokens,
  byTokensAndPartitions,
  efficiencyOf,
  loadsOf,
} from './strategies.ts';
import type { Range } from './strategies.ts';
import { figure } from '../support/markdown.ts';
import { sum } from '../support/numbers.ts';
import type { Section } from '../support/page.ts';
import { seeded } from '../support/random.ts';
import type { Chance } from '../support/random.ts';

const NODES = 30;
const N = 3;
const SEEDS = 40;
/** The paper does not say how many keys were popular. This choice sets the height of Figure 6. */
const POPULAR_KEYS_AT_PEAK = 8000;

const meanOverSeeds = (trial: (chance: Chance) => number): number =>
  sum(Array.from({ length: SEEDS }, (_, seed) => trial(seeded(seed + 1)))) / SEEDS;

/** Returns the placement of a newly founded cluster. */
const ourRanges = (partitions: number): readonly Range[] => {
  const ids = Array.from({ length: NODES }, (_, i) => nodeId(`n${i}`));
  const founders = ids.map((id) => ({ id, zone: 'default', weight: 1 }));
  const { table } = placeHistory([
    creationEvent({ clusterName: 'bench', n: N, partitions, founders }),
  ])!;
  return table.map((owners) => ({
    share: 1 / partitions,
    owners: owners.map((id) => ids.indexOf(id)),
  }));
};

/**
 * Returns the share of nodes that are 15 % or more from the mean load, with random keys of equal
 * load.
 */
export const imbalanceOf = (ranges: readonly Range[], keys: number, chance: Chance): number => {
  const positions = Float64Array.from({ length: keys }, chance).toSorted();
  let [end, next] = [0, 0];
  const counted = ranges.map(({ share, owners }) => {
    const first = next;
    end += share;
    while (next < keys && positions[next]! < end) next += 1;
    return { share: next - first, owners };
  });
  const mean = (keys * N) / NODES;
  return (
    loadsOf(counted, NODES).filter((load) => Math.abs(load - mean) >= 0.15 * mean).length / NODES
  );
};

export const figure6 = (): Section => {
  const loads = [0.125, 0.25, 0.5, 0.75, 1];
  const paper = new Map([
    [0.125, 20],
    [1, 10],
  ]);
  const ours = ourRanges(256);
  const placements: Record<string, (chance: Chance) => readonly Range[]> = {
    'strategy 1': (chance) => byTokens(NODES, N, 100, chance),
    'strategy 3': (chance) => byPartitions(NODES, N, 256, chance),
    coterie: () => ours,
  };
  const lines = Object.entries(placements).map(([name, place]) => ({
    name,
    points: loads.map((load) => {
      const keys = load * POPULAR_KEYS_AT_PEAK;
      return [
        load,
        100 * meanOverSeeds((chance) => imbalanceOf(place(chance), keys, chance)),
      ] as const;
    }),
  }));
  const rows = loads.map((load, index) => ({
    'share of the peak load': String(load),
    'the paper': String(paper.get(load) ?? ''),
    ...Object.fromEntries(lines.map(({ name, points }) => [name, points[index]![1].toFixed(1)])),
  }));
  const title = 'Nodes that are 15 % or more from the mean load, %';
  return {
    title: 'Figure 6: nodes out of balance',
    text:
      'In the paper, a higher load has more popular keys, which spread more evenly.\n\n' +
      `Here ${NODES} nodes have 100 tokens each (strategy 1), or share 256 partitions. The number of equally ` +
      `popular keys grows with the load, to ${figure(POPULAR_KEYS_AT_PEAK)}. The paper gives no such number, so only ` +
      `the direction can be compared with it. Each figure is the mean of ${SEEDS} seeds.`,
    plots: [
      {
        title: `${title} (dashed: the paper)`,
        x: 'share of the peak load',
        y: '% of nodes',
        fromY: 0,
        lines: [...lines, { name: 'the paper', points: [], reference: [...paper] }],
      },
    ],
    tables: [{ title, rows }],
  };
};

/** A unit of metadata is one token or one partition. */
const UNITS = [60, 240, 960, 3840, 30_720];

/** The paper's efficiencies are read off its figure, one for each of `UNITS`. */
const STRATEGIES: readonly {
  readonly paper: readonly number[];
  readonly place: (units: number, chance: Chance) => readonly Range[];
}[] = [
  {
    paper: [0.52, 0.69, 0.82, 0.91, 0.96],
    place: (units, chance) => byTokens(NODES, N, units / NODES, chance),
  },
  {
    paper: [0.53, 0.7, 0.82, 0.88, 0.84],
    place: (units, chance) => byTokensAndPartitions(NODES, N, units / NODES, 1000, chance),
  },
  {
    paper: [0.86, 0.9, 0.94, 0.97, 0.99],
    place: (units, chance) => byPartitions(NODES, N, units, chance),
  },
];

export const figure8 = (): Section => {
  const efficiency = (ranges: readonly Range[]): number => efficiencyOf(loadsOf(ranges, NODES));
  const lines = STRATEGIES.map(({ paper, place }, index) => ({
    name: `strategy ${index + 1}`,
    points: UNITS.map(
      (units) => [units, meanOverSeeds((chance) => efficiency(place(units, chance)))] as const,
    ),
    reference: UNITS.map((units, at) => [units, paper[at]!] as const),
  }));
  const ours = UNITS.map((units) => 2 ** Math.round(Math.log2(units))).map(
    (partitions) => [partitions, efficiency(ourRanges(partitions))] as const,
  );
  const rows = UNITS.map((units, at) => ({
    units: figure(units),
    ...Object.fromEntries(
      lines.map(({ name, points, reference }) => [
        name,
        `${points[at]![1].toFixed(2)} (${reference[at]![1].toFixed(2)})`,
      ]),
    ),
    coterie: `${ours[at]![1].toFixed(3)} with ${figure(ours[at]![0])}`,
  }));
  return {
    title: 'Figure 8: efficiency of the partitioning strategies',
    text:
      `Efficiency is the mean load of a node over the highest, with ${NODES} nodes and N = ${N}.\n\n` +
      `Here all keys have the same load, and each strategy's figure is the mean of ${SEEDS} random rings. Strategy 2 ` +
      'has 1,000 partitions. A coterie cluster needs a power of two, so it has the nearest such number of partitions.',
    plots: [
      {
        title: 'Efficiency against metadata (dashed: the paper)',
        x: 'tokens or partitions',
        y: 'efficiency',
        scaleX: 'log',
        lines: [...lines, { name: 'coterie', points: ours }],
      },
    ],
    tables: [{ title: "Efficiency by tokens or partitions, with the paper's in brackets", rows }],
  };
};
