/**
 * Decides which misses of a near cache open a watch, which costs several gets. A key is admitted
 * only if a recent get has found it cacheable. Evictions have a budget, so that a working set that
 * does not fit cannot make the cache thrash.
 */
import type { Key } from '../../core/base/ids.ts';
import { knob } from '../../core/base/knobs.ts';
import type { Clock } from '../../ports/clock.ts';
import { Newest } from '../datatypes/newest.ts';

const CANDIDATES_PER_ENTRY = knob('cache.candidatesPerEntry', 2, [1]);
const READS_PER_EVICTION = knob('cache.readsPerEviction', 100, [1, 4]);

export class CacheAdmission {
  readonly #clock: Clock;
  readonly #keysMax: number;
  readonly #candidates: Newest<Key, true>;
  #evictionsLeft: number;
  #resumeAtMs = -Infinity;

  constructor(clock: Clock, keysMax: number) {
    this.#clock = clock;
    this.#keysMax = this.#evictionsLeft = keysMax;
    this.#candidates = new Newest(CANDIDATES_PER_ENTRY.value * keysMax);
  }

  admits(key: Key): boolean {
    return (
      this.#candidates.get(key) === true &&
      this.#evictionsLeft >= 1 &&
      this.#clock.monotonicMs() >= this.#resumeAtMs
    );
  }

  nominate(key: Key): void {
    this.#candidates.set(key, true);
  }

  forget(key: Key): void {
    this.#candidates.delete(key);
  }

  countReads(reads: number): void {
    const earned = reads / READS_PER_EVICTION.value;
    this.#evictionsLeft = Math.min(this.#keysMax, this.#evictionsLeft + earned);
  }

  countEviction(): void {
    this.#evictionsLeft -= 1;
  }

  suspend(forMs: number): void {
    this.#resumeAtMs = Math.max(this.#resumeAtMs, this.#clock.monotonicMs() + forMs);
  }
}
