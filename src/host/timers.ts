/**
 * Many waits on one timer of a clock. Coordinators cancel nearly every wait, so the waits lie in a
 * binary heap, and the timer is set again only for one that ends sooner.
 *
 * A cancelled wait leaves the heap at once. If it stayed for a while, it could reach V8's old
 * generation, which keeps alive whatever it refers to until a full collection.
 */
import type { Clock, Timer } from '../ports/clock.ts';

/** The clock may fire so much too early. */
const EARLY_MS = 0.5;

/** `at` is its index in the heap, or -1 once it is over or cancelled. */
type Wait = {
  readonly task: () => void;
  readonly dueMs: number;
  readonly serial: number;
  at: number;
};

const isBefore = (a: Wait, b: Wait): boolean =>
  a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.serial < b.serial);

export class Timers implements Pick<Clock, 'setTimeout' | 'clearTimeout'> {
  readonly #clock: Clock;
  readonly #heap: Wait[] = [];
  #serial = 0;
  #timer: Timer | undefined;
  #timerDueMs = Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  setTimeout(task: () => void, delayMs: number): Timer {
    const dueMs = this.#clock.monotonicMs() + delayMs;
    const wait: Wait = { task, dueMs, serial: this.#serial++, at: -1 };
    this.#place(wait, this.#heap.push(wait) - 1);
    if (dueMs < this.#timerDueMs) this.#setTimer(dueMs, delayMs);
    return wait;
  }

  clearTimeout(timer: Timer): void {
    const wait = timer as Wait;
    if (wait.at < 0) return;
    const last = this.#heap.pop()!;
    if (last !== wait) this.#place(last, wait.at);
    wait.at = -1;
    if (this.#heap.length === 0) this.#setTimer(Infinity, 0);
  }

  /** Puts `wait` into the gap at `from`, or as far above or below it as it belongs. */
  #place(wait: Wait, from: number): void {
    const heap = this.#heap;
    let at = from;
    while (at > 0 && isBefore(wait, heap[(at - 1) >> 1]!)) at = this.#fill(at, (at - 1) >> 1);
    for (let child = 2 * at + 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child += 1;
      if (!isBefore(heap[child]!, wait)) break;
      at = this.#fill(at, child);
    }
    heap[at] = wait;
    wait.at = at;
  }

  /** Moves the wait at `from` into the gap, and returns where the gap is then. */
  #fill(gap: number, from: number): number {
    const moved = this.#heap[from]!;
    this.#heap[gap] = moved;
    moved.at = gap;
    return from;
  }

  #setTimer(dueMs: number, inMs: number): void {
    if (this.#timer !== undefined) this.#clock.clearTimeout(this.#timer);
    this.#timerDueMs = dueMs;
    this.#timer = dueMs === Infinity ? undefined : this.#clock.setTimeout(this.#ring, inMs);
  }

  /** Calls the tasks that are due, but none that those add, and sets the timer for the next. */
  readonly #ring = (): void => {
    const [heap, serial, nowMs] = [this.#heap, this.#serial, this.#clock.monotonicMs()];
    this.#timer = undefined;
    try {
      for (let first = heap[0]; first !== undefined; first = heap[0]) {
        if (first.dueMs > nowMs + EARLY_MS || first.serial >= serial) break;
        this.clearTimeout(first);
        first.task();
      }
    } finally {
      const dueMs = heap[0]?.dueMs ?? Infinity;
      this.#setTimer(dueMs, Math.max(0, dueMs - this.#clock.monotonicMs()));
    }
  };
}
