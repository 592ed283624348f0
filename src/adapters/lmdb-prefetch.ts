/**
 * Brings rows of LMDB into the page cache on libuv's threads, and tells by the major faults of the
 * process whether that is needed.
 */
import { clearTimeout, setTimeout } from 'node:timers';
import type { Database } from 'lmdb';
import { once } from './once.ts';

type Table = Pick<Database<Uint8Array, Uint8Array>, 'prefetch'>;

type Batch = {
  readonly table: Table;
  readonly keys: Uint8Array[];
  readonly ends: (() => void)[];
};

/** Commits use the same threads, so two are left to them and to other files. */
const THREADS = Math.max(1, (Number(process.env['UV_THREADPOOL_SIZE']) || 4) - 2);
/** A thread reads the keys of a batch one after another, and the first waits for the last. */
const BATCH_KEYS_MAX = 16;
/** After so long the caller reads by itself. So a disk that hangs still stops the node's thread. */
const DEADLINE_MS = 1000;
/** Each fault pays for so many prefetches, which therefore stop once nearly all are in vain. */
const PREFETCHES = { perFault: 100, savedMax: 10_000 } as const;
/** While the file seems to be in memory, the faults are counted for one question in so many. */
const QUESTIONS_PER_COUNT = 16;

/** All stores of a process share the threads. */
const waiting: (() => void)[] = [];
let busyThreads = 0;

const startWaiting = (): void => {
  while (waiting.length > 0) {
    if (busyThreads === THREADS) return;
    waiting.shift()!();
  }
};

/** Windows counts faults that need no disk as major ones. */
const majorFaults = (): number =>
  process.platform === 'win32' ? 0 : process.resourceUsage().majorPageFault;

export class Prefetcher {
  readonly #countFaults: () => number;
  /** The batches that wait for a thread and have room. */
  readonly #open = new Map<Table, Batch>();
  #faults: number;
  #prefetchesLeft = 0;
  #questions = 0;
  #isClosed = false;

  constructor(countFaults: () => number = majorFaults) {
    this.#countFaults = countFaults;
    this.#faults = countFaults();
  }

  isCold(): boolean {
    if (this.#prefetchesLeft <= 0 && this.#questions++ % QUESTIONS_PER_COUNT === 0) this.#count();
    return this.#prefetchesLeft > 0;
  }

  prefetch(table: Table, keys: readonly Uint8Array[], done: () => void): void {
    let batch = this.#open.get(table);
    if (batch === undefined) {
      const fresh: Batch = (batch = { table, keys: [], ends: [] });
      this.#open.set(table, fresh);
      waiting.push(() => this.#start(fresh));
    }
    for (const key of keys) batch.keys.push(key);
    batch.ends.push(done);
    if (batch.keys.length >= BATCH_KEYS_MAX) this.#open.delete(table);
    this.#prefetchesLeft = Math.max(0, this.#prefetchesLeft - 1);
    startWaiting();
  }

  close(): void {
    this.#isClosed = true;
  }

  #start(batch: Batch): void {
    if (this.#open.get(batch.table) === batch) this.#open.delete(batch.table);
    if (this.#isClosed) return;
    const end = once(() => {
      clearTimeout(deadline);
      this.#count();
      if (!this.#isClosed) for (const done of batch.ends) done();
    });
    const deadline = setTimeout(end, DEADLINE_MS);
    busyThreads += 1;
    void batch.table.prefetch(batch.keys, () => {
      busyThreads -= 1;
      startWaiting();
      end();
    });
  }

  #count(): void {
    const faults = this.#countFaults();
    const earned = (faults - this.#faults) * PREFETCHES.perFault;
    this.#prefetchesLeft = Math.min(this.#prefetchesLeft + earned, PREFETCHES.savedMax);
    this.#faults = faults;
  }
}
