/** Does work at once until a turn of the event loop has had its share, and the rest in later turns. */
import type { Clock } from '../../ports/clock.ts';

/** Returns how much work it was. It must not throw: nobody might catch it. */
type Piece = () => number;

export class TurnBudget {
  readonly #clock: Pick<Clock, 'endOfTurn'>;
  readonly #workMax: number;
  readonly #waiting: Piece[] = [];
  /** The work of this turn; undefined if there was none. */
  #spent: number | undefined;

  constructor(clock: Pick<Clock, 'endOfTurn'>, workMax: number) {
    this.#clock = clock;
    this.#workMax = workMax;
  }

  /** Pieces not done yet. */
  get size(): number {
    return this.#waiting.length;
  }

  add(piece: Piece): void {
    this.#waiting.push(piece);
    this.#work();
  }

  #work(): void {
    while (this.#waiting.length > 0 && (this.#spent ?? 0) < this.#workMax) {
      if (this.#spent === undefined) this.#clock.endOfTurn(() => this.#nextTurn());
      this.#spent ??= 0;
      const work = this.#waiting.shift()!();
      this.#spent += work;
    }
  }

  #nextTurn(): void {
    this.#spent = undefined;
    this.#work();
  }
}
