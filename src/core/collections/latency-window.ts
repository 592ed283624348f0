/**
 * Percentiles of recent latencies (paper § 6.5): a histogram for each slot of time, by default
 * twelve of five seconds. Buckets grow by an eighth, so a percentile is within 6 % of the truth, or
 * within half a unit.
 */
import { Buckets } from './buckets.ts';

/** Longer latencies count as this long. */
const LATENCY_MS_MAX = 2 ** 16;

export class LatencyWindow {
  readonly #slots: readonly Buckets[];
  readonly #bounds: readonly number[];
  readonly #slotMs: number;
  readonly #unitsPerMs: number;
  /** The number of the youngest slot: monotonic time divided by its length. */
  #slot = 0;

  /** The window is `slots` times `slotMs` long. `unitsPerMs`, a power of two, is its resolution. */
  constructor(slotMs = 5000, slots = 12, unitsPerMs = 16) {
    this.#slotMs = slotMs;
    this.#unitsPerMs = unitsPerMs;
    this.#bounds = boundsBelow(LATENCY_MS_MAX * unitsPerMs);
    this.#slots = Array.from({ length: slots }, () => new Buckets(this.#bounds));
  }

  /** `nowMs`: when it ended, monotonic. */
  record(latencyMs: number, nowMs: number): void {
    this.#moveTo(nowMs);
    this.#at(this.#slot).record(Math.round(latencyMs * this.#unitsPerMs));
  }

  /** The number of latencies in the window. */
  count(nowMs: number): number {
    this.#moveTo(nowMs);
    return this.#slots.reduce((sum, { count }) => sum + count, 0);
  }

  /** The number in the latest two slots: by default the last five to ten seconds. */
  lately(nowMs: number): number {
    this.#moveTo(nowMs);
    return this.#at(this.#slot).count + this.#at(this.#slot + this.#slots.length - 1).count;
  }

  /** The latency that `share` (0–1) of the window do not exceed, ms; undefined if it is empty. */
  percentile(share: number, nowMs: number): number | undefined {
    const total = this.count(nowMs);
    if (total === 0) return undefined;
    const bounds = this.#bounds;
    let left = Math.ceil(total * share);
    let index = 0;
    for (; index < bounds.length - 1; index++) {
      for (const slot of this.#slots) left -= slot.countAt(index);
      if (left <= 0) break;
    }
    const least = index === 0 ? 0 : bounds[index - 1]! + 1;
    return (least + bounds[index]!) / 2 / this.#unitsPerMs;
  }

  #at(slot: number): Buckets {
    return this.#slots[slot % this.#slots.length]!;
  }

  /** Empties the slots that time has reached since the last call. */
  #moveTo(nowMs: number): void {
    const slot = Math.floor(nowMs / this.#slotMs);
    if (slot <= this.#slot) return;
    const first = Math.max(this.#slot + 1, slot - this.#slots.length + 1);
    for (let passed = first; passed <= slot; passed++) this.#at(passed).clear();
    this.#slot = slot;
  }
}

/** One bucket for each unit below 16, then eight for every doubling, up to `end` units. */
const boundsBelow = (end: number): readonly number[] => {
  const bounds: number[] = [];
  for (let next = 0, width = 1; next < end;) {
    if (next === 16 * width) width *= 2;
    next += width;
    bounds.push(next - 1);
  }
  return bounds;
};
