/**
 * Records: what a replica keeps of one key, and the only two ways it changes (RULES.md A): `merge`
 * joins two replicas' records, `write` mints a dot.
 *
 *   replica 1   {a:1} [cart1]            ── both clients read cart1 ──
 *   replica 1   write → {a:2} [cart2]
 *   replica 2   write → {a:1,b:1} [cart3]
 *   merge       {a:2,b:1} [cart2, cart3]    two siblings, neither in the other's past
 */
import type { ActorId, PutId } from '../base/ids.ts';
import { isBytes } from '../base/realms.ts';
import {
  NO_PUTS,
  hasSeen,
  joinSeen,
  latestSeen,
  newestSeen,
  oldestSeen,
  sameSeen,
  withOverwritten,
  withoutPuts,
} from './seen-puts.ts';
import type { SeenPuts } from './seen-puts.ts';
import { compareDots, covers, entryOf, joinVectors, withDot } from './vector.ts';
import type { Dot, VersionVector } from './vector.ts';

/**
 * What a sibling holds: bytes; `tombstone` for a delete; `withheld` if a replica sent only the
 * header; `expired` once the time-to-live has passed and the bytes are gone.
 */
export type SiblingValue = Uint8Array | 'tombstone' | 'withheld' | 'expired';

export type Sibling = {
  readonly dot: Dot;
  readonly putId: PutId;
  /** Wall clock of the client at its first attempt of this put, ms since the epoch. */
  readonly writtenAt: number;
  /** Absolute expiry, ms since the epoch. */
  readonly expiresAt?: number;
  readonly value: SiblingValue;
  /**
   * The value is the state of a typed key, which only `core/datatypes` can read (RULES T5). Then
   * `expiresAt` says from when it shows nothing, 0 if it is deleted, and its bytes stay.
   * `writtenAt` says when the key was begun.
   */
  readonly isTyped?: true;
};

export type RecordOfKey = {
  readonly vector: VersionVector;
  /** Sorted by dot. */
  readonly siblings: readonly Sibling[];
  /** Never lists a put id that a sibling holds. */
  readonly seen: SeenPuts;
};

/** K and M of A6: how many vector entries and seen put ids a record keeps. */
export type RecordLimits = { readonly vectorEntriesMax: number; readonly seenPutsMax: number };

export const RECORD_LIMITS: RecordLimits = { vectorEntriesMax: 64, seenPutsMax: 32 };

/** For readers, which store nothing and need no truncation. */
export const UNLIMITED: RecordLimits = { vectorEntriesMax: Infinity, seenPutsMax: Infinity };

export const EMPTY_RECORD: RecordOfKey = { vector: [], siblings: [], seen: NO_PUTS };

/** What a client has seen of a key: returned by a get, passed back by a put (A3). */
export type CausalContext = {
  readonly vector: VersionVector;
  readonly seen: SeenPuts;
  /** The put ids of the values shown. */
  readonly shown: readonly PutId[];
};

export const BLIND: CausalContext = { vector: [], seen: NO_PUTS, shown: [] };

/** A1: everything either has seen, except what either knows to be overwritten. */
export const merge = (a: RecordOfKey, b: RecordOfKey, limits = RECORD_LIMITS): RecordOfKey => {
  // Either may come from a node with larger limits.
  if (a === b || isEmpty(b)) return bounded(a, limits);
  if (isEmpty(a)) return bounded(b, limits);
  const siblings: Sibling[] = [];
  let [i, j] = [0, 0];
  for (;;) {
    const [left, right] = [a.siblings[i], b.siblings[j]];
    if (left === undefined && right === undefined) break;
    const order = left === undefined ? 1 : right === undefined ? -1 : bySiblingDot(left, right);
    if (order === 0) siblings.push(fuller(left!, right!));
    else if (order < 0 && !isPastOf(left!, b)) siblings.push(left!);
    else if (order > 0 && !isPastOf(right!, a)) siblings.push(right!);
    if (order <= 0) i += 1;
    if (order >= 0) j += 1;
  }
  return normalForm(
    {
      vector: joinVectors(a.vector, b.vector),
      siblings: onePerPut(siblings),
      seen: joinSeen(a.seen, b.seen),
    },
    limits,
  );
};

/** A put, as its coordinator mints it. */
export type Mint = {
  /** The record's living actor, or a newborn one (A4). */
  readonly actor: ActorId;
  readonly putId: PutId;
  readonly value: Uint8Array | 'tombstone';
  readonly writtenAt: number;
  readonly expiresAt?: number | undefined;
  /** The coordinator's own wall clock. */
  readonly nowMs: number;
  /** `causal` drops what the context covers, `last-write-wins` also what is older (A8). */
  readonly mode: 'causal' | 'last-write-wins';
  /** What is dated later was written by a wrong clock, and is older in truth (A8). */
  readonly latestMs?: number;
  /** Whether an earlier attempt may have been written. */
  readonly isRetry?: boolean;
  readonly isTyped?: boolean;
};

export type WriteResult =
  | { readonly type: 'minted'; readonly record: RecordOfKey; readonly dot: Dot }
  /** A retry: the record is already the outcome of this put. */
  | { readonly type: 'known'; readonly record: RecordOfKey }
  /** The record holds this put id with other bytes (A7). */
  | { readonly type: 'reused' };

/** A2: mints a dot for a put, unless the record knows the put already. */
export const write = (
  record: RecordOfKey,
  context: CausalContext,
  mint: Mint,
  limits = RECORD_LIMITS,
): WriteResult => {
  const held = record.siblings.find((sibling) => sibling.putId === mint.putId);
  if (held !== undefined) {
    return sameValue(held, mint) ? { type: 'known', record } : { type: 'reused' };
  }
  if (hasSeen(record.seen, mint.putId)) return { type: 'known', record };

  const before = joinVectors(record.vector, context.vector);
  const seen = joinSeen(record.seen, context.seen);
  const time = timeOfNext(before, seen, mint);
  const dot: Dot = { actor: mint.actor, n: (entryOf(before, mint.actor)?.n ?? 0) + 1, time };
  const overwritten = (sibling: Sibling): boolean =>
    isInContext(sibling, context) ||
    (mint.mode === 'causal'
      ? // Expired values go even if the writer has not seen them: no reader ever will.
        sibling.value === 'expired'
      : // A retry may be overwritten elsewhere already, and would take what it replaced with it.
        mint.isRetry !== true &&
        sibling.isTyped !== true &&
        (isOlder(sibling, mint) || sibling.writtenAt > (mint.latestMs ?? Infinity)));
  const kept: Sibling[] = [];
  const overwrittenPuts = context.shown.slice();
  for (const sibling of record.siblings) {
    if (!overwritten(sibling)) kept.push(sibling);
    else if (!overwrittenPuts.includes(sibling.putId)) overwrittenPuts.push(sibling.putId);
  }
  const { putId, writtenAt, expiresAt, value } = mint;
  const lasting: Sibling = { dot, putId, writtenAt, value };
  const plain: Sibling = expiresAt === undefined ? lasting : { expiresAt, ...lasting };
  const minted: Sibling = mint.isTyped === true ? { isTyped: true, ...plain } : plain;
  return {
    type: 'minted',
    dot,
    record: normalForm(
      {
        vector: withDot(before, dot),
        siblings: kept.length === 0 ? [minted] : [...kept, minted].sort(bySiblingDot),
        seen: withOverwritten(seen, overwrittenPuts, time),
      },
      limits,
    ),
  };
};

/** The context for a reader of `record`. */
export const contextOf = (record: RecordOfKey): CausalContext => ({
  vector: record.vector,
  seen: record.seen,
  shown: record.siblings.map((sibling) => sibling.putId),
});

/**
 * The context that a put returns: what its writer had seen, plus this write by its put id. The new
 * dot would also cover earlier writes of the same actor that the writer has not seen.
 */
export const contextAfter = (
  context: CausalContext,
  put: PutId,
  time: number,
  limits = RECORD_LIMITS,
): CausalContext => ({
  vector: context.vector,
  seen: newestSeen(withOverwritten(context.seen, context.shown, time), limits.seenPutsMax),
  shown: [put],
});

/**
 * A shorter context, for one that is too long. What it omits counts as unseen, so a value may stay
 * as a false sibling, but none is lost (A6). The values shown are cut last: without them nobody
 * could overwrite the key.
 */
export const lessOf = ({ vector, seen, shown }: CausalContext): CausalContext => {
  if (seen.count > 0) return { vector, seen: newestSeen(seen, seen.count >> 1), shown };
  if (vector.length > 0) return { vector: newestDots(vector, vector.length >> 1), seen, shown };
  return { vector, seen, shown: shown.slice(0, shown.length >> 1) };
};

/** Everything that either of two contexts of one key has seen. */
export const joinContexts = (a: CausalContext, b: CausalContext): CausalContext =>
  a === BLIND
    ? b
    : {
        vector: joinVectors(a.vector, b.vector),
        seen: joinSeen(a.seen, b.seen),
        shown: [...new Set([...a.shown, ...b.shown])],
      };

/** Whether a sibling's time-to-live has passed: from then on no path returns it. */
export const expired = ({ value, expiresAt }: Sibling, nowMs: number): boolean =>
  value === 'expired' || (expiresAt !== undefined && expiresAt <= nowMs);

/**
 * The record without the bytes of expired values; dots and put ids stay until they are reaped. The
 * history and thus the hash stay the same, so replicas do not differ because a clock is ahead.
 */
export const withoutExpired = (record: RecordOfKey, nowMs: number): RecordOfKey => {
  const due = (sibling: Sibling): boolean =>
    isBytes(sibling.value) && sibling.isTyped !== true && expired(sibling, nowMs);
  if (!record.siblings.some(due)) return record;
  const siblings = record.siblings.map((sibling): Sibling =>
    due(sibling) ? { ...sibling, value: 'expired' } : sibling,
  );
  return { ...record, siblings };
};

/** The siblings that this context has not seen; a conditional put is refused if there are any. */
export const unseenIn = (record: RecordOfKey, context: CausalContext): readonly Sibling[] =>
  record.siblings.filter(
    (sibling) => sibling.value !== 'expired' && !isInContext(sibling, context),
  );

export const hasTyped = ({ siblings }: Pick<RecordOfKey, 'siblings'>): boolean =>
  siblings.some(({ isTyped }) => isTyped);

/** What a reader sees: no tombstones and no expired values. For typed records see `shownOf`. */
export const liveSiblings = ({ siblings }: Pick<RecordOfKey, 'siblings'>): readonly Sibling[] =>
  siblings.filter((sibling) => sibling.value !== 'tombstone' && sibling.value !== 'expired');

/** With last-write-wins only the newest by the writers' clocks; nothing if that is a delete (A8). */
export const shownSiblings = (
  { siblings }: Pick<RecordOfKey, 'siblings'>,
  mode: Mint['mode'],
): readonly Sibling[] =>
  liveSiblings({ siblings: mode === 'last-write-wins' ? newestOf(siblings) : siblings });

/** The bytes of `shownSiblings`. */
export const shownValues = (
  record: Pick<RecordOfKey, 'siblings'>,
  mode: Mint['mode'],
): readonly Uint8Array[] => {
  const values: Uint8Array[] = [];
  for (const { value } of shownSiblings(record, mode)) {
    if (isBytes(value)) values.push(value);
  }
  return values;
};

/** When the last of `siblings` expires; undefined if there is none, or one never does. */
export const lastExpiryOf = (
  siblings: readonly Pick<Sibling, 'expiresAt'>[],
): number | undefined => {
  let last: number | undefined;
  for (const { expiresAt = Infinity } of siblings) last = Math.max(last ?? 0, expiresAt);
  return last === Infinity ? undefined : last;
};

export type KeyState = 'found' | 'deleted' | 'never-seen';

/** What a reader is told of a key whose record shows `values`. */
export const keyStateOf = (record: RecordOfKey, values: readonly Uint8Array[]): KeyState => {
  if (values.length > 0) return 'found';
  return record.vector.length > 0 || record.siblings.length > 0 ? 'deleted' : 'never-seen';
};

/** The newest by the writers' clocks (A8), if there is any. */
export const newestOf = (siblings: readonly Sibling[]): readonly Sibling[] =>
  siblings.length < 2 ? siblings : [siblings.reduce((a, b) => (isOlder(a, b) ? b : a))];

/** Whether the record holds this put or has seen it overwritten. */
export const knowsPut = ({ siblings, seen }: RecordOfKey, put: PutId): boolean =>
  siblings.some(({ putId }) => putId === put) || hasSeen(seen, put);

/**
 * A16: whether `seen` is full of puts that were overwritten at `time` or later, so that truncation
 * may have dropped one more of those.
 */
export const mayForgetSince = (
  { seen }: RecordOfKey,
  time: number,
  limits: RecordLimits,
): boolean => seen.count >= limits.seenPutsMax && oldestSeen(seen) >= time;

const isEmpty = (record: RecordOfKey): boolean =>
  record.vector.length === 0 && record.siblings.length === 0 && record.seen.count === 0;

/** Whether vector, dots and seen puts are equal; equal dots have equal values. */
export const sameRecord = (a: RecordOfKey, b: RecordOfKey): boolean =>
  a === b ||
  (sameList(a.vector, b.vector, (x, y) => sameDot(x, y) && x.time === y.time) &&
    sameList(a.siblings, b.siblings, (x, y) => sameDot(x.dot, y.dot)) &&
    sameSeen(a.seen, b.seen));

/**
 * A6: keeps the newest K entries by (time, actor). Of the others, one that a live sibling needs is
 * lowered to that actor's highest live dot, and the rest go. `seen` keeps its newest M.
 */
export const normalForm = (record: RecordOfKey, limits = RECORD_LIMITS): RecordOfKey => {
  const { vector, siblings, seen } = record;
  const held = siblings.map(({ putId }) => putId);
  return {
    vector: truncateVector(vector, siblings, limits.vectorEntriesMax),
    siblings,
    seen: newestSeen(withoutPuts(seen, held), limits.seenPutsMax),
  };
};

const bounded = (record: RecordOfKey, limits: RecordLimits): RecordOfKey => {
  const { vector, seen } = record;
  const isWithin = vector.length <= limits.vectorEntriesMax && seen.count <= limits.seenPutsMax;
  return isWithin ? record : normalForm(record, limits);
};

const truncateVector = (
  vector: VersionVector,
  siblings: readonly Sibling[],
  entriesMax: number,
): VersionVector => {
  if (vector.length <= entriesMax) return vector;
  const newest = new Set(newestDots(vector, entriesMax));
  return vector.flatMap((entry) => {
    if (newest.has(entry)) return [entry];
    const live = siblings.filter((sibling) => sibling.dot.actor === entry.actor);
    return live.length === 0 ? [] : [live.reduce((a, b) => (a.dot.n > b.dot.n ? a : b)).dot];
  });
};

/** The newest `dotsMax` dots, in their order. */
const newestDots = (vector: VersionVector, dotsMax: number): VersionVector => {
  if (vector.length <= dotsMax) return vector;
  const byAge = [...vector].sort((a, b) => a.time - b.time || (a.actor < b.actor ? -1 : 1));
  const left = new Set(byAge.slice(vector.length - dotsMax));
  return vector.filter((dot) => left.has(dot));
};

/** A5: later than everything this write knows of, whatever the clocks say. */
const timeOfNext = (vector: VersionVector, seen: SeenPuts, mint: Mint): number => {
  let latest = Math.max(mint.nowMs, mint.writtenAt, latestSeen(seen) + 1);
  for (const { time } of vector) latest = Math.max(latest, time + 1);
  return latest;
};

const isPastOf = (sibling: Sibling, record: RecordOfKey): boolean =>
  covers(record.vector, sibling.dot) || hasSeen(record.seen, sibling.putId);

export const isInContext = (sibling: Sibling, context: CausalContext): boolean =>
  covers(context.vector, sibling.dot) ||
  context.shown.includes(sibling.putId) ||
  hasSeen(context.seen, sibling.putId);

const isOlder = (sibling: Sibling, mint: Pick<Mint, 'writtenAt' | 'putId'>): boolean =>
  sibling.writtenAt < mint.writtenAt ||
  (sibling.writtenAt === mint.writtenAt && sibling.putId < mint.putId);

/** Of two dots of one put, keeps the smaller, which comes first. */
const onePerPut = (siblings: Sibling[]): Sibling[] => {
  if (siblings.length < 2) return siblings;
  const puts = new Set<PutId>();
  return siblings.filter((sibling) => !puts.has(sibling.putId) && puts.add(sibling.putId));
};

const fuller = (a: Sibling, b: Sibling): Sibling => {
  if (a.value === 'withheld') return b;
  return b.value === 'expired' ? b : a;
};

const sameDot = (a: Dot, b: Dot): boolean => a.n === b.n && a.actor === b.actor;

const bySiblingDot = (a: Sibling, b: Sibling): number => compareDots(a.dot, b.dot);

const sameList = <T>(a: readonly T[], b: readonly T[], same: (x: T, y: T) => boolean): boolean =>
  a.length === b.length && a.every((item, index) => same(item, b[index]!));

const sameValue = (held: Sibling, mint: Mint): boolean => {
  const { value } = held;
  if (value === 'expired' || value === 'withheld' || held.isTyped === true) return true;
  if (value === 'tombstone' || mint.value === 'tombstone') return value === mint.value;
  return value.length === mint.value.length && value.every((byte, i) => byte === mint.value[i]);
};
