/** The hedging policy of nodes and clients (RULES D8): when a hedge is due, and how many may be sent. */
import { knob } from '../base/knobs.ts';
import { LatencyWindow } from '../collections/latency-window.ts';

export type HedgeKind = 'read' | 'write';

/** The share of requests that may be hedged, unless a node's setting lowers it. */
export const HEDGES_PERCENT_MAX = 10;

const DELAY_MS_MIN = 5;
const DELAY_PERCENT = knob('hedging.delayPercent', 100, [0, 20]);
const BURST = knob('hedging.burst', 20, [1]);
/** The p90 of fewer latencies says too little. */
const SAMPLES_MIN = 20;
/** A percentile is too slow to compute for every request, so it is kept for this long. */
const KEPT_MS = 100;

/** How long a request waits before it is hedged: twice the p90 of the last ten seconds. */
export class HedgeDelay {
  readonly #latencies = new LatencyWindow(1000, 10);
  readonly #coldMs: number;
  #ms = Infinity;
  #keptUntilMs = -Infinity;

  /** `coldMs` is the delay while there are too few samples. Infinity stands for no hedge. */
  constructor(coldMs: number) {
    this.#coldMs = coldMs;
  }

  record(latencyMs: number, nowMs: number): void {
    this.#latencies.record(latencyMs, nowMs);
  }

  msAt(nowMs: number): number {
    if (nowMs < this.#keptUntilMs) return this.#ms;
    const isWarm = this.#latencies.count(nowMs) >= SAMPLES_MIN;
    const ms = isWarm
      ? Math.max(DELAY_MS_MIN, Math.ceil(2 * this.#latencies.percentile(0.9, nowMs)!))
      : this.#coldMs;
    this.#ms = ms === Infinity ? ms : (ms * DELAY_PERCENT.value) / 100;
    this.#keptUntilMs = nowMs + KEPT_MS;
    return this.#ms;
  }
}

/**
 * Requests earn hedges. A pause delays more requests the higher their rate is, so the budget holds
 * the last second's earnings, or else a small burst. It counts in hundredths, which add up exactly.
 */
export class HedgeBudget {
  #balance: number;
  #second = 0;
  #earned = 0;
  #earnedBefore = 0;

  constructor(start: 'full' | 'empty') {
    this.#balance = start === 'full' ? 100 * BURST.value : 0;
  }

  get isEmpty(): boolean {
    return this.#balance < 100;
  }

  /** Call it once for each request. */
  earn(percent: number, nowMs: number): void {
    const second = Math.floor(nowMs / 1000);
    if (second !== this.#second) {
      this.#earnedBefore = second === this.#second + 1 ? this.#earned : 0;
      this.#earned = 0;
      this.#second = second;
    }
    this.#earned += percent;
    const most = Math.max(100 * BURST.value, this.#earnedBefore, this.#earned);
    this.#balance = Math.min(most, this.#balance + percent);
  }

  spend(): void {
    this.#balance -= 100;
  }
}
