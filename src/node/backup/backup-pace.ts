/**
 * How fast a node sends the pages of backups. They yield to clients (paper § 6.5), but only down to
 * the floor rate of joins, which gives way while clients are overloaded.
 */
import { NOTHING_CARRIED } from '../../core/load/admission.ts';
import type { DeskParts } from '../background/desk-parts.ts';
import { pageBytesNow } from '../streaming/stream-pace.ts';

type PaceParts = Pick<DeskParts, 'admission' | 'clock' | 'config'>;

/** `bytes` include segments. `weight` also counts what each row costs (sorted-rows.ts). */
export type PageSize = { readonly bytes: number; readonly weight: number };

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

  /** Enters a page that was just read, and returns how long its reader has to wait, ms. */
  restAfter({ bytes, weight }: PageSize, begunAtMs: number): number {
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
      Math.max(this.#floorAtMs, begunAtMs) + (1000 * bytes) / this.#floor,
      nowMs + config.admission.restMaxMs,
    );
    return Math.min(restMs, Math.max(0, this.#floorAtMs - nowMs));
  }

  get #floor(): number {
    const { admission, config } = this.#parts;
    return admission.isOverloaded ? 0 : config.streams.moveBytesPerSecondMin;
  }
}
