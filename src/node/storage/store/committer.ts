/** Commits when the write-buffer actor says so. */
import type { Tell } from '../../../../actors/long-lived.ts';
import type { BufferReport, WriteBufferPorts, Waiting } from '../../../../actors/write-buffer.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Random } from '../../../ports/random.ts';
import type { Config } from '../../runtime/config/config.ts';
import type { Stages } from '../../runtime/turns/stages.ts';
import type { RecordStore } from './record-store.ts';

export type CommitterParts = {
  readonly store: Pick<
    RecordStore,
    'waiting' | 'hurried' | 'buffered' | 'bufferedBytes' | 'commit' | 'releaseDurable'
  >;
  readonly clock: Clock;
  readonly stages: Stages;
  readonly random: Random;
  readonly config: Pick<Config, 'flushIntervalMs' | 'groupCommitMs'>;
  readonly tell: Tell;
  /** Fail-stop: no more acks, and the process ends. */
  readonly failed: (reason: string) => void;
};

/** The longest rest after a commit, in windows of a group commit. */
const REST_WINDOWS = 5;
/** A healthy disk may take this long for each change and each byte of a large commit. */
const CHANGE_MS = 0.05;
const BYTE_MS = 1 / 20_000;
const DELAYS_MAX = 64;

export class Committer implements WriteBufferPorts {
  readonly #parts: CommitterParts;
  /** When the commit under way began, if there is one. */
  #begunMs: number | undefined;
  #lastCommit: BufferReport['lastCommit'];
  readonly #delaysMs: number[] = [];

  constructor(parts: CommitterParts) {
    this.#parts = parts;
  }

  /** How long the commit under way has been waiting for the disk, ms; 0 without one. */
  get waitsForMs(): number {
    return this.#begunMs === undefined ? 0 : this.#parts.clock.monotonicMs() - this.#begunMs;
  }

  /**
   * Returns the median time of the commits since the last call, less what their size explains. If none
   * has ended, it returns the age of the one under way.
   */
  takeDelayMs(): number | undefined {
    const sorted = this.#delaysMs.splice(0).sort((a, b) => a - b);
    return sorted[(sorted.length - 1) >> 1] ?? (this.waitsForMs || undefined);
  }

  waiting(): Waiting {
    return this.#parts.store.waiting;
  }

  isWorthGrouping(): boolean {
    const { store, config } = this.#parts;
    return config.groupCommitMs > 0 && store.hurried > 1;
  }

  awaitEndOfTurn(): void {
    const { stages, tell } = this.#parts;
    stages.add('write', () => tell('writeBuffer', { type: 'turn.ended' }));
  }

  commit(): void {
    const { store, clock, tell, failed } = this.#parts;
    this.#begunMs = clock.monotonicMs();
    const { buffered: changes, bufferedBytes: bytes } = store;
    const ended = (failure?: string): void => {
      this.#lastCommit = {
        changes,
        bytes,
        tookMs: this.waitsForMs,
        endedAtMs: clock.monotonicMs(),
      };
      if (this.#delaysMs.length < DELAYS_MAX)
        this.#delaysMs.push(Math.max(0, this.waitsForMs - changes * CHANGE_MS - bytes * BYTE_MS));
      this.#begunMs = undefined;
      tell('writeBuffer', { type: failure === undefined ? 'commit.done' : 'commit.failed' });
      if (failure !== undefined) failed(`commit failed: ${failure}`);
    };
    try {
      store.commit(ended);
    } catch (error) {
      // An unreadable page, for example. Restarting the actor would lose the sealed changes.
      ended(String(error));
    }
  }

  committed(): void {
    this.#parts.store.releaseDurable();
  }

  flushAfterMs(): number {
    const { config, random } = this.#parts;
    return config.flushIntervalMs * (1 - random.fraction() / 2);
  }

  restMs(): number {
    return Math.min(this.#lastCommit?.tookMs ?? 0, REST_WINDOWS * this.#parts.config.groupCommitMs);
  }

  report(): BufferReport {
    const { buffered: changes, bufferedBytes: bytes } = this.#parts.store;
    const committingMs = this.#begunMs === undefined ? undefined : this.waitsForMs;
    return { buffered: { changes, bytes }, committingMs, lastCommit: this.#lastCommit };
  }
}
