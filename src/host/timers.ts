/**
 * Many waits with few different delays, on one clock. Coordinators use the same few delays, and
 * cancel nearly every wait. Waits of one delay form a line, which is in order by itself, and only
 * the first of it needs a timer of the clock.
 *
 * A cancelled wait leaves the line at once. If it stayed for a while, it could reach V8's old
 * generation, which keeps alive whatever it refers to until a full collection.
 */
import { Line } from '../core/collections/line.ts';
import { NumberMap } from '../core/collections/number-map.ts';
import type { Clock, Timer } from '../ports/clock.ts';

const EARLY_MS = 0.5;

/** `task` is undefined once the wait is over or cancelled. */
type Wait = {
  task: (() => void) | undefined;
  readonly dueMs: number;
  readonly delay: Delay;
  before: Wait | undefined;
  after: Wait | undefined;
};

type Delay = {
  readonly ms: number;
  readonly waits: Line<Wait>;
  /** `ringing` while due tasks are called; the next timer is set afterwards. */
  timer: Timer | 'ringing' | undefined;
};

export class Timers implements Pick<Clock, 'setTimeout' | 'clearTimeout'> {
  readonly #clock: Clock;
  readonly #delays = new NumberMap<Delay>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  setTimeout(task: () => void, delayMs: number): Timer {
    let delay = this.#delays.get(delayMs);
    if (delay === undefined) {
      delay = { ms: delayMs, waits: new Line(), timer: undefined };
      this.#delays.set(delayMs, delay);
    }
    const dueMs = this.#clock.monotonicMs() + delayMs;
    const wait: Wait = { task, dueMs, delay, before: undefined, after: undefined };
    delay.waits.add(wait);
    if (delay.timer === undefined) this.#arm(delay, delayMs);
    return wait;
  }

  clearTimeout(timer: Timer): void {
    const wait = timer as Wait;
    const { delay } = wait;
    wait.task = undefined;
    if (delay.waits.delete(wait) && delay.waits.size === 0) this.#end(delay);
  }

  #arm(delay: Delay, inMs: number): void {
    delay.timer = this.#clock.setTimeout(() => this.#ring(delay), Math.max(0, inMs));
  }

  /** Calls the tasks that are due, then sets the timer for the next. */
  #ring(delay: Delay): void {
    const { waits } = delay;
    delay.timer = 'ringing';
    const nowMs = this.#clock.monotonicMs();
    // The clock may fire slightly early.
    while (waits.first !== undefined && waits.first.dueMs <= nowMs + EARLY_MS) {
      const { task } = waits.first;
      this.clearTimeout(waits.first);
      task?.();
    }
    delay.timer = undefined;
    if (waits.first === undefined) this.#end(delay);
    else this.#arm(delay, waits.first.dueMs - nowMs);
  }

  /** Forgets a delay without waits, and its timer. */
  #end({ ms, timer }: Delay): void {
    if (timer === 'ringing') return;
    if (timer !== undefined) this.#clock.clearTimeout(timer);
    this.#delays.delete(ms);
  }
}
