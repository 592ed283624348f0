/**
 * Keeps clients from making an outage worse: a circuit breaker for each node, and a retry budget.
 */
import type { Clock } from '../../ports/clock.ts';
import type { Events } from './events.ts';

/** Failures in a row before a node is left alone. */
const TRIPS_AT = 5;
const OPEN_MS = 500;
const OPEN_MS_MAX = 15_000;

type Breaker = { readonly failures: number; readonly openUntilMs: number };

/** Which nodes to leave alone, and until when. `Name` identifies a node. */
export class Breakers<Name> {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #events: Events | undefined;
  readonly #breakers = new Map<Name, Breaker>();

  constructor(clock: Pick<Clock, 'monotonicMs'>, events: Events | undefined) {
    this.#clock = clock;
    this.#events = events;
  }

  /** When the node may be asked again, on the monotonic clock. */
  openUntilMs(node: Name): number {
    return this.#breakers.get(node)?.openUntilMs ?? -Infinity;
  }

  /** After its pause all requests pass, until one of them fails. */
  isOpen(node: Name): boolean {
    return this.#clock.monotonicMs() < this.openUntilMs(node);
  }

  served(node: Name): void {
    // Called for every answer, though hardly any node has a breaker.
    if (this.#breakers.size > 0) this.#breakers.delete(node);
  }

  /**
   * Counts a failure of a node, which is at `address`. Once the breaker has tripped, each failure
   * doubles the pause. Failures during a pause come from earlier requests and say nothing new.
   */
  failed(node: Name, address: string, tripsAtOnce = false): void {
    if (this.isOpen(node)) return;
    const failures = Math.max(
      (this.#breakers.get(node)?.failures ?? 0) + 1,
      tripsAtOnce ? TRIPS_AT : 0,
    );
    const forMs =
      failures < TRIPS_AT ? 0 : Math.min(OPEN_MS_MAX, OPEN_MS * 2 ** (failures - TRIPS_AT));
    const openUntilMs = forMs === 0 ? -Infinity : this.#clock.monotonicMs() + forMs;
    this.#breakers.set(node, { failures, openUntilMs });
    if (forMs > 0) this.#events?.emit({ type: 'breaker-opened', address, forMs });
  }
}

/** Retries a client may make at once after a quiet time; many clients may do so together. */
const RESERVE = 50;
/** Retries earned per operation: under steady failure, load grows by a fifth at most. */
const EARNED = 0.2;
/** Retries earned per second, so that a client that does little may still retry. */
const EARNED_PER_S = 10;

/** Limits the retries of all operations of a client. */
export class RetryBudget {
  /** The size of the values of the open operations that have sent a hedged request. */
  hedgedBytes = 0;
  /** When a node last answered OVERLOADED for more than one key, on the monotonic clock. */
  overloadedAtMs = -Infinity;
  #tokens = RESERVE;
  #atMs: number;

  constructor(nowMs: number) {
    this.#atMs = nowMs;
  }

  /** Call when an operation begins. */
  earn(): void {
    this.#tokens = Math.min(RESERVE, this.#tokens + EARNED);
  }

  /** Whether one retry may be made now. */
  spend(nowMs: number): 'granted' | 'denied' {
    const earned = ((nowMs - this.#atMs) / 1000) * EARNED_PER_S;
    this.#tokens = Math.min(RESERVE, this.#tokens + earned);
    this.#atMs = nowMs;
    if (this.#tokens < 1) return 'denied';
    this.#tokens -= 1;
    return 'granted';
  }

  /** Call when a retry was served: its load was not in vain. */
  giveBack(): void {
    this.#tokens = Math.min(RESERVE, this.#tokens + 1);
  }
}
