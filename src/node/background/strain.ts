/**
 * How many times longer than usual clients have waited in the last seconds. The usual time is
 * learned while background work is at its floor, and so not what they wait for.
 */
import { LatencyWindow } from '../../core/collections/latency-window.ts';

/** Twelve slots of so many ms: the last two and a half seconds. */
const SLOT_MS = 200;
/** Fewer requests make no useful percentile. */
const COUNT_MIN = 50;
/** A percentile among the slow requests, but not decided by a few odd ones. */
const SHARE = 0.95;
/** Looks in quiet after which the window has forgotten what was before. */
const QUIET_LOOKS = 3;
/** The usual time is the median of so many looks, so that a stall or a short fault leaves no trace. */
const USUAL_LOOKS = 21;
/** Below this nobody feels a difference, ms. */
const FELT_MS = 2;

type Kind = 'read' | 'write';

export class Strain {
  readonly #windows = { read: new LatencyWindow(SLOT_MS), write: new LatencyWindow(SLOT_MS) };
  readonly #quietMs: Record<Kind, readonly number[]> = { read: [], write: [] };
  #quietLooks = 0;

  record(kind: Kind, latencyMs: number, nowMs: number): void {
    this.#windows[kind].record(latencyMs, nowMs);
  }

  /** The strain on reads or on writes, whichever is more; undefined if neither is known. */
  look(nowMs: number, isQuiet: boolean): number | undefined {
    this.#quietLooks = isQuiet ? this.#quietLooks + 1 : 0;
    const found = (['read', 'write'] as const).flatMap((kind) => {
      const window = this.#windows[kind];
      if (window.count(nowMs) < COUNT_MIN) return [];
      const tookMs = Math.max(FELT_MS, window.percentile(SHARE, nowMs) ?? 0);
      const quietMs = this.#quietMs[kind];
      const usualMs = quietMs.toSorted((a, b) => a - b)[quietMs.length >> 1];
      if (this.#quietLooks >= QUIET_LOOKS) {
        this.#quietMs[kind] = [...quietMs, tookMs].slice(-USUAL_LOOKS);
      }
      return usualMs === undefined ? [] : [tookMs / usualMs];
    });
    return found.length === 0 ? undefined : Math.max(...found);
  }
}
