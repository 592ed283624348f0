/** The increments on top of a string or a field (RULES T3). */
import { bytesOfInteger, integerIn } from './integers.ts';
import { REMOVED_FIELDS_MAX } from './segments/segmented-map.ts';
import type { SegmentedMap } from './segments/segmented-map.ts';
import { NO_COUNTER, compareDotted, isSameRun, longestRuns } from './state.ts';
import type { Counter, Dotted, Field, FieldValue, WriterId } from './state.ts';

/** What a reader sees. A base that is no integer was written beside the increments, and wins. */
export const countedValue = (
  base: Uint8Array | undefined,
  counter: Counter,
): Uint8Array | undefined => {
  const total = totalOf(base, counter);
  return total === undefined ? base : bytesOfInteger(total);
};

/** Undefined if there are no increments, or the base is no integer. */
export const totalOf = (base: Uint8Array | undefined, counter: Counter): bigint | undefined => {
  if (counter.runs.length === 0) return undefined;
  const start = base === undefined ? 0n : integerIn(base);
  return start === undefined ? undefined : start + incrementsOf(counter);
};

/** Of the values of a field that were written concurrently, the latest. */
export const baseOf = ({ values }: Field): Uint8Array | undefined => {
  let latest: FieldValue | undefined;
  for (const each of values) if (latest === undefined || each.time >= latest.time) latest = each;
  return latest?.value;
};

export const incrementsOf = ({ runs, removed }: Counter): bigint => {
  let total = 0n;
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

/** What is left of a field that `self` removes: only its removed runs, if it has any. */
export const removedField = (field: Field, self: WriterId): Field | undefined => {
  const counter = withoutRuns(field.counter, self);
  return counter.removed.length > 0 ? { values: [], counter } : undefined;
};

/** What a delete remembers of a large collection lies in the state itself, so it has to be small. */
export const REMOVED_NAME_BYTES_MAX = 64 * 1024;

/** What is left when `self` removes all of `fields`. */
export const removedFields = (fields: SegmentedMap<Field>, self: WriterId): Map<string, Field> => {
  const left = new Map<string, Field>();
  let bytes = 0;
  for (const [name, field] of fields.entries('counting')) {
    const removed = removedField(field, self);
    if (removed === undefined) continue;
    bytes += name.length;
    if (left.size === REMOVED_FIELDS_MAX || bytes > REMOVED_NAME_BYTES_MAX) break;
    left.set(name, removed);
  }
  return left;
};
