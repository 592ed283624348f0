/** A token bucket that saves up at most one second's worth of requests. */
export class Rate {
  #saved: number;
  #atMs: number;

  /** `nowMs`: monotonic. */
  constructor(perSecond: number, nowMs: number) {
    this.#saved = perSecond;
    this.#atMs = nowMs;
  }

  /**
   * Takes `count` requests and returns 0, or takes nothing and returns the ms until there are
   * enough. A count beyond a full bucket is let through when the bucket is full, and leaves a debt.
   */
  take(perSecond: number, nowMs: number, count = 1): number {
    this.#gain(perSecond, nowMs);
    const needed = Math.min(count, perSecond);
    if (this.#saved >= needed) {
      this.#saved -= count;
      return 0;
    }
    return Math.ceil(((needed - this.#saved) * 1000) / perSecond);
  }

  /** Takes `count` in any case. Returns the ms until the debt is paid: negative if there is none. */
  spend(perSecond: number, nowMs: number, count: number): number {
    this.#gain(perSecond, nowMs);
    this.#saved -= count;
    return (-this.#saved / perSecond) * 1000;
  }

  #gain(perSecond: number, nowMs: number): void {
    const gained = ((nowMs - this.#atMs) * perSecond) / 1000;
    this.#saved = Math.min(perSecond, this.#saved + gained);
    this.#atMs = nowMs;
  }
}
