/**
 * Remembers which numbered messages have arrived lately: at least the last `least` new ones, at
 * most twice as many. Two generations take turns, because V8 keeps rebuilding a set that loses its
 * oldest entry with every new one. Each sender has a set of its own, since joining name and number
 * into one text would cost more than all the rest.
 */
export class LastSeen<Sender> {
  readonly #least: number;
  #newer: Map<Sender, Set<number>> = new Map();
  #older: ReadonlyMap<Sender, Set<number>> = new Map();
  #size = 0;

  constructor(least: number) {
    this.#least = least;
  }

  /** Whether this number of `sender` came before; it is remembered from now on. */
  seen(sender: Sender, number: number): boolean {
    let numbers = this.#newer.get(sender);
    if (numbers?.has(number) === true || this.#older.get(sender)?.has(number) === true) return true;
    if (numbers === undefined) {
      numbers = new Set();
      this.#newer.set(sender, numbers);
    }
    numbers.add(number);
    this.#size += 1;
    if (this.#size >= this.#least) {
      this.#older = this.#newer;
      this.#newer = new Map();
      this.#size = 0;
    }
    return false;
  }

  /** From now on this number of `sender` counts as new again. */
  forget(sender: Sender, number: number): void {
    this.#newer.get(sender)?.delete(number);
    this.#older.get(sender)?.delete(number);
  }
}
