/**
 * Compare-and-set for @fastify/session. A session keeps its key for life, and `regenerate` gives it
 * a new *generation*. A write may replace only the generation that its request read.
 *
 * On a strong key, the put's condition makes that atomic. Elsewhere two conditional puts can both
 * succeed (RULES A12), and readers get the one with the later timestamp. So the timestamps rank the
 * writes of a generation, whatever the clocks say:
 *
 *   login  <  touch  <  save (the stored timestamp)  <  regeneration (just after it)  <  logout
 */
import type { CoterieError } from '../core/base/errors.ts';
import { putId } from '../core/base/ids.ts';
import type { Key, PutId } from '../core/base/ids.ts';
import type { Timed } from './api/executor.ts';
import type { Internals } from './api/internals.ts';
import { pause } from './api/pause.ts';
import type { Writer } from './api/writer.ts';
import { keyOfRead } from './calls/values.ts';
import type { Values } from './calls/values.ts';
import { CLOCK_SKEW_MS_MAX, READ_NEWEST, lastWriteMs } from './newest-writes.ts';
import { isBadValue } from './ordered-writes.ts';
import type { OrderedWrite, QueuedKey, Waiting } from './ordered-writes.ts';
import { codec, keptTimes, sessionIn } from './stored-session.ts';
import type { SessionData, Stored } from './stored-session.ts';
import { jitteredMs } from './transport/operation.ts';

export type Replacement = {
  readonly sid: string;
  readonly expected: string;
  readonly session: SessionData;
  /**
   * `ended` if the cookie has expired, as after `maxAge = 0`. The session is then deleted, since
   * the condition of a concurrent save would ignore an expired value.
   */
  readonly ttlMs: number | 'ended';
  /** Set for a touch, which writes only its cookie. It begins with this read. */
  readonly touched?: Values | undefined;
};

type FastifySession = SessionData & {
  readonly __fastifySessionMetadata?: { readonly generation?: string };
  readonly isModified?: () => boolean;
  readonly isSaved?: () => boolean;
};

/** Each regeneration adds 1 ms to the timestamp, so a logout beats this many that it did not see. */
const LOGOUT_LEAD_MS = 100;
/** Longer pauses than those of this round would let a busier process always go first. */
const BACKOFF_ROUND_MAX = 4;
/** A touch of an old session is dated this much before a save, to allow for clock skew, ms. */
const TOUCH_LAG_MS = 60_000;
/** Five hex digits. A timestamp is kept for about `CLOCK_SKEW_MS_MAX`, which is less. */
const RANK_MAX = 0xfffff;

const generationOf = (session: FastifySession | undefined): string | undefined =>
  session?.['__fastifySessionMetadata']?.generation;

/** How far beyond the writes in `read` a logout is dated. Only Fastify's sessions need a lead. */
export const logoutLeadMs = (read: Values): number =>
  generationOf(sessionIn(read)) === undefined ? 0 : LOGOUT_LEAD_MS;

/**
 * How far beyond its login the saves of a session are dated. An isolated node may keep a copy of the
 * login, which must lose to them when it appears.
 */
export const saveLeadMs = (session: SessionData): number =>
  generationOf(session) === undefined ? 0 : 1;

/** A session that express-session saved has its id as its generation. */
export const hasGeneration = (sid: string, session: SessionData, generation: string): boolean =>
  (generationOf(session) ?? sid) === generation;

/** A change that was made during `session.save()` looks unmodified, so that session does not count. */
export const isUnchanged = (session: FastifySession): boolean =>
  typeof session.isModified === 'function' &&
  session.isSaved?.() === false &&
  !session.isModified();

const regenerates = ({ sid, expected, session }: Replacement): boolean =>
  !hasGeneration(sid, session, expected);

const timestampOf = (next: Replacement, stored: Stored, read: Values, nowMs: number): number => {
  if (next.ttlMs === 'ended') return Math.max(nowMs, lastWriteMs(read, nowMs) + 1 + LOGOUT_LEAD_MS);
  const { savedAtMs, writtenAtMs } = keptTimes(stored, read, nowMs, saveLeadMs(stored.session));
  if (next.touched) return Math.max(savedAtMs, nowMs - CLOCK_SKEW_MS_MAX - TOUCH_LAG_MS);
  // The saves of an old session are dated `CLOCK_SKEW_MS_MAX` ago, and a logout is dated now.
  return regenerates(next) ? Math.max(savedAtMs + 1, nowMs - CLOCK_SKEW_MS_MAX / 2) : writtenAtMs;
};

/**
 * Orders the saves that share a timestamp, from 1 on. A save that an isolated node kept can appear
 * much later as a sibling, and must then lose to the saves that followed it.
 */
const rankAfter = ({ rank = 0, savedAtMs }: Stored, nowMs: number): number =>
  Math.min(Math.max(rank + 1, nowMs - savedAtMs), RANK_MAX);

/** Of equal timestamps, the greater put id wins (RULES A8). `fff` beats nearly every random id. */
const idOfRank = (rank: number, random: PutId): PutId =>
  putId(`fff${rank.toString(16).padStart(5, '0')}${random.slice(8)}`);

const putOver = (
  writer: Writer,
  read: Values,
  stored: Stored,
  next: Replacement,
  timed: Timed,
): Promise<unknown> => {
  const { ttlMs, touched } = next;
  const session = touched ? { ...stored.session, cookie: next.session.cookie } : next.session;
  const key = keyOfRead(read);
  const nowMs = writer.nowMs();
  const savedAtMs = timestampOf(next, stored, read, nowMs);
  const writtenAtMs = read.version === undefined ? savedAtMs : undefined;
  const condition = { ifContext: true, context: read.context, writtenAtMs, ...timed };
  if (ttlMs === 'ended') return writer.write(key, 'tombstone', condition);
  // A touch keeps the stored rank, so it loses to a concurrent save.
  const nextRank = touched ? (stored.rank ?? 0) : rankAfter(stored, nowMs);
  const rank = writtenAtMs === stored.savedAtMs ? nextRank : undefined;
  const options = { ttlMs, ...condition };
  const put = writer.newPut(key, codec.encode({ savedAtMs, rank, session }), options);
  if (rank !== undefined) Object.assign(put, { putId: idOfRank(rank, put.putId) });
  return writer.put(put, options);
};

/** Resolves to false if the session is missing or has another generation. */
const replace = async (
  { executor, reader, writer }: Internals,
  key: Key,
  next: Replacement,
  timed: Timed,
): Promise<boolean> => {
  const { clock, random } = executor;
  /** Set once a put of this call may have been applied, although its retry was refused. */
  let unknown: CoterieError | undefined;
  for (let round = 1; ; round++) {
    try {
      const read =
        (round === 1 && next.touched) ||
        (await reader.readFirst(key, { ...timed, ...READ_NEWEST }));
      const [stored] = read.decoded(codec);
      if (!stored?.session) return false;
      const generation = generationOf(stored.session) ?? next.sid;
      if (generation !== next.expected)
        return unknown !== undefined && generation === generationOf(next.session);
      await putOver(writer, read, stored, next, timed);
      return true;
    } catch (error) {
      const failure = error as CoterieError;
      if (failure.outcome === 'unknown') unknown = failure;
      const pauseMs = jitteredMs(random, Math.min(round, BACKOFF_ROUND_MAX));
      const isLate = clock.monotonicMs() + pauseMs >= timed.deadlineMs;
      if (failure.code !== 'CONDITION_NOT_MET' || isLate) throw unknown ?? failure;
      await pause(clock, pauseMs);
    }
  }
};

/** A touch cannot stand in for a save, so the two form separate batches. */
const batchIdOf = (next: Replacement): string | undefined =>
  next.ttlMs === 'ended' || regenerates(next)
    ? undefined
    : `${next.touched ? 'touch' : 'save'} ${next.expected}`;

/** If the last write's value is refused, the one before it is sent next. */
const sendLast = async (
  { internals, key }: QueuedKey,
  batch: Waiting<Replacement>[],
): Promise<void> => {
  const { write, timed } = batch.at(-1)!;
  try {
    const hasHeld = await replace(internals, key, write, timed);
    for (const { resolve } of batch.splice(0)) resolve(hasHeld);
  } catch (error) {
    for (const { reject } of batch.splice(isBadValue(error) ? -1 : 0)) reject(error);
  }
};

/** The write resolves to whether its condition held. */
export const replacing = (write: Replacement): OrderedWrite<Replacement> => ({
  write,
  method: 'put',
  batchId: batchIdOf(write),
  send: sendLast,
});
