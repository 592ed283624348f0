/**
 * Brings rows of LMDB into the page cache on libuv's threads, and tells by the major faults of the
 * process whether that is needed. All stores of a process share the threads, and so one prefetcher.
 */
import { randomBytes } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { clearInterval, setImmediate, setInterval } from 'node:timers';
import { once } from './once.ts';

export type PrefetchedTable = { prefetch(keys: Uint8Array[], done: () => void): unknown };

type Prefetch = {
  readonly table: PrefetchedTable;
  readonly keys: readonly Uint8Array[];
  readonly done: () => void;
};

/** Commits use the same threads, so two are left to them and to other files. */
const THREADS = Math.max(1, (Number(process.env['UV_THREADPOOL_SIZE']) || 4) - 2);
/** A thread takes its share of the queue as one batch, since it gets no more in this turn. */
const BATCH = { min: 16, max: 1024 } as const;
/** Beyond this queue length the oldest prefetch is skipped, since its caller has given up. */
const WAITING_MAX = 8192;
const LOOK_EVERY_MS = 50;
/**
 * The threads count as stuck after so many looks without a page fault or a finished batch. If the
 * pool has a free thread, the batches have begun and wait for the disk, as the main thread would.
 */
const SILENT_LOOKS_MAX = { busyPool: 1, slowDisk: 40 } as const;
/** Each major fault allows `perFault` more prefetches, so they stop once few need the disk. */
const PREFETCHES = { perFault: 100, savedMax: 10_000 } as const;
/** While the file seems to be cached, `isCold` counts faults at most this often. */
const COUNT_EVERY_MS = 10;

/** Windows counts faults that need no disk as major ones. */
export const majorFaults = (): number =>
  process.platform === 'win32' ? 0 : process.resourceUsage().majorPageFault;

export class Prefetcher {
  readonly #countFaults: () => number;
  readonly #waiting: Prefetch[] = [];
  readonly #batches = new Set<readonly Prefetch[]>();
  #timer: NodeJS.Timeout | undefined;
  #hasAdvanced = false;
  #silentLooks = 0;
  /** Whether a job that needs a thread, but no disk, is still in the pool. */
  #isProbing = false;
  /** While the threads are stuck, callers read without a prefetch. */
  #isStuck = false;
  #faults: number;
  #prefetchesLeft = 0;
  #countedAtMs = -Infinity;

  constructor(countFaults: () => number = majorFaults) {
    this.#countFaults = countFaults;
    this.#faults = countFaults();
  }

  isCold(): boolean {
    if (this.#prefetchesLeft <= 0 && performance.now() - this.#countedAtMs >= COUNT_EVERY_MS)
      this.#count();
    return this.#prefetchesLeft > 0 && !this.#isStuck;
  }

  prefetch(table: PrefetchedTable, keys: readonly Uint8Array[], done: () => void): void {
    this.#prefetchesLeft = Math.max(0, this.#prefetchesLeft - 1);
    this.#waiting.push({ table, keys, done: once(done) });
    if (this.#waiting.length > WAITING_MAX) setImmediate(this.#waiting.shift()!.done);
    this.#startBatches();
  }

  #startBatches(): void {
    while (this.#batches.size < THREADS && this.#waiting.length > 0) this.#start();
  }

  #start(): void {
    const { table } = this.#waiting[0]!;
    const share = Math.min(Math.max(BATCH.min, this.#waiting.length / THREADS), BATCH.max);
    const first = this.#waiting.splice(0, share);
    const batch = first.filter((each) => each.table === table);
    this.#waiting.unshift(...first.filter((each) => each.table !== table));
    if (this.#batches.size === 0) this.#hasAdvanced = true;
    this.#batches.add(batch);
    this.#timer ??= setInterval(this.#look, LOOK_EVERY_MS).unref();
    const keys = batch.flatMap((each) => each.keys);
    table.prefetch(keys, () => {
      this.#batches.delete(batch);
      [this.#hasAdvanced, this.#isStuck] = [true, false];
      this.#count();
      this.#startBatches();
      for (const { done } of batch) done();
    });
  }

  readonly #look = (): void => {
    this.#count();
    this.#silentLooks = this.#hasAdvanced ? 0 : this.#silentLooks + 1;
    this.#hasAdvanced = false;
    if (this.#batches.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    } else if (this.#silentLooks >= SILENT_LOOKS_MAX[this.#isProbing ? 'busyPool' : 'slowDisk']) {
      this.#isStuck = true;
      for (const { done } of [...this.#batches, this.#waiting.splice(0)].flat()) done();
    } else if (!this.#isProbing) {
      this.#isProbing = true;
      randomBytes(1, () => (this.#isProbing = false));
    }
  };

  #count(): void {
    const faults = this.#countFaults();
    const earned = (faults - this.#faults) * PREFETCHES.perFault;
    this.#prefetchesLeft = Math.min(this.#prefetchesLeft + earned, PREFETCHES.savedMax);
    this.#hasAdvanced ||= earned > 0 && !this.#isStuck;
    this.#faults = faults;
    this.#countedAtMs = performance.now();
  }
}
