/**
 * Makes commits one by one: LMDB goes on after one that failed, and a later one may remove what only
 * an earlier one replaces. Whatever comes while one is under way shares the next.
 */
import { randomBytes } from 'node:crypto';
import { clearTimeout, setTimeout } from 'node:timers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { CommitResult, Writing } from '../ports/storage.ts';

/** For so many bytes the deadline is one more: a disk of a megabyte a second does not hang. */
const DEADLINE_BYTES = 10_000_000;
/** A job waits this share of the deadline before the pool is probed, and as long for the probe. */
const PROBE_SHARE = 1 / 20;
/** How often a commit that waits for disk space checks for it. */
const SPACE_POLL_MS = 100;

/** A commit failed on a full disk and changed nothing, so it can be retried. */
export class DiskFullError extends Error {}

type Attempt = CommitResult | { readonly type: 'disk-full'; readonly reason: string };

/** Answers each commit once, in order. After the first failure all fail. */
export class CommitQueue<Changes> {
  readonly #write: (together: readonly Changes[]) => Promise<unknown>;
  readonly #deadlineMs: number;
  readonly #sync: (() => Promise<unknown>) | undefined;
  #waitsForThread = false;
  /** Defined while commits may wait for disk space. */
  #isDiskFull: (() => boolean) | undefined;
  #waitsForSpace = false;
  /** The end of the job under way. It may come long after the job has failed as late. */
  #jobEnd: Promise<void> | undefined;
  #waiting = new Batch<Changes>();
  #isBusy = false;
  #failure: CommitResult | undefined;
  #idle: (() => void) | undefined;

  /**
   * `write` makes one commit, and `sync` completes it. Each queues one job in libuv's pool, and
   * fails if that has had a thread for longer than `deadlineMs`.
   */
  constructor(
    write: (together: readonly Changes[]) => Promise<unknown>,
    deadlineMs: number,
    sync?: () => Promise<unknown>,
  ) {
    this.#sync = sync;
    this.#write = write;
    this.#deadlineMs = deadlineMs;
  }

  /** Whether the commit under way is late while libuv's pool has no free thread. */
  get waitsForThread(): boolean {
    return this.#waitsForThread;
  }

  /** Whether the commit in progress has failed on a full disk, and has not succeeded since. */
  get waitsForSpace(): boolean {
    return this.#waitsForSpace;
  }

  /** From now on, a commit that throws DiskFullError is retried once `isDiskFull` returns false. */
  retryOnFullDisk(isDiskFull: () => boolean): void {
    this.#isDiskFull = isDiskFull;
  }

  get writing(): Writing | undefined {
    return this.#jobEnd && { hangs: this.#failure !== undefined, ended: this.#jobEnd };
  }

  /** `bytes`: what it writes, about. `done` is never called within this call. */
  add(changes: Changes, bytes: number, done: (result: CommitResult) => void): void {
    this.#waiting.changes.push(changes);
    this.#waiting.answers.push(done);
    this.#waiting.bytes += bytes;
    if (!this.#isBusy) void this.#writeAll();
  }

  /**
   * Calls `task` once no commit is under way, never within this call. A commit that waits for disk
   * space gets one last attempt.
   */
  whenIdle(task: () => void): void {
    this.#isDiskFull = undefined;
    this.#idle = task;
    if (!this.#isBusy) void this.#writeAll();
  }

  async #writeAll(): Promise<void> {
    this.#isBusy = true;
    // A commit begins at once, since a microtask would wait for all socket writes of the turn.
    // Only the task of `whenIdle` is deferred.
    if (this.#waiting.answers.length === 0) await undefined;
    while (this.#waiting.answers.length > 0) {
      const batch = this.#waiting;
      this.#waiting = new Batch();
      const result = this.#failure ?? (await this.#commit(batch));
      if (result.type === 'failed') this.#failure = result;
      // Each by itself, so that one that throws does not keep the others from theirs.
      for (const answer of batch.answers) queueMicrotask(() => answer(result));
      await undefined;
    }
    this.#isBusy = false;
    this.#idle?.();
    this.#idle = undefined;
  }

  async #commit({ changes, bytes }: Batch<Changes>): Promise<CommitResult> {
    const deadlineMs = Math.round(this.#deadlineMs * (1 + bytes / DEADLINE_BYTES));
    let result = await this.#resultOf(this.#write(changes), deadlineMs);
    while (result.type === 'disk-full' && this.#isDiskFull !== undefined) {
      this.#waitsForSpace = true;
      do await sleep(SPACE_POLL_MS);
      while (this.#isDiskFull?.() === true);
      result = await this.#resultOf(this.#write(changes), deadlineMs);
    }
    if (result.type === 'durable' && this.#sync !== undefined) {
      result = await this.#resultOf(this.#sync(), deadlineMs);
    }
    this.#waitsForSpace = false;
    return result.type === 'disk-full' ? { type: 'failed', reason: result.reason } : result;
  }

  /**
   * The program around the node may keep all threads busy, which is no failure of the disk. The pool
   * begins jobs in order, so `job` has begun once a later one has ended. An earlier one would not
   * show that, since other threads can queue work in between.
   */
  #resultOf(job: Promise<unknown>, deadlineMs: number): Promise<Attempt> {
    return new Promise((resolve) => {
      const probeMs = this.#deadlineMs * PROBE_SHARE;
      let hasEnded = false;
      const end = (result: Attempt): void => {
        hasEnded = true;
        this.#waitsForThread = false;
        clearTimeout(timer);
        resolve(result);
      };
      const startDeadline = (): void => {
        if (hasEnded) return;
        this.#waitsForThread = false;
        clearTimeout(timer);
        const reason = `a commit took longer than ${deadlineMs} ms`;
        const late = (): void => end({ type: 'failed', reason });
        // In halves: a process that was paused wakes up after one, and can still hear of its commit.
        timer = setTimeout(() => (timer = setTimeout(late, deadlineMs / 2)), deadlineMs / 2);
      };
      let timer = setTimeout(() => {
        timer = setTimeout(() => (this.#waitsForThread = true), probeMs);
        // This job needs a thread, but no disk.
        randomBytes(1, startDeadline);
      }, probeMs);
      const jobEnded = (result: Attempt): void => {
        this.#jobEnd = undefined;
        end(result);
      };
      this.#jobEnd = job.then(
        () => jobEnded({ type: 'durable' }),
        (error: Error) =>
          jobEnded({
            type: error instanceof DiskFullError ? 'disk-full' : 'failed',
            reason: error.message,
          }),
      );
    });
  }
}

class Batch<Changes> {
  readonly changes: Changes[] = [];
  readonly answers: ((result: CommitResult) => void)[] = [];
  bytes = 0;
}
