/** Fetches tokens through the program's function, once for all connections of a client. */
import type { Clock } from '../../ports/clock.ts';

/** Gives no token if the user is not logged in. */
export type FetchToken = () => string | null | undefined | Promise<string | null | undefined>;

/** A call that failed is not repeated sooner, and one that hangs is not awaited longer. */
const PAUSE_MS = 1000;
const PATIENCE_MS = 10_000;

export class Tokens {
  /** The last one that was fetched, unless a node has refused it or asked for a new one. */
  current: string | undefined;
  readonly #fetch: FetchToken;
  readonly #clock: Clock;
  #call: Promise<string | undefined> | undefined;
  #callUntilMs = -Infinity;

  constructor(fetch: FetchToken, clock: Clock) {
    this.#fetch = fetch;
    this.#clock = clock;
  }

  forget(token: string | undefined): void {
    if (this.current === token) this.current = undefined;
  }

  /** The current token, or a new one. Rejects with what the function throws. */
  async get(): Promise<string | undefined> {
    if (this.current !== undefined) return this.current;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#callUntilMs) {
      this.#callUntilMs = nowMs + PATIENCE_MS;
      this.#call = this.#fetched();
    }
    return this.#call;
  }

  async #fetched(): Promise<string | undefined> {
    try {
      const token = (await this.#fetch()) || undefined;
      if (token !== undefined && typeof token !== 'string') throw new TypeError('expected text');
      this.#callUntilMs = -Infinity;
      return (this.current = token?.trim());
    } catch (error) {
      this.#callUntilMs = this.#clock.monotonicMs() + PAUSE_MS;
      throw error;
    }
  }
}
