/** The increments on top of a string or a field (RULES T3). */
import { bytesOfInteger, integerIn } from './integers.ts';
import { NO_COUNTER, compareDotted, isSameRun, longestRuns } from './state.ts';
import type { Counter, Dotted, WriterId } from './state.ts';

/** What a reader sees. A base that is no integer was written beside the increments, and wins. */
export const countedValue = (
  base: Uint8Array | undefined,
  counter: Counter,
): Uint8Array | undefined => {
  const total = totalOf(base, counter);
  return total === undefined ? base : bytesOfInteger(total);
};

/** Undefined if there are no increments, or the base is no integer. */
export const totalOf = (
  base: Uint8Array | undefined,
  { runs, removed }: Counter,
): bigint | undefined => {
  if (runs.length === 0) return undefined;
  let total = base === undefined ? 0n : integerIn(base);
  if (total === undefined) return undefined;
  for (const run of runs) {
    total += run.sum - (removed.find((seen) => isSameRun(seen, run))?.sum ?? 0n);
  }
  return total;
};

/** A writer that begins a run has ended all its earlier ones, so it forgets how they were removed. */
export const incremented = ({ runs, removed }: Counter, by: bigint, dot: Dotted): Counter => {
  const { writer, seq } = dot;
  const own = runs.find((run) => run.writer === writer);
  const run = { writer, seq, since: own?.since ?? seq, sum: (own?.sum ?? 0n) + by };
  return {
    runs: [...runs.filter((other) => other !== own), run].sort(compareDotted),
    removed: own === undefined ? removed.filter((seen) => seen.writer !== writer) : removed,
  };
};

/** Without the increments. Only other writers can go on with a run, so only theirs are remembered. */
export const withoutRuns = ({ runs, removed }: Counter, self: WriterId): Counter => {
  const seen = [...removed, ...runs].filter((run) => run.writer !== self);
  return seen.length === 0 ? NO_COUNTER : { runs: [], removed: longestRuns(seen) };
};
