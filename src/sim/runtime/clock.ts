/**
 * Virtual time: one heap of tasks for the whole world, ordered by (due, sequence), and for each
 * life of a node a clock of its own on top. When a life ends, nothing it scheduled runs any more.
 */
import type { Clock, Timer } from '../../ports/clock.ts';
import type { ProcessMeter } from '../../ports/process-meter.ts';

type Task = { readonly due: number; readonly sequence: number; run: (() => void) | undefined };

export class WorldClock {
  #now = 0;
  #sequence = 0;
  readonly #heap: Task[] = [];

  get nowMs(): number {
    return this.#now;
  }

  /** Tasks that will still run. */
  get pending(): number {
    return this.#heap.filter((task) => task.run !== undefined).length;
  }

  schedule(run: () => void, delayMs: number): { cancel(): void } {
    const task: Task = { due: this.#now + Math.max(0, delayMs), sequence: this.#sequence++, run };
    this.#push(task);
    return {
      cancel: () => {
        task.run = undefined;
      },
    };
  }

  /** Runs the earliest task, moving time to it; false if there is none. */
  step(): boolean {
    const task = this.#pop();
    if (task === undefined) return false;
    const { run } = task;
    if (run === undefined) return true;
    this.#now = Math.max(this.#now, task.due);
    task.run = undefined;
    run();
    return true;
  }

  /** Runs all that is due within `ms` from now, and ends exactly there. */
  advance(ms: number): void {
    const end = this.#now + ms;
    while (this.#heap.length > 0 && this.#heap[0]!.due <= end) this.step();
    this.#now = end;
  }

  #push(task: Task): void {
    const heap = this.#heap;
    let at = heap.push(task) - 1;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (isBefore(heap[parent]!, task)) break;
      heap[at] = heap[parent]!;
      at = parent;
    }
    heap[at] = task;
  }

  #pop(): Task | undefined {
    const heap = this.#heap;
    const top = heap[0];
    const last = heap.pop();
    if (top === undefined || last === undefined || heap.length === 0) return top;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child += 1;
      if (isBefore(last, heap[child]!)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = last;
    return top;
  }
}

const isBefore = (a: Task, b: Task): boolean =>
  a.due < b.due || (a.due === b.due && a.sequence < b.sequence);

/** 2026-01-01, so that wall times look like wall times. */
export const EPOCH_MS = 1_767_225_600_000;

/** Drift rounds due times: better a little late than early, which would set the timer again. */
const ROUNDING_MS = 1e-6;

type LifeTimer = { task: (() => void) | undefined; due: number };

/**
 * The clock of one life of a node. As in a real process, monotonic time starts anew with each life.
 * The clock may run fast or slow.
 */
export class LifeClock implements Clock {
  readonly #world: WorldClock;
  readonly #bornMs: number;
  /** How long a turn takes that has had work, so that other things can land between slices. */
  workMs = 0;
  #alive = true;
  #pending = 0;
  #pausedUntil = 0;
  /** The sum of the squares of the pauses since the meter was last read. */
  #squaredPauses = 0;
  #meteredAtMs = 0;
  #rate = 1;
  #sleptMs = 0;
  #asleepUntil = 0;
  /** The part of the drift that falls into sleeps, and so is not in monotonic time. */
  #driftAsleepMs = 0;
  /** How far ahead drift had put this clock when the rate last changed, and when that was. */
  #ahead = 0;
  #rateSince = 0;
  #skewMs: number;
  /** The end of all pauses and sleeps so far, or the last jump ahead of the wall clock. */
  #disturbedUntilMs = -Infinity;

  constructor(world: WorldClock, skewMs = 0) {
    this.#world = world;
    this.#bornMs = world.nowMs;
    this.#skewMs = skewMs;
  }

  /** How far the wall clock is ahead, ms; a fault changes it to make the clock jump. */
  get skewMs(): number {
    return this.#skewMs;
  }

  set skewMs(ms: number) {
    if (ms > this.#skewMs) this.#disturbUntil(this.#world.nowMs);
    this.#skewMs = ms;
  }

  /** How long ago a pause or a sleep ended, or the wall clock jumped ahead, ms. */
  get undisturbedForMs(): number {
    return this.#world.nowMs - this.#disturbedUntilMs;
  }

  /** From now on nothing runs that this life has scheduled or will schedule. */
  end(): void {
    this.#alive = false;
    this.#pending = 0;
  }

  /**
   * Stops the process for `ms`, as SIGSTOP does: its late timers then run all at once. It cannot cut
   * an earlier pause short, since the timers that met that one wait for its end.
   */
  pause(ms: number): void {
    this.#squaredPauses += Math.max(0, ms - this.pausedForMs) ** 2;
    this.#pausedUntil = Math.max(this.#pausedUntil, this.#world.nowMs + ms);
    this.#disturbUntil(this.#pausedUntil);
  }

  /**
   * Puts the machine to sleep for `ms`: only the wall clock runs on, not timers or monotonic time.
   */
  sleep(ms: number): void {
    if (this.pausedForMs > 0) return;
    this.pause(ms);
    this.#sleptMs += ms;
    this.#asleepUntil = this.#pausedUntil;
    this.#driftAsleepMs += (this.#rate - 1) * ms;
  }

  /** A simulated process is late only by its pauses, and takes no CPU time. */
  readonly meter: ProcessMeter = {
    take: () => {
      const delayMs = this.#squaredPauses / Math.max(1, this.monotonicMs() - this.#meteredAtMs);
      this.#squaredPauses = 0;
      this.#meteredAtMs = this.monotonicMs();
      return { cpuMs: 0, delayMs };
    },
    close: () => undefined,
  };

  /** How much longer the process stands still, ms. */
  get pausedForMs(): number {
    return Math.max(0, this.#pausedUntil - this.#world.nowMs);
  }

  /** Makes a second of the world `rate` seconds here; timers already set keep their due time. */
  drift(rate: number): void {
    this.#ahead = this.#drifted();
    this.#rateSince = this.#world.nowMs;
    this.#driftAsleepMs += (rate - this.#rate) * Math.max(0, this.#asleepUntil - this.#rateSince);
    this.#rate = rate;
  }

  /** Timers of this life that will still run: none when a node has stopped. */
  get pending(): number {
    return this.#pending;
  }

  wallMs(): number {
    return Math.floor(EPOCH_MS + this.#world.nowMs + this.#drifted() + this.skewMs);
  }

  monotonicMs(): number {
    return this.#world.nowMs - this.#bornMs + this.#drifted() - this.#driftAsleepMs - this.#sleptMs;
  }

  setTimeout(task: () => void, delayMs: number): Timer {
    if (Number.isNaN(delayMs)) throw new RangeError('expected a delay in ms, found NaN');
    const timer: LifeTimer = { task, due: 0 };
    if (!this.#alive) return timer;
    this.#pending += 1;
    const worldMs = this.#rate === 1 ? delayMs : delayMs / this.#rate + ROUNDING_MS;
    timer.due = this.#world.nowMs + Math.max(0, worldMs) - this.#sleptMs;
    this.#world.schedule(() => this.#run(timer), worldMs);
    return timer;
  }

  clearTimeout(timer: Timer): void {
    const mine = timer as LifeTimer;
    if (mine.task !== undefined && this.#alive) this.#pending -= 1;
    mine.task = undefined;
  }

  endOfTurn(task: () => void, when?: 'after work'): void {
    this.setTimeout(task, when === undefined ? 0 : this.workMs);
  }

  #run(timer: LifeTimer): void {
    const { task } = timer;
    if (!this.#alive || task === undefined) return;
    const leftMs = this.#pausedUntil - this.#world.nowMs;
    if (leftMs > 0) {
      this.#world.schedule(() => this.#run(timer), leftMs);
      return;
    }
    const sleptMs = timer.due + this.#sleptMs - this.#world.nowMs;
    if (sleptMs > ROUNDING_MS) {
      this.#world.schedule(() => this.#run(timer), sleptMs);
      return;
    }
    timer.task = undefined;
    this.#pending -= 1;
    task();
  }

  #disturbUntil(ms: number): void {
    this.#disturbedUntilMs = Math.max(this.#disturbedUntilMs, ms);
  }

  #drifted(): number {
    return this.#ahead + (this.#world.nowMs - this.#rateSince) * (this.#rate - 1);
  }
}
