/**
 * Things in the order they came, of which any can leave at once. V8's Set would do, but it finds
 * its first entry only behind all that have left lately, thousands in a long line; and it keeps
 * those alive until a full collection (number-map.ts).
 */

/** What stands in a line, in one at most. Only the line sets these. */
type InLine<T> = { before: T | undefined; after: T | undefined };

export class Line<T extends InLine<T>> {
  #first: T | undefined;
  #last: T | undefined;
  #size = 0;

  get first(): T | undefined {
    return this.#first;
  }

  get last(): T | undefined {
    return this.#last;
  }

  get size(): number {
    return this.#size;
  }

  /** Puts `item` last. It must not stand in a line. */
  add(item: T): void {
    item.before = this.#last;
    if (this.#last === undefined) this.#first = item;
    else this.#last.after = item;
    this.#last = item;
    this.#size += 1;
  }

  /** Whether `item` stood in the line. It forgets its neighbours, which it would keep alive. */
  delete(item: T): boolean {
    const { before, after } = item;
    if (before !== undefined) before.after = after;
    else if (this.#first === item) this.#first = after;
    else return false;
    if (after === undefined) this.#last = before;
    else after.before = before;
    item.before = item.after = undefined;
    this.#size -= 1;
    return true;
  }

  /** Empties the line, and returns what stood in it. */
  takeAll(): readonly T[] {
    const all: T[] = [];
    for (let item = this.#first; item !== undefined; item = this.#first) {
      this.delete(item);
      all.push(item);
    }
    return all;
  }
}
