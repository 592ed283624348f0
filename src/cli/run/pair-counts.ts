/** Adds up, over simulated runs, which kinds of fault were active while a mechanism was at work. */
import type { RunResult } from '../../sim/runner/run.ts';
import type { FaultName } from '../../sim/world/fault-names.ts';
import { FAULT_NAMES } from '../../sim/world/faults.ts';
import { MECHANISMS, canMeet } from '../../sim/world/mechanisms.ts';
import type { Mechanism } from '../../sim/world/mechanisms.ts';

/** The number of runs with each pair. */
export type PairCounts = Partial<Record<Mechanism, Partial<Record<FaultName, number>>>>;

export const pairCountsOf = ({ pairs }: RunResult): PairCounts =>
  Object.fromEntries(
    [...pairs].map(([mechanism, kinds]) => [
      mechanism,
      Object.fromEntries([...kinds].map((kind) => [kind, 1])),
    ]),
  );

export const addPairCounts = (total: PairCounts, part: PairCounts): void => {
  for (const mechanism of MECHANISMS) {
    const counts = (total[mechanism] ??= {});
    for (const kind of FAULT_NAMES.filter((each) => canMeet(each, mechanism)))
      counts[kind] = (counts[kind] ?? 0) + (part[mechanism]?.[kind] ?? 0);
  }
};

/** One line for each mechanism, with the rarest kinds first. */
export const pairsText = (total: PairCounts): string => {
  const lines = MECHANISMS.map((mechanism) => {
    const counts = Object.entries(total[mechanism] ?? {}).toSorted(([, a], [, b]) => a - b);
    const met = counts.filter(([, runs]) => runs > 0).length;
    const list = counts.map(([kind, runs]) => `${kind} ${runs}`).join(', ');
    return `  ${mechanism}, ${met} of ${counts.length} kinds: ${list}\n`;
  });
  return `runs in which a kind of fault was active while a mechanism was at work:\n${lines.join('')}`;
};
