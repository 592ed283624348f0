/**
 * The state of a typed key, and the merge of two of them (RULES T2). The merge is commutative,
 * associative and idempotent.
 *
 * Members, field values, runs of increments and expiries each carry the dot of the write that made
 * them. One that only one side holds was either removed by the other side, which then has seen its
 * dot, or is new to it. Strings need no dots: the later one wins, and `floor` hides those before it.
 */
import { mergeSegmented } from './segments/merge.ts';
import type { MergeEntry, Side } from './segments/merge.ts';
import { SegmentedMap } from './segments/segmented-map.ts';

/** 16 hex digits. It names one unbroken line of writes to one key (T4). */
export type WriterId = string;

/** The `seq`-th write of `writer`. */
export type Dotted = { readonly writer: WriterId; readonly seq: number };

/** The last write of a writer that a state has seen. `mark` is hex, and opaque here. */
export type LastWrite = { readonly seq: number; readonly mark: string };

/** Orders strings: by time, then by `count` within a millisecond, then by the id of the write. */
export type Stamp = { readonly time: number; readonly count: number; readonly id: string };

export type StringValue = {
  readonly stamp: Stamp;
  readonly value: Uint8Array;
  /** The expiry that was given with it; Infinity for "never", undefined if none was given. */
  readonly expiresAt: number | undefined;
};

/** The increments of one writer in its writes from `since` to `seq`. */
export type Run = Dotted & { readonly since: number; readonly sum: bigint };

export type Counter = {
  readonly runs: readonly Run[];
  /** Runs as a SET or a delete saw them. If the writer has gone on, only the rest counts. */
  readonly removed: readonly Run[];
};

export type FieldValue = Dotted & { readonly time: number; readonly value: Uint8Array };

export type Field = { readonly values: readonly FieldValue[]; readonly counter: Counter };

/** `at` is Infinity for "never". It replaces the expiries of the strings up to `over`. */
export type Expiry = Dotted & { readonly at: number; readonly over: Stamp };

/** The members or fields of a key, which lie in segments if there are many (L1). */
export type Collection<T> = ReadonlyMap<string, T> | SegmentedMap<T>;

/** Members and fields are named by byte strings. Lists are sorted, by dot or by stamp. */
export type State = {
  readonly writers: ReadonlyMap<WriterId, LastWrite>;
  readonly strings: readonly StringValue[];
  /** Strings up to this stamp were overwritten or deleted. */
  readonly floor: Stamp;
  readonly counter: Counter;
  readonly members: Collection<readonly Dotted[]>;
  readonly fields: Collection<Field>;
  readonly expiries: readonly Expiry[];
};

export const NO_STAMP: Stamp = { time: 0, count: 0, id: '0000000000000000' };
export const NO_COUNTER: Counter = { runs: [], removed: [] };
export const NO_FIELD: Field = { values: [], counter: NO_COUNTER };
export const NO_ENTRIES: ReadonlyMap<string, never> = new Map<string, never>();

export const EMPTY_STATE: State = {
  writers: NO_ENTRIES,
  strings: [],
  floor: NO_STAMP,
  counter: NO_COUNTER,
  members: NO_ENTRIES,
  fields: NO_ENTRIES,
  expiries: [],
};

const compareText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

export const compareStamps = (a: Stamp, b: Stamp): number =>
  a.time - b.time || a.count - b.count || compareText(a.id, b.id);

export const compareDotted = (a: Dotted, b: Dotted): number =>
  compareText(a.writer, b.writer) || a.seq - b.seq;

export const isSameRun = (a: Run, b: Run): boolean => a.writer === b.writer && a.since === b.since;

export const mergeStates = (a: State, b: State): State => {
  if (a === EMPTY_STATE) return b;
  if (b === EMPTY_STATE) return a;
  // Where the result is what one side holds, it is that very object, which need not be encoded again.
  const dotted = <T extends Dotted>(left: readonly T[], right: readonly T[]): readonly T[] => {
    const kept = left.filter((item) => !hasSeen(b, item) || holds(right, item));
    const added = right.filter((item) => !hasSeen(a, item));
    if (added.length === 0) return kept.length === left.length ? left : kept;
    if (kept.length === 0) return added.length === right.length ? right : added;
    return [...kept, ...added].sort(compareDotted);
  };
  const counter = (left: Counter, right: Counter): Counter => {
    if (left === right) return left;
    const runs = dotted(left.runs, right.runs);
    if (runs === left.runs && right.removed.length === 0) return left;
    if (runs === right.runs && left.removed.length === 0) return right;
    return { runs, removed: longestRuns([...left.removed, ...right.removed]) };
  };
  const floor = compareStamps(a.floor, b.floor) < 0 ? b.floor : a.floor;
  return {
    writers: mergeMaps(a.writers, b.writers, (left, right) =>
      left === undefined || (right !== undefined && right.seq > left.seq) ? right : left,
    ),
    strings: stringsAbove(floor, [...a.strings, ...b.strings]),
    floor,
    counter: counter(a.counter, b.counter),
    members: mergeCollections(a, b, membersOf, (left = NO_DOTS, right = NO_DOTS) => {
      const dots = dotted(left, right);
      return dots.length === 0 ? undefined : dots;
    }),
    fields: mergeCollections(a, b, fieldsOf, (left = NO_FIELD, right = NO_FIELD) => {
      const values = dotted(left.values, right.values);
      const field = { values, counter: counter(left.counter, right.counter) };
      if (values === left.values && field.counter === left.counter && isLive(left)) return left;
      if (values === right.values && field.counter === right.counter && isLive(right)) return right;
      return isLive(field) || field.counter.removed.length > 0 ? field : undefined;
    }),
    expiries: dotted(a.expiries, b.expiries),
  };
};

/** A field that is not live is kept only for its removed runs. */
export const isLive = ({ values, counter }: Field): boolean =>
  values.length > 0 || counter.runs.length > 0;

/** Of each run among `runs`, the form that reaches furthest. */
export const longestRuns = (runs: readonly Run[]): readonly Run[] =>
  [...runs]
    .sort(compareDotted)
    .filter((run, at, sorted) => at + 1 === sorted.length || !isSameRun(run, sorted[at + 1]!));

const hasSeen = ({ writers }: State, { writer, seq }: Dotted): boolean =>
  (writers.get(writer)?.seq ?? 0) >= seq;

const holds = (list: readonly Dotted[], dot: Dotted): boolean =>
  list.some((item) => compareDotted(item, dot) === 0);

/** Two copies of one SET (T7) may differ in their expiry, and the later one stays. */
const stringsAbove = (floor: Stamp, strings: StringValue[]): readonly StringValue[] =>
  strings
    .sort((a, b) => compareStamps(a.stamp, b.stamp) || (b.expiresAt ?? 0) - (a.expiresAt ?? 0))
    .filter(({ stamp }, at) => {
      const isRepeat = at > 0 && compareStamps(stamp, strings[at - 1]!.stamp) === 0;
      return !isRepeat && compareStamps(stamp, floor) > 0;
    });

const NO_DOTS: readonly Dotted[] = [];
const membersOf = ({ members }: State): State['members'] => members;
const fieldsOf = ({ fields }: State): State['fields'] => fields;

const mergeCollections = <T>(
  a: State,
  b: State,
  collectionOf: (state: State) => Collection<T>,
  mergeOne: MergeEntry<T>,
): Collection<T> => {
  const [left, right] = [collectionOf(a), collectionOf(b)];
  if (!(left instanceof SegmentedMap || right instanceof SegmentedMap)) {
    return mergeMaps(left, right, mergeOne);
  }
  // A state without writers, such as a plain value, has neither added nor removed an entry.
  if (a.writers.size === 0) return right;
  if (b.writers.size === 0) return left;
  const { kind } = left instanceof SegmentedMap ? left : (right as SegmentedMap<T>);
  const sideOf = (state: State, entries: Collection<T>): Side => ({
    ranges: (entries instanceof SegmentedMap ? entries : SegmentedMap.of(kind, entries)).ranges,
    hasSeen: (dot) => hasSeen(state, dot),
  });
  return mergeSegmented(kind, sideOf(a, left), sideOf(b, right), mergeOne);
};

const mergeMaps = <T>(
  a: ReadonlyMap<string, T>,
  b: ReadonlyMap<string, T>,
  mergeOne: MergeEntry<T>,
): ReadonlyMap<string, T> => {
  if (a.size + b.size === 0) return NO_ENTRIES;
  const merged = new Map<string, T>();
  for (const name of new Set([...a.keys(), ...b.keys()])) {
    const value = mergeOne(a.get(name), b.get(name));
    if (value !== undefined) merged.set(name, value);
  }
  return merged;
};
