/**
 * What streams have learned of the link to one source. Requests and pings share that link and wait
 * behind pages, so pages begin small and grow only while they arrive quickly.
 */
import { knob } from '../../../core/base/knobs.ts';

const FIRST_PAGE_BYTES = knob('streams.firstPageBytes', 64 * 1024, [200, 2000]);
const PAGE_BYTES_MIN = knob('streams.pageBytesMin', 4 * 1024, [100]);
/**
 * What a page may take beyond the quickest round trip, ms: less than a request is waited for, or
 * without clients a ping. After a slower page the next is smaller; after half of it, larger.
 */
const TRANSFER_MS_MAX = { amongClients: 200, alone: 600 } as const;
/**
 * A page's size counts the rows that the source reads, and it sends only those that differ. So the
 * size grows up to this many times what has arrived quickly, since the next page may be full.
 */
const SPARSE_PAGE_FACTOR = 8;
/** A single row may be large, so the time allowed doubles with each silence, up to this factor. */
const TIMEOUT_FACTOR_MAX = 32;

export class SourceLink {
  #pageBytes = FIRST_PAGE_BYTES.value;
  #roundTripMs = Infinity;
  #timeoutFactor = 1;
  #avoidedUntilMs = -Infinity;

  get pageBytes(): number {
    return this.#pageBytes;
  }

  get timeoutFactor(): number {
    return this.#timeoutFactor;
  }

  isAvoided(nowMs: number): boolean {
    return nowMs < this.#avoidedUntilMs;
  }

  compared(tookMs: number): void {
    this.#roundTripMs = Math.min(this.#roundTripMs, tookMs);
  }

  /** A page of `weight` bytes has come, of `bytesMax` that were allowed. */
  paged(tookMs: number, weight: number, bytesMax: number, isAlone: boolean): void {
    const transferMs = tookMs - this.#roundTripMs;
    const transferMsMax = TRANSFER_MS_MAX[isAlone ? 'alone' : 'amongClients'];
    // After a slow page the next may be as slow, and would be sent in vain. An empty one says
    // nothing: a stream that starts again passes over its known rows on the way to the slow one.
    if (weight > 0 && transferMs <= transferMsMax) this.#timeoutFactor = 1;
    if (transferMs > transferMsMax) this.#pageBytes = Math.max(PAGE_BYTES_MIN.value, bytesMax / 2);
    else if (transferMs < transferMsMax / 2) {
      const grown = Math.min(2 * bytesMax, SPARSE_PAGE_FACTOR * weight);
      this.#pageBytes = Math.max(this.#pageBytes, 2 * weight, grown);
    }
  }

  /** The source has not answered in time, so others are preferred until `untilMs`. */
  silent(untilMs: number): void {
    this.#timeoutFactor = Math.min(2 * this.#timeoutFactor, TIMEOUT_FACTOR_MAX);
    this.#pageBytes = Math.min(this.#pageBytes, FIRST_PAGE_BYTES.value);
    this.#avoidedUntilMs = untilMs;
  }
}
