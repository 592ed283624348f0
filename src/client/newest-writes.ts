/**
 * Writes for stores with one value per key, such as Keyv's. Each write is ordered after the stored
 * value, whatever the clocks say: it reads first, replaces what it read (RULES A8), and gets a
 * later timestamp. Only overlapping writes of different clients are ordered by their clocks.
 */
import { peekContext } from '../core/record/context.ts';
import type { CoterieError } from '../core/base/errors.ts';
import { unbundled } from './transport/context-bundle.ts';
import { bytesToSend } from './calls/inputs.ts';
import type { ValueInput } from './calls/inputs.ts';
import { isConflict } from './api/requests.ts';
import type { Values } from './calls/values.ts';
import { isBadValue } from './ordered-writes.ts';
import type { OrderedWrite, QueuedKey, Waiting } from './ordered-writes.ts';

/** The options of every read of such a store. A degraded read could undo a logout. */
export const READ_NEWEST = { lastWriteWins: true, degraded: false } as const;

/**
 * The assumed maximum clock skew between writers. A client uses the nodes' time if its own is off
 * by seconds, and nodes refuse to retry a write whose timestamp is over 10 minutes old.
 */
export const CLOCK_SKEW_MS_MAX = 300_000;

type PlainWrite =
  | {
      readonly type: 'put';
      /** Makes the value, given the write's timestamp. */
      readonly valueAt: (writtenAtMs: number) => ValueInput;
      readonly ttlMs: number | undefined;
      /** Without this, the put may be dated a little later than `valueAt` was told. */
      readonly isExact?: boolean;
      /** If this holds for the key's state, the put is dropped, and succeeds. */
      readonly isObsolete?: ((read: Values) => boolean) | undefined;
    }
  | {
      readonly type: 'delete' | 'delete-if-found';
      /** How much later than the writes in `read` the delete is dated at least, ms. */
      readonly leadMs?: (read: Values) => number;
      /** How far ahead of the clock the delete is dated at least, unless a node refuses that, ms. */
      readonly aheadMs?: number;
    };

type Batch = Waiting<PlainWrite>[];

/**
 * Returns an upper bound on the timestamps of the writes in `read` (RULES A5), in ms since 1970.
 * Returns 0 if there is no write, or if the timestamp comes from a clock that is far ahead.
 */
export const lastWriteMs = ({ context }: Values, nowMs: number): number => {
  const dots = unbundled(context).flatMap((each) => peekContext(each)?.vector ?? []);
  const latestMs = Math.max(0, ...dots.map(({ time }) => time));
  return latestMs > nowMs + CLOCK_SKEW_MS_MAX ? 0 : latestMs;
};

/** Whether a node refused a timestamp, and told the client the time. */
const hasToldTime = (error: unknown): boolean => {
  const { outcome, details } = (error ?? {}) as Partial<CoterieError>;
  return outcome === 'refused' && typeof details?.['now'] === 'number';
};

/** Resolves and removes the puts of `batch` that `read` makes obsolete. */
const dropObsolete = (batch: Batch, read: Values): void => {
  for (const waiting of batch.splice(0)) {
    const { write } = waiting;
    if (write.type === 'put' && write.isObsolete?.(read) === true) waiting.resolve(false);
    else batch.push(waiting);
  }
};

/**
 * Sends the last write of `batch` whose value is accepted. Rejects and removes those after it. If a
 * node refuses a timestamp that was chosen here, the write is retried once, with the node's time.
 * Resolves to the timestamp that the next write must exceed.
 */
const writeLast = async (
  { internals: { writer }, key }: QueuedKey,
  batch: Batch,
  read: Values,
  earliestMs: number,
): Promise<number> => {
  const isStrong = read.version !== undefined;
  const isConditional = ({ write }: Batch[number]): boolean => write.type === 'delete-if-found';
  let mayRedate = true;
  while (batch.length > 0) {
    const { write, timed } = batch.at(-1)!;
    // The tombstone that was read may be on one replica only, as after an eviction (RULES A28).
    const mayLiveElsewhere = read.state === 'deleted' || !batch.every(isConditional);
    const nowMs = writer.nowMs();
    const aheadMs = (write.type !== 'put' && mayRedate && write.aheadMs) || 0;
    const atMs = Math.max(earliestMs, nowMs + aheadMs);
    // Unless the clock is behind, let the writer pick the timestamp, as it can correct a refused
    // one.
    const isDated = atMs > nowMs || (write.type === 'put' && write.isExact === true);
    const writtenAtMs = !isStrong && isDated ? atMs : undefined;
    // On a strong key a context is a condition, so only one of two racing deletes finds the
    // value, and a put cannot miss the delete that makes it obsolete.
    const mayBeObsolete = write.type === 'put' && write.isObsolete && read.state === 'found';
    const options = isStrong
      ? {
          ...timed,
          context: isConditional(batch[0]!) || mayBeObsolete ? read.context : undefined,
        }
      : { ...timed, context: read.context, lastWriteWins: true, writtenAtMs };
    try {
      if (write.type === 'put') {
        const value = bytesToSend(write.valueAt(writtenAtMs ?? nowMs));
        const isHedgeable = !isStrong && read.content === undefined;
        await writer.write(key, value, { ttlMs: write.ttlMs, isHedgeable, ...options });
      } else if (read.state === 'found' || (!isStrong && mayLiveElsewhere)) {
        await writer.write(key, 'tombstone', options);
      }
      return writtenAtMs ?? earliestMs;
    } catch (error) {
      if (mayRedate && writtenAtMs !== undefined && hasToldTime(error)) {
        mayRedate = false;
        // The tombstone may be dated ahead. The context replaces it, whatever the timestamps are.
        if (read.state === 'deleted') earliestMs = 0;
      } else if (isBadValue(error)) batch.pop()!.reject(error);
      else throw error;
    }
  }
  return earliestMs;
};

const send = async (queued: QueuedKey, batch: Batch): Promise<void> => {
  const { reader, writer } = queued.internals;
  try {
    const options = { ...batch.at(-1)!.timed, ...READ_NEWEST, typed: true };
    const read = await reader.readFirst(queued.key, options);
    // A read can miss the previous batch, for example with R = 1.
    queued.earliestMs = Math.max(queued.earliestMs, lastWriteMs(read, writer.nowMs())) + 1;
    const { write: last } = batch.at(-1)!;
    if (last.type !== 'put') queued.earliestMs += last.leadMs?.(read) ?? 0;
    dropObsolete(batch, read);
    queued.earliestMs = await writeLast(queued, batch, read, queued.earliestMs);
    let isFound = read.state === 'found';
    for (const { write, resolve } of batch.splice(0)) {
      resolve(isFound);
      isFound = write.type === 'put';
    }
  } catch (error) {
    if (!isConflict(error)) for (const { reject } of batch.splice(0)) reject(error);
  }
};

/** The write resolves to whether the key had a value. If the key cannot be read, it is refused. */
export const asNewest = (write: PlainWrite): OrderedWrite<PlainWrite> => ({
  write,
  method: write.type === 'put' ? 'put' : 'delete',
  batchId: 'newest',
  send,
});
