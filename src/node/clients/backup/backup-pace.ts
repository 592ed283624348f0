/**
 * How fast a node sends the pages of backups. They yield to clients (paper § 6.5), but only down to
 * the floor rate of joins, which gives way while clients are overloaded. That is the rate of one
 * receiver, so the nodes of a site share it.
 */
import { NOTHING_CARRIED } from '../../../core/load/admission.ts';
import type { DeskParts } from '../../requests/background/desk-parts.ts';
import { coldRestMsNow, pageBytesNow } from '../../repair/streaming/stream-pace.ts';

type PaceParts = Pick<DeskParts, 'admission' | 'clock' | 'config' | 'ring' | 'store'>;

export class BackupPace {
  readonly #parts: PaceParts;
  /** When the pages so far, of all partitions together, are within the floor rate. */
  #floorAtMs = -Infinity;

  constructor(parts: PaceParts) {
    this.#parts = parts;
  }

  /** The weight of the next page. Small steps would not reach the floor rate. */
  get pageBytes(): number {
    const stepBytes = this.#floor > 0 ? Infinity : this.#parts.admission.stepBytes;
    return Math.min(pageBytesNow(this.#parts), stepBytes);
  }

  /** Enters the weight of a page (sorted-rows.ts), and returns how long its reader has to wait, ms. */
  restAfter(weight: number, begunAtMs: number): number {
    const { admission, clock, config } = this.#parts;
    const nowMs = clock.monotonicMs();
    const heldMs = nowMs - begunAtMs;
    const restMs = admission.charge(
      'backup',
      { ...NOTHING_CARRIED, bytes: weight, heldMs },
      heldMs,
    );
    if (this.#floor === 0) return restMs;
    // Of what went faster than the floor, no more than one rest is made up for.
    this.#floorAtMs = Math.min(
      Math.max(this.#floorAtMs, begunAtMs) + (1000 * weight) / this.#floor,
      nowMs + config.admission.restMaxMs,
    );
    return Math.min(restMs, Math.max(coldRestMsNow(this.#parts), this.#floorAtMs - nowMs));
  }

  get #floor(): number {
    const { admission, config, ring } = this.#parts;
    if (admission.isOverloaded) return 0;
    return config.streams.moveBytesPerSecondMin / Math.max(1, ring.nodesOfSite().length);
  }
}
