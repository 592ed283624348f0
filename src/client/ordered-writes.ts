/**
 * Writes for stores with one value per key. Each comes after what is stored, whatever the clocks
 * say: it reads first, replaces what it read (RULES A8), and is dated after that. Only writes of
 * different clients that overlap are ordered by their clocks.
 *
 * The writes of one client to one key take effect in the order of the calls. Those that are called
 * while others are under way wait for them, and then share one read. A put that another put
 * directly follows is not sent, and shares the outcome of that one.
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
 * How far the clocks of writers may differ. A client takes the nodes' time if its own is seconds
 * off, and nodes refuse to retry a write that is dated back by more than 10 minutes.
 */
export const CLOCK_SKEW_MS_MAX = 300_000;

export type OrderedWrite =
  | {
      readonly type: 'put';
      /** Makes the value, given the date of the write. */
      readonly valueAt: (writtenAtMs: number) => ValueInput;
      readonly ttlMs: number | undefined;
    }
  | { readonly type: 'delete' | 'delete-if-found' };

type Waiting = {
  readonly write: OrderedWrite;
  readonly timed: Timed;
  readonly resolve: (found: boolean | Promise<boolean>) => void;
  readonly reject: (error: unknown) => void;
};

/**
 * A time that no write in `read` is dated after (RULES A5), in ms since 1970. It is 0 if there is no
 * write, or if a wrong clock has dated the key.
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

type QueuedPut = {
  readonly send: () => Promise<unknown>;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
};

/**
 * Settles a run of consecutive puts by sending the last one whose value is accepted. If a delete
 * follows the run, a put sent late could undo it, so the remaining puts share its outcome instead.
 */
const sendLast = async (
  run: QueuedPut[],
  nextDelete: () => Promise<unknown> | undefined,
): Promise<void> => {
  for (let isLate = false; run.length > 0; isLate = true) {
    try {
      await ((isLate && nextDelete()) || run.at(-1)!.send());
      for (const { resolve } of run.splice(0)) resolve();
    } catch (error) {
      for (const { reject } of run.splice(isBadValue(error) ? -1 : 0)) reject(error);
    }
  }
};

const byClient = new WeakMap<Client, OrderedWrites>();

/** All stores of one client share them. */
export const orderedWritesOf = (client: Client): OrderedWrites => {
  const writes = byClient.get(client) ?? new OrderedWrites(client[INTERNALS]);
  byClient.set(client, writes);
  return writes;
};

export class OrderedWrites {
  readonly #executor: Executor;
  readonly #reader: Reader;
  readonly #writer: Writer;
  /** The writes that wait, for each key that has writes under way. */
  readonly #queues = new Map<Key, Waiting[]>();

  constructor({ executor, reader, writer }: Internals) {
    this.#executor = executor;
    this.#reader = reader;
    this.#writer = writer;
  }

  /**
   * Reads and writes as one operation, and resolves to whether the key had a value. If the key
   * cannot be read, the write is refused.
   */
  async write(text: string, write: OrderedWrite): Promise<boolean> {
    const key = keyOf(text);
    return this.#executor.traced(write.type === 'put' ? 'put' : 'delete', key, () =>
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
    while (queue.length > 0) {
      const batch = queue.splice(0);
      try {
        const options = { ...batch.at(-1)!.timed, ...READ_NEWEST, typed: true };
        const read = await this.#reader.readFirst(key, options);
        if (read.version === undefined) await this.#writeAfter(read, key, batch);
        else await this.#writeStrong(read, key, batch);
      } catch (error) {
        if (isConflict(error)) queue.unshift(...batch);
        else for (const { reject } of batch) reject(error);
      }
    }
    this.#queues.delete(key);
  }

  /**
   * A strong key takes writes as they arrive, whatever their dates. So only the last is sent, and
   * all take effect at that moment.
   */
  async #writeStrong(read: Values, key: Key, batch: Waiting[]): Promise<void> {
    // Its result depends on the read: of two that delete one value, only one has found it.
    const context = batch[0]!.write.type === 'delete-if-found' ? read.context : undefined;
    let isFound = read.state === 'found';
    while (batch.length > 0) {
      const { write, timed } = batch.at(-1)!;
      try {
        if (write.type === 'put') {
          const value = bytesToSend(write.valueAt(this.#writer.nowMs()));
          await this.#writer.write(key, value, { ...timed, context, ttlMs: write.ttlMs });
        } else if (isFound) await this.#writer.write(key, 'tombstone', { ...timed, context });
        break;
      } catch (error) {
        if (!isBadValue(error)) throw error;
        batch.pop()!.reject(error);
      }
    }
    for (const each of batch) {
      each.resolve(isFound);
      isFound = each.write.type === 'put';
    }
  }

  async #writeAfter(read: Values, key: Key, batch: readonly Waiting[]): Promise<void> {
    const nowMs = this.#writer.nowMs();
    const firstMs = lastWriteMs(read, nowMs) + 1;
    let isFound = read.state === 'found';
    const run: QueuedPut[] = [];
    const results: Promise<boolean>[] = batch.map(async ({ write, timed }, index) => {
      const wasFound = isFound;
      isFound = write.type === 'put';
      // Unless the clock is behind, the writer picks the date: it can correct one that is refused.
      const writtenAtMs = firstMs > nowMs ? firstMs + index : undefined;
      const options = { ...timed, lastWriteWins: true, context: read.context, writtenAtMs };
      if (write.type === 'put') {
        const send = async (): Promise<unknown> => {
          const value = bytesToSend(write.valueAt(writtenAtMs ?? nowMs));
          return this.#writer.write(key, value, { ttlMs: write.ttlMs, ...options });
        };
        await new Promise<void>((resolve, reject) => {
          run.push({ send, resolve, reject });
          if (batch[index + 1]?.write.type !== 'put')
            void sendLast(run.splice(0), () => results[index + 1]);
        });
      } else if (wasFound || write.type === 'delete') {
        await this.#writer.write(key, 'tombstone', options);
      }
      return wasFound;
    });
    batch.forEach(({ resolve }, index) => resolve(results[index]!));
    await Promise.allSettled(results);
  }
}
