/**
 * The deadline of a request (RULES A17). It is made once and travels with the request. Every place
 * in which the request waits asks it how much time is left, and whether the node has stood still.
 */

export type DeadlineClock = {
  /** Unlike monotonic time, this time goes on while the machine sleeps. */
  nowMs(): number;
  /** Returns how often the node has stood still so far. */
  stalls(): number;
  /** Returns whether sockets may still hold input from before the last stall. */
  isCatchingUp(): boolean;
};

/** A write begins only while it has this share of its timeout left, or else this many ms. */
const [RESERVE_SHARE, RESERVE_MS_MAX] = [1 / 10, 250];

export class Deadline {
  /** The time of its clock at which it passes. */
  readonly atMs: number;
  readonly #clock: DeadlineClock;
  readonly #reserveMs: number;
  readonly #stalls: number;

  /** By default, both time and stalls count from now on. */
  constructor(
    clock: DeadlineClock,
    timeoutMs: number,
    stalls: number = clock.stalls(),
    fromMs: number = clock.nowMs(),
  ) {
    this.atMs = fromMs + timeoutMs;
    this.#clock = clock;
    this.#reserveMs = Math.min(RESERVE_SHARE * timeoutMs, RESERVE_MS_MAX);
    this.#stalls = stalls;
  }

  /** The time for a timer or a message: whole milliseconds, and at least one. */
  get leftMs(): number {
    return Math.max(1, Math.round(this.atMs - this.#clock.nowMs()));
  }

  get hasPassed(): boolean {
    return this.#clock.nowMs() >= this.atMs;
  }

  /** Whether so little time is left that a write which began now would probably end as unknown. */
  get isNear(): boolean {
    return this.#clock.nowMs() >= this.atMs - this.#reserveMs;
  }

  /** Whether the request may have waited through a stall, so that its client may have given it up. */
  get hasStalled(): boolean {
    return this.#clock.stalls() > this.#stalls;
  }
}

/** The moment at which input was read from a socket. Its requests get their deadlines from it. */
export class Arrival {
  readonly #clock: DeadlineClock;
  readonly #atMs: number;
  /** The stalls that were certainly over before the input was sent. */
  readonly #stalls: number;

  constructor(clock: DeadlineClock) {
    this.#clock = clock;
    this.#stalls = clock.stalls() - Number(clock.isCatchingUp());
    this.#atMs = clock.nowMs();
  }

  get hasStalled(): boolean {
    return this.#clock.stalls() > this.#stalls;
  }

  isBetweenSameStallsAs(other: Arrival): boolean {
    return this.#stalls === other.#stalls;
  }

  /** Stalls always count from the arrival. The time of a Redis command counts from `now`. */
  deadline(timeoutMs: number, from: 'arrival' | 'now'): Deadline {
    const fromMs = from === 'arrival' ? this.#atMs : undefined;
    return new Deadline(this.#clock, timeoutMs, this.#stalls, fromMs);
  }
}
