/** Detects that this process was suspended or blocked, by a heartbeat that is overdue. */
import type { Clock, Timer } from '../../ports/clock.ts';

const BEAT_MS = 250;
/** Browsers run the timers of a hidden tab once a second, which must not count as a pause. */
const PAUSE_MS = 2000;

export class PauseDetector {
  readonly #clock: Clock;
  readonly #paused: () => void;
  readonly #isNeeded: () => boolean;
  #timer: Timer | undefined;
  /** The last heartbeat, by both clocks: either may stop while the machine sleeps. */
  #beatMs = 0;
  #beatWallMs = 0;

  /** The heartbeat stops by itself unless `isNeeded`, so that the process can exit. */
  constructor(clock: Clock, paused: () => void, isNeeded: () => boolean) {
    this.#clock = clock;
    this.#paused = paused;
    this.#isNeeded = isNeeded;
  }

  start(): void {
    if (this.#timer !== undefined) return;
    this.#beatMs = this.#clock.monotonicMs();
    this.#beatWallMs = this.#clock.wallMs();
    this.#timer = this.#clock.setTimeout(() => {
      this.check();
      this.stop();
      if (this.#isNeeded()) this.start();
    }, BEAT_MS);
  }

  /** After a pause, stops and calls `paused`. The program may run before the overdue timer does. */
  check(): void {
    if (this.#timer === undefined) return;
    const clock = this.#clock;
    const sinceMs = Math.max(clock.monotonicMs() - this.#beatMs, clock.wallMs() - this.#beatWallMs);
    if (sinceMs < PAUSE_MS) return;
    this.stop();
    this.#paused();
  }

  stop(): void {
    if (this.#timer !== undefined) this.#clock.clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}
