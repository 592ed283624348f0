/** The last hour of a node's health, kept in memory whether or not a page is open. */
import type { Clock, Timer } from '../ports/clock.ts';
import { HISTORY_POINT_MS } from './data/measures.ts';
import type { History, Measures } from './data/measures.ts';

/** The delay of the event loop is how late this timer fires. */
const TICK_MS = 1000;
/** Latencies are known for the last five seconds at least, so no request falls between samples. */
const SAMPLE_MS = 5000;
const KEPT_MS = 3_600_000;

/**
 * Each figure is the highest of the samples from `fromMs` to `atMs`. A point is dated by its last
 * sample, or a rising count would be drawn too early, and fall where the page's live samples follow.
 */
type Point = { readonly fromMs: number; atMs: number; figures: readonly (number | null)[] };

export class HealthHistory {
  readonly #clock: Clock;
  readonly #measure: (loopDelayMs: number) => Measures;
  #names: readonly string[] = [];
  #points: Point[] = [];
  #timer: Timer;

  constructor(clock: Clock, measure: (loopDelayMs: number) => Measures) {
    this.#clock = clock;
    this.#measure = measure;
    this.#timer = this.#tick(clock.monotonicMs(), 0);
  }

  read(): History {
    const nowMs = this.#clock.monotonicMs();
    return {
      names: this.#names,
      points: this.#points.map(({ atMs, figures }) => [Math.round(nowMs - atMs), figures]),
    };
  }

  close(): void {
    this.#clock.clearTimeout(this.#timer);
  }

  #tick(sampleAtMs: number, delayMs: number): Timer {
    const dueMs = this.#clock.monotonicMs() + TICK_MS;
    return this.#clock.setTimeout(() => {
      const nowMs = this.#clock.monotonicMs();
      const longestMs = Math.max(delayMs, nowMs - dueMs);
      const isDue = nowMs >= sampleAtMs;
      this.#timer = isDue ? this.#tick(nowMs + SAMPLE_MS, 0) : this.#tick(sampleAtMs, longestMs);
      try {
        if (isDue) this.#add(nowMs, this.#measure(longestMs));
      } catch {
        // A disk that cannot be read leaves a gap in the plots, and must not end the process.
      }
    }, TICK_MS);
  }

  #add(nowMs: number, measures: Measures): void {
    this.#names = Object.keys(measures);
    if (nowMs - (this.#points.at(-1)?.fromMs ?? -Infinity) >= HISTORY_POINT_MS) {
      this.#points = this.#points.filter(({ fromMs }) => nowMs - fromMs < KEPT_MS);
      this.#points.push({ fromMs: nowMs, atMs: nowMs, figures: [] });
    }
    const point = this.#points.at(-1)!;
    point.atMs = nowMs;
    point.figures = Object.values(measures).map((figure, at) => {
      const before = point.figures[at] ?? null;
      return figure === undefined ? before : Math.max(before ?? 0, Number(figure.toFixed(2)));
    });
  }
}
