/** The paper's latencies (Figures 4 and 5, Table 2), measured on real processes. */
import { Nodes } from '../cluster/nodes.ts';
import { figure } from '../support/markdown.ts';
import { sum } from '../support/numbers.ts';
import type { Line, Plot, Section } from '../support/page.ts';
import { measure } from './live.ts';
import type { Outcome, Plan } from './live.ts';
import { startBehindProxies } from './slow-links.ts';

/** Loads are shares of the capacity. As in § 6.2, the lowest is an eighth of the peak. */
const LOADS = [0.05, 0.1, 0.2, 0.4];
const HOP_MS = 1;

/** Says what a reader needs in order to judge the outcomes. */
const conditionsOf = (outcomes: readonly Outcome[], { keys, valueBytes }: Plan): string => {
  const counts = outcomes.flatMap(({ read, write }) => [read.count, write.count]).filter(Boolean);
  const stolenShare = Math.max(...outcomes.map((outcome) => outcome.stolenShare));
  return (
    `There are ${figure(keys)} values of ${figure(valueBytes)} bytes. Each p99.9 rests on ` +
    `${figure(Math.min(...counts))} to ${figure(Math.max(...counts))} requests, and ` +
    `${figure(sum(outcomes.map(({ failed }) => failed)))} requests failed. ` +
    `The host withheld up to ${(100 * stolenShare).toFixed(1)} % of the processors.`
  );
};

const overLoad = (title: string, lines: readonly Line[]): Plot => ({
  title,
  x: 'requests a second',
  y: 'ms',
  scaleY: 'log',
  lines,
});

export const figure4 = async (plan: Plan): Promise<Section> => {
  const cases = LOADS.map((load) => ({ load }));
  const outcomes = await measure(await Nodes.start({ nodes: 3 }), 'a', cases, plan);
  const over = (msOf: (outcome: Outcome) => number): Line['points'] =>
    outcomes.map((outcome) => [outcome.perSecond, msOf(outcome)]);
  const lines = (['read', 'write'] as const).flatMap((kind) => [
    {
      name: `${kind}, p99.9`,
      points: over((outcome) => outcome[kind].p999Ms),
      reference: over(() => 200),
    },
    { name: `${kind}, mean`, points: over((outcome) => outcome[kind].meanMs) },
  ]);
  const rows = (['read', 'write'] as const).flatMap((kind) =>
    outcomes.map(({ perSecond, [kind]: { meanMs, p999Ms } }) => ({
      case: `${kind}s, at ${figure(perSecond)} requests a second`,
      mean: figure(meanMs),
      'p99.9': figure(p999Ms),
      ratio: figure(p999Ms / meanMs),
    })),
  );
  const paper = {
    case: 'the paper',
    mean: '',
    'p99.9': 'about 200',
    ratio: 'an order of magnitude',
  };
  return {
    title: 'Figure 4: the mean and the 99.9th percentile',
    text:
      'In the paper, latencies rise and fall with the load of the day, and writes are slower than reads.\n\n' +
      'Here three nodes get half reads and half writes, at up to 40 % of their capacity. ' +
      conditionsOf(outcomes, plan),
    plots: [overLoad("Latency against load (dashed: the paper's p99.9)", lines)],
    tables: [{ title: 'Latency in ms, and p99.9 over the mean', rows: [paper, ...rows] }],
  };
};

export const figure5 = async (plan: Plan): Promise<Section> => {
  // The slowest mode comes first, so that the loads are shares of its capacity.
  const cases = LOADS.slice(1).flatMap((load) => [2, 1, 0].map((dw) => ({ load, dw })));
  const outcomes = await measure(await Nodes.start({ nodes: 3 }), 'put', cases, plan);
  const lines = ['buffered (dw 0)', 'one disk (dw 1)', 'two disks (dw 2)'].map((name, dw) => ({
    name,
    points: outcomes
      .filter((outcome) => outcome.dw === dw)
      .map(({ perSecond, write }) => [perSecond, write.p999Ms] as const),
  }));
  const row = (name: string, cells: readonly string[]): object => ({
    case: name,
    ...Object.fromEntries(lines.map((line, dw) => [line.name, cells[dw]])),
    ratio: cells[3],
  });
  const rows = lines[0]!.points.map(([perSecond], index) => {
    const ms = lines.map(({ points }) => points[index]![1]);
    return row(`${figure(perSecond)} puts a second`, [...ms, ms[2]! / ms[0]!].map(figure));
  });
  const paper = [
    row("the paper's text", ['', '', '', '5']),
    row("the paper's figure", ['60 to 90', '', 'about 190', '2 to 3']),
  ];
  return {
    title: 'Figure 5: buffered and durable writes',
    text:
      'In the paper, a write waits for two buffers in memory, or else for two storage engines.\n\n' +
      'Here three nodes share one disk, and get puts at up to 40 % of their capacity with dw 2. ' +
      conditionsOf(outcomes, plan),
    plots: [overLoad('p99.9 of puts against load', lines)],
    tables: [{ title: 'p99.9 in ms, and two disks over buffered', rows: [...paper, ...rows] }],
  };
};

/** Both sources give their times in the order of the paper's columns. */
const table2Rows = (source: string, times: Readonly<Record<string, number[]>>): object[] => {
  const ratios = times['client']!.map((ms, column) => ms / times['server']![column]!);
  return Object.entries({ ...times, 'client over server': ratios }).map(([name, cells]) => ({
    case: `${source}, ${name}`,
    'p99.9 read': figure(cells[0]!),
    'p99.9 write': figure(cells[1]!),
    'mean read': figure(cells[2]!),
    'mean write': figure(cells[3]!),
  }));
};

export const table2 = async (plan: Plan): Promise<Section> => {
  const kinds = ['server', 'owner', 'client'] as const;
  const cases = kinds.map((coordination) => ({ load: 0.2, coordination }));
  const nodes = await startBehindProxies(5, HOP_MS);
  const outcomes = await measure(nodes, 'a', cases, { ...plan, seconds: 2 * plan.seconds });
  const times = outcomes.map(({ coordination, read, write }) => [
    coordination,
    [read.p999Ms, write.p999Ms, read.meanMs, write.meanMs],
  ]);
  const paper = { server: [68.9, 68.5, 3.9, 4.02], client: [30.4, 30.4, 1.55, 1.9] };
  const rows = [
    ...table2Rows('the paper', paper),
    ...table2Rows('coterie', Object.fromEntries(times)),
  ];
  return {
    title: 'Table 2: coordination by a server or by the client',
    text:
      'In the paper, a client that coordinates saves a load balancer and a network hop.\n\n' +
      `Here five nodes get ${figure(outcomes[0]!.perSecond)} requests a second, half reads and half writes. ` +
      `There is no load balancer, and a proxy delays every connection by about ${HOP_MS} ms each way. ` +
      'With "owner", the default, the client asks a node that has the key. ' +
      conditionsOf(outcomes, plan),
    plots: [],
    tables: [{ title: 'Latency in ms', rows }],
  };
};
