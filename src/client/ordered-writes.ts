/**
 * Writes for stores with one value per key, such as Keyv's. Each write is ordered after the stored
 * value, whatever the clocks say: it reads first, replaces what it read (RULES A8), and gets a
 * later timestamp. Only overlapping writes of different clients are ordered by their clocks.
 *
 * The writes of one client to one key take effect in the order of the calls, because only one is in
 * flight at a time. Timestamps cannot order them, since the delete of a typed key (T6) and every
 * write of a strong key ignore timestamps. Writes that queue up meanwhile form batches. Only the
 * last write of a batch is sent, and the others share its outcome. A conditional write takes its
 * turn in the same queue.
 */
import { peekContext } from '../core/record/context.ts';
import type { CoterieError } from '../core/base/errors.ts';
import type { Key } from '../core/base/ids.ts';
import { unbundled } from './transport/context-bundle.ts';
import type { Client } from './api/client.ts';
import type { Executor, Timed } from './api/executor.ts';
import { bytesToSend, keyOf } from './calls/inputs.ts';
import type { ValueInput } from './calls/inputs.ts';
import { INTERNALS } from './api/internals.ts';
import type { Internals } from './api/internals.ts';
import type { Reader } from './api/reader.ts';
import { isConflict } from './api/requests.ts';
import type { Values } from './calls/values.ts';
import type { Writer } from './api/writer.ts';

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

/** A write that does its own reading, and chooses its own timestamp. */
export type ConditionalWrite = {
  readonly type: 'conditional';
  /** Consecutive writes with the same id form a batch. Without an id, a write is sent alone. */
  readonly batchId: string | undefined;
  /** Resolves to whether the condition held. */
  readonly run: (key: Key, timed: Timed) => Promise<boolean>;
};

export type OrderedWrite = PlainWrite | ConditionalWrite;

type Waiting<Write = OrderedWrite> = {
  readonly write: Write;
  readonly timed: Timed;
  readonly resolve: (found: boolean) => void;
  readonly reject: (error: unknown) => void;
};

/**
 * Returns an upper bound on the timestamps of the writes in `read` (RULES A5), in ms since 1970.
 * Returns 0 if there is no write, or if the timestamp comes from a clock that is far ahead.
 */
export const lastWriteMs = ({ context }: Values, nowMs: number): number => {
  const dots = unbundled(context).flatMap((each) => peekContext(each)?.vector ?? []);
  const latestMs = Math.max(0, ...dots.map(({ time }) => time));
  return latestMs > nowMs + CLOCK_SKEW_MS_MAX ? 0 : latestMs;
};

/** A signed token forbids a long TTL, and a large value may not fit beside the key's siblings. */
const BAD_VALUE_CODES = ['VALUE_TOO_LARGE', 'BAD_ARGUMENT', 'FORBIDDEN', 'TOO_MANY_SIBLINGS'];

/** Whether a put was rejected for its value or TTL, which says nothing about any other put. */
const isBadValue = (error: unknown): boolean => {
  // An error without an outcome was thrown while the value was made.
  const { code, outcome } = (error ?? {}) as Partial<CoterieError>;
  if (outcome === undefined) return true;
  return outcome === 'refused' && BAD_VALUE_CODES.includes(code!);
};

/** Whether a node refused a timestamp, and told the client the time. */
const hasToldTime = (error: unknown): boolean => {
  const { outcome, details } = (error ?? {}) as Partial<CoterieError>;
  return outcome === 'refused' && typeof details?.['now'] === 'number';
};

/** Returns the number of writes at the start of `queue` that satisfy `matches`. */
const runLength = (
  queue: readonly Waiting[],
  matches: (write: OrderedWrite) => boolean,
): number => {
  const end = queue.findIndex(({ write }) => !matches(write));
  return end < 0 ? queue.length : end;
};

/**
 * Removes the next batch from `queue`. It ends at the last delete, which a later put cannot stand in
 * for, since only a delete removes a counter or a collection.
 */
const takeBatch = (queue: Waiting[]): Waiting<PlainWrite>[] => {
  const plain = queue.slice(
    0,
    runLength(queue, ({ type }) => type !== 'conditional'),
  );
  const lastDelete = plain.map(({ write }) => write.type !== 'put').lastIndexOf(true);
  return queue.splice(0, lastDelete < 0 ? plain.length : lastDelete + 1) as Waiting<PlainWrite>[];
};

/** Resolves and removes the puts of `batch` that `read` makes obsolete. */
const dropObsolete = (batch: Waiting<PlainWrite>[], read: Values): void => {
  for (const waiting of batch.splice(0)) {
    const { write } = waiting;
    if (write.type === 'put' && write.isObsolete?.(read) === true) waiting.resolve(false);
    else batch.push(waiting);
  }
};

const takeConditional = (
  queue: Waiting[],
  { batchId }: ConditionalWrite,
): Waiting<ConditionalWrite>[] => {
  const isSame = (write: OrderedWrite): boolean =>
    write.type === 'conditional' && write.batchId === batchId;
  return queue.splice(
    0,
    batchId === undefined ? 1 : runLength(queue, isSame),
  ) as Waiting<ConditionalWrite>[];
};

/** Runs the last write of `batch` whose value is accepted, and settles them all. */
const runLast = async (key: Key, batch: Waiting<ConditionalWrite>[]): Promise<void> => {
  while (batch.length > 0) {
    const { write, timed } = batch.at(-1)!;
    try {
      const hasHeld = await write.run(key, timed);
      for (const { resolve } of batch.splice(0)) resolve(hasHeld);
    } catch (error) {
      for (const { reject } of batch.splice(isBadValue(error) ? -1 : 0)) reject(error);
    }
  }
};

const byClient = new WeakMap<Client, OrderedWrites>();

/** Returns the one instance that all stores of `client` share. */
export const orderedWritesOf = (client: Client): OrderedWrites => {
  const writes = byClient.get(client) ?? new OrderedWrites(client[INTERNALS]);
  byClient.set(client, writes);
  return writes;
};

export class OrderedWrites {
  readonly #executor: Executor;
  readonly #reader: Reader;
  readonly #writer: Writer;
  /** The queued writes of each key that has a write in flight. */
  readonly #queues = new Map<Key, Waiting[]>();

  constructor({ executor, reader, writer }: Internals) {
    this.#executor = executor;
    this.#reader = reader;
    this.#writer = writer;
  }

  /**
   * Reads and writes as one operation, and resolves to whether the key had a value, or whether a
   * conditional write's condition held. If the key cannot be read, the write is refused.
   */
  async write(text: string, write: OrderedWrite): Promise<boolean> {
    const key = keyOf(text);
    const method = write.type === 'put' || write.type === 'conditional' ? 'put' : 'delete';
    return this.#executor.traced(method, key, () =>
      this.#executor.whole({}, (timed: Timed) => {
        return new Promise<boolean>((resolve, reject) => {
          const queue = this.#queues.get(key) ?? [];
          queue.push({ write, timed, resolve, reject });
          if (!this.#queues.has(key)) void this.#drain(key, queue);
        });
      }),
    );
  }

  async #drain(key: Key, queue: Waiting[]): Promise<void> {
    this.#queues.set(key, queue);
    let earliestMs = 0;
    while (queue.length > 0) {
      const { write: first } = queue[0]!;
      if (first.type === 'conditional') {
        await runLast(key, takeConditional(queue, first));
        continue;
      }
      const batch = takeBatch(queue);
      try {
        const options = { ...batch.at(-1)!.timed, ...READ_NEWEST, typed: true };
        const read = await this.#reader.readFirst(key, options);
        // A read can miss the previous batch, for example with R = 1.
        earliestMs = Math.max(earliestMs, lastWriteMs(read, this.#writer.nowMs())) + 1;
        const { write: last } = batch.at(-1)!;
        if (last.type !== 'put') earliestMs += last.leadMs?.(read) ?? 0;
        dropObsolete(batch, read);
        earliestMs = await this.#writeLast(key, batch, read, earliestMs);
        let isFound = read.state === 'found';
        for (const { write, resolve } of batch) {
          resolve(isFound);
          isFound = write.type === 'put';
        }
      } catch (error) {
        if (isConflict(error)) queue.unshift(...batch);
        else for (const { reject } of batch) reject(error);
      }
    }
    this.#queues.delete(key);
  }

  /**
   * Sends the last write of `batch` whose value is accepted. Rejects and removes those after it. If a
   * node refuses a timestamp that was chosen here, the write is retried once, with the node's time.
   * Resolves to the timestamp that the next write must exceed.
   */
  async #writeLast(
    key: Key,
    batch: Waiting<PlainWrite>[],
    read: Values,
    earliestMs: number,
  ): Promise<number> {
    const isStrong = read.version !== undefined;
    const isConditional = ({ write }: Waiting): boolean => write.type === 'delete-if-found';
    let mayRedate = true;
    while (batch.length > 0) {
      const { write, timed } = batch.at(-1)!;
      // The tombstone that was read may be on one replica only, as after an eviction (RULES A28).
      const mayLiveElsewhere = read.state === 'deleted' || !batch.every(isConditional);
      const nowMs = this.#writer.nowMs();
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
          await this.#writer.write(key, value, { ttlMs: write.ttlMs, isHedgeable, ...options });
        } else if (read.state === 'found' || (!isStrong && mayLiveElsewhere)) {
          await this.#writer.write(key, 'tombstone', options);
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
  }
}
