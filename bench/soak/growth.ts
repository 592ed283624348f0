/** Sums up the samples of one node. */
import { rounded, sum } from '../support/numbers.ts';
import type { Sample } from './samples.ts';

const MEASURES = ['memoryMb', 'rowCacheMb', 'descriptors', 'fileMb'] as const;

export type Growth = Readonly<Record<(typeof MEASURES)[number] | 'seconds', number>>;

/**
 * How much each measure grew after `fromSeconds`, by a least-squares line, since memory rises and
 * falls with each garbage collection. Only the node's last process counts. Returns undefined for
 * fewer than two samples.
 */
export const growthOf = (samples: readonly Sample[], fromSeconds: number): Growth | undefined => {
  const last = samples.at(-1);
  const late = samples.filter(({ seconds, pid }) => seconds >= fromSeconds && pid === last!.pid);
  if (late.length < 2) return undefined;
  const seconds = last!.seconds - late[0]!.seconds;
  const middle = sum(late.map((each) => each.seconds)) / late.length;
  const spread = sum(late.map((each) => (each.seconds - middle) ** 2));
  const grown = MEASURES.map((measure) => {
    const slope = sum(late.map((each) => (each.seconds - middle) * each[measure])) / spread;
    // Adding zero turns -0 into 0.
    return [measure, rounded(slope * seconds, 1) + 0];
  });
  return { seconds, ...Object.fromEntries(grown) };
};

/** Adds up a count over all processes of the node, as far as the samples show it. */
export const totalOf = (samples: readonly Sample[], count: 'evicted' | 'purged'): number =>
  sum([...new Map(samples.map((each) => [each.pid, each[count]])).values()]);
