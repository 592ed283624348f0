/**
 * `NumberMap` and `Timers` for the browser bundle. The real ones spare the garbage collector and the
 * clock at thousands of requests a second, which no page sends.
 */
import type { Clock } from '../ports/clock.ts';

export class NumberMap<Value> extends Map<number, Value> {
  // @ts-expect-error: the real one returns an array, and not an iterator.
  override values(): Value[] {
    return [...super.values()];
  }
}

export class Timers {
  readonly setTimeout: Clock['setTimeout'];
  readonly clearTimeout: Clock['clearTimeout'];

  constructor(clock: Clock) {
    this.setTimeout = (task, delayMs) => clock.setTimeout(task, delayMs);
    this.clearTimeout = (timer) => clock.clearTimeout(timer);
  }
}
