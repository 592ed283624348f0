/**
 * A queue of records that wait to be decoded, with a bound on their memory (RULES A20). A reader
 * that finds the queue full drops its records, and is called back when it may read them again.
 */
import { knob } from '../../../core/base/knobs.ts';
import type { Slices } from '../../../core/base/slices.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import { TurnQueue } from '../../runtime/turns/turn-queue.ts';

type Dependencies = Pick<NodeBasics, 'clock' | 'turns'>;

/** Must call `release` once its read has ended, in the turn in which it queues the records. */
export type ReadAgain = (release: () => void) => void;

const QUEUED_BYTES_MAX = knob('viewer.queuedBytes', 32 * 1024 * 1024, [1, 1000]);

export class ViewingQueue {
  readonly #clock: Dependencies['clock'];
  readonly #queue: TurnQueue;
  readonly #deferred: { readonly bytes: number; readonly readAgain: ReadAgain }[] = [];
  /** The size of the queued records, and of those that are being read again. */
  #bytes = 0;

  constructor({ clock, turns }: Dependencies) {
    this.#clock = clock;
    this.#queue = new TurnQueue(turns);
  }

  get isFull(): boolean {
    return this.#bytes >= QUEUED_BYTES_MAX.value || this.#deferred.length > 0;
  }

  /** Queues `work` on records of `bytes`, even if the queue is full. */
  add(bytes: number, work: Slices<void>, failed: (error: unknown) => void): void {
    const release = this.#reserve(bytes);
    this.#queue.add(() => followedBy(work, release), failed);
  }

  /** Calls `readAgain`, oldest reader first, once it has reserved `bytes`. The queue must be full. */
  defer(bytes: number, readAgain: ReadAgain): void {
    this.#deferred.push({ bytes, readAgain });
  }

  #reserve(bytes: number): () => void {
    this.#bytes += bytes;
    return () => {
      this.#bytes -= bytes;
      if (this.#deferred.length > 0) this.#clock.endOfTurn(this.#admit);
    };
  }

  readonly #admit = (): void => {
    while (this.#deferred.length > 0 && this.#bytes < QUEUED_BYTES_MAX.value) {
      const { bytes, readAgain } = this.#deferred.shift()!;
      readAgain(this.#reserve(bytes));
    }
  };
}

function* followedBy(work: Slices<void>, end: () => void): Slices<void> {
  try {
    yield* work;
  } finally {
    end();
  }
}
