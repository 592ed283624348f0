/** Tells the near caches of one client what the rest of that client does. */
import type { Key } from '../../core/base/ids.ts';

export type CacheListener = {
  invalidate(key: Key): void;
  clear(): void;
  /** Returns whether it has closed a watch. */
  releaseHalf(): boolean;
};

export class Caches {
  readonly open = new Set<CacheListener>();
  /** How often the caches have released watches. */
  releases = 0;

  invalidate(keys: readonly Key[]): void {
    for (const cache of this.open) for (const key of keys) cache.invalidate(key);
  }

  clear(): void {
    for (const cache of this.open) cache.clear();
  }

  /**
   * Handles TOO_MANY_WATCHES, and returns whether a retry may succeed. `releasesBefore` is the count
   * from before the request, so that a burst of refusals halves the caches only once.
   */
  releaseWatches(releasesBefore: number): boolean {
    if (this.releases === releasesBefore)
      for (const cache of this.open) if (cache.releaseHalf()) this.releases += 1;
    return this.releases > releasesBefore;
  }
}
