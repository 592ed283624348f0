/**
 * The budget of one turn of the event loop (RULES A19). All work whose size a client chooses counts
 * against it, and what does not fit goes on in later turns. Small requests and pings pass in between.
 */
import { AWAIT_BUDGET } from '../../core/base/slices.ts';
import type { Slices } from '../../core/base/slices.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Config } from '../config/config.ts';

/** A task that has waited gets at least this share of a turn, however many others wait. */
const SHARE_MIN = 1 / 16;
/** Anybody may do this share of a turn's work even when it is spent, so small requests never wait. */
const FREE_SHARE = 1 / 64;
/** Work beyond so many turns may hold much memory, so only one such goes on at a time. */
export const LONG_TURNS = 4;

export class Turns {
  /** All steps so far, the turns that had any, and how often work has had to wait. */
  readonly counts = { steps: 0, turns: 0, waits: 0 };
  readonly #clock: Pick<Clock, 'endOfTurn'>;
  readonly #config: Pick<Config, 'turnStepsMax'>;
  /** In the order in which they go on. */
  readonly #waiting = new Set<() => void>();
  /** How each long work goes on. The first one is under way. */
  readonly #long: (() => void)[] = [];
  #spent = 0;
  /** While a task runs that has waited: where its share of the turn ends. */
  #shareEndsAt = Infinity;
  #isEndDue = false;
  #isResting = false;
  #isStopped = false;

  constructor(clock: Pick<Clock, 'endOfTurn'>, config: Pick<Config, 'turnStepsMax'>) {
    this.#clock = clock;
    this.#config = config;
  }

  /** Whether work that can wait has to. */
  get isSpent(): boolean {
    return this.#spent >= Math.min(this.#config.turnStepsMax, this.#shareEndsAt);
  }

  get waiting(): number {
    return this.#waiting.size + Math.max(0, this.#long.length - 1);
  }

  spend(steps: number): void {
    this.#spent += steps;
    this.counts.steps += steps;
    this.#awaitEnd();
  }

  /** For one connection or computation: a function that spends steps, and says whether it may go on. */
  meter(): (steps: number) => boolean {
    let turn = -1;
    let own = 0;
    return (steps) => {
      own = turn === this.counts.turns ? own + steps : steps;
      turn = this.counts.turns;
      this.spend(steps);
      return (
        !this.isSpent || (steps !== AWAIT_BUDGET && own <= FREE_SHARE * this.#config.turnStepsMax)
      );
    };
  }

  /** Calls `task` once, in a later turn that is not spent, after those that wait. It must not throw. */
  later(task: () => void): void {
    this.counts.waits += 1;
    this.#waiting.add(task);
    this.#awaitEnd();
  }

  /**
   * Runs `slices`, at once as far as the budget allows. `ended` also follows `failed`, without a
   * result. Neither may throw.
   */
  run<T>(slices: Slices<T>, failed: (error: unknown) => void, ended?: (result?: T) => void): void {
    let steps = 0;
    let isLong = false;
    const meter = this.meter();
    const advance = (): void => {
      let result: T | undefined;
      try {
        let next = slices.next();
        for (; next.done !== true; next = slices.next()) {
          const mayGoOn = meter(next.value);
          steps += next.value;
          if (!isLong && steps > LONG_TURNS * this.#config.turnStepsMax) {
            isLong = true;
            if (this.#long.push(advance) > 1) return;
          }
          if (!mayGoOn) return this.later(advance);
        }
        result = next.value;
      } catch (error) {
        failed(error);
      }
      if (isLong) this.#endLong();
      ended?.(result);
    };
    advance();
  }

  /** Like `run`, for a caller that needs the result. */
  promised<T>(slices: Slices<T>): Promise<T> {
    return new Promise((resolve, reject) => this.run(slices, reject, (result) => resolve(result!)));
  }

  /** What waits is never run. */
  stop(): void {
    this.#isStopped = true;
  }

  #endLong(): void {
    this.#long.shift();
    if (this.#long.length > 0) this.later(this.#long[0]!);
  }

  #awaitEnd(): void {
    if (this.#isEndDue || this.#isStopped) return;
    this.#isEndDue = true;
    this.#clock.endOfTurn(this.#nextTurn, 'after work');
  }

  readonly #nextTurn = (): void => {
    const { turnStepsMax } = this.#config;
    const share = turnStepsMax * Math.max(SHARE_MIN, 1 / this.#waiting.size);
    this.counts.turns += 1;
    this.#isEndDue = false;
    // Work that overran its turn, as a script may, is followed by a turn for small requests alone.
    this.#isResting = !this.#isResting && this.#spent > LONG_TURNS * turnStepsMax;
    if (this.#isResting) return this.#awaitEnd();
    this.#spent = 0;
    let left = this.#waiting.size;
    for (const task of this.#waiting) {
      if (this.#isStopped || this.#spent >= turnStepsMax || left-- === 0) break;
      this.#waiting.delete(task);
      this.#shareEndsAt = this.#spent + share;
      task();
    }
    this.#shareEndsAt = Infinity;
    if (this.#waiting.size > 0) this.#awaitEnd();
  };
}
