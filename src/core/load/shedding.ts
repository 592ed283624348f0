/**
 * Decides when a node refuses surplus requests at once, instead of letting them wait (RULES A27).
 * Under lasting overload a queue would only add its length to each request. Refused clients come
 * back and keep the node full, so it has to try from time to time whether waiting helps again.
 */
import { knob } from '../base/knobs.ts';

/** An overload lasts once requests have waited without a break for so long. */
const LASTING_MS = knob('shedding.lastingMs', 1000, [0, 50]);
/** It is over when no request has found the node full for so long. */
const CALM_MS = 1000;
const FIRST_PERIOD_MS = knob('shedding.periodMs', 1000, [10, 100]);
const PERIOD_MS_MAX = 64_000;
/** A period that follows another within `RELAPSE_MS` is `GROWTH` times as long. */
const [RELAPSE_MS, GROWTH] = [5000, 4];

export class Shedding {
  #untilMs = -Infinity;
  #periodMs = 0;
  #fullAtMs = -Infinity;

  /** Call it for each request that finds the node full. */
  refuses(nowMs: number): boolean {
    if (nowMs - this.#fullAtMs >= CALM_MS) this.#untilMs = -Infinity;
    this.#fullAtMs = nowMs;
    return nowMs < this.#untilMs;
  }

  /** A request has waited in vain, in a queue that has not been empty for `queuedMs`. */
  timedOut(nowMs: number, queuedMs: number): void {
    if (queuedMs < LASTING_MS.value || nowMs < this.#untilMs) return;
    this.#periodMs =
      nowMs - this.#untilMs < RELAPSE_MS
        ? Math.min(PERIOD_MS_MAX, GROWTH * this.#periodMs)
        : FIRST_PERIOD_MS.value;
    this.#untilMs = nowMs + this.#periodMs;
  }
}
