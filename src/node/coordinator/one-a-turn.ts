/** Does long pieces of work one per turn of the event loop, so that others are answered in between. */
import type { Clock } from '../../ports/clock.ts';

export class OneATurn {
  readonly #clock: Pick<Clock, 'endOfTurn'>;
  readonly #waiting: (() => void)[] = [];

  constructor(clock: Pick<Clock, 'endOfTurn'>) {
    this.#clock = clock;
  }

  /** Pieces not done yet. */
  get size(): number {
    return this.#waiting.length;
  }

  /** `piece` must not throw: nobody would catch it. */
  add(piece: () => void): void {
    this.#waiting.push(piece);
    if (this.#waiting.length === 1) this.#clock.endOfTurn(() => this.#work());
  }

  #work(): void {
    this.#waiting[0]!();
    this.#waiting.shift();
    if (this.#waiting.length > 0) this.#clock.endOfTurn(() => this.#work());
  }
}
