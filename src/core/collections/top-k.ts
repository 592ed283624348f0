/**
 * The most requested keys, in bounded memory (Space-Saving, Metwally et al. 2005), counted over the
 * current period and the one before it.
 */
type Counted<T> = {
  item: T;
  count: number;
  /** The part of `count` that may belong to items whose place this one took. */
  error: number;
};

export class TopK<T> {
  readonly #itemsMax: number;
  #now: Counted<T>[] = [];
  #places = new Map<T, Counted<T>>();
  #before: readonly Counted<T>[] = [];
  /** No count is below `#least`, and those before `#next` are above it: counts only grow. */
  #least = 1;
  #next = 0;

  constructor(itemsMax: number) {
    this.#itemsMax = itemsMax;
  }

  touch(item: T): void {
    const known = this.#places.get(item);
    if (known !== undefined) known.count += 1;
    else if (this.#now.length < this.#itemsMax) {
      const counted = { item, count: 1, error: 0 };
      this.#now.push(counted);
      this.#places.set(item, counted);
    } else this.#replaceLeast(item);
  }

  /** Begins a new period. */
  turn(): void {
    this.#before = this.#now;
    this.#now = [];
    this.#places = new Map();
    this.#least = 1;
    this.#next = 0;
  }

  /** The `many` items touched most in the last two periods, with counts that are certain. */
  top(many: number): readonly { readonly item: T; readonly count: number }[] {
    const sums = new Map<T, number>();
    for (const { item, count, error } of [...this.#before, ...this.#now]) {
      if (count > error) sums.set(item, (sums.get(item) ?? 0) + count - error);
    }
    return [...sums]
      .sort((a, b) => b[1] - a[1])
      .slice(0, many)
      .map(([item, count]) => ({ item, count }));
  }

  #replaceLeast(item: T): void {
    while (this.#now[this.#next]!.count > this.#least) {
      this.#next = (this.#next + 1) % this.#itemsMax;
      if (this.#next === 0) this.#least += 1;
    }
    const least = this.#now[this.#next]!;
    this.#places.delete(least.item);
    least.item = item;
    least.count += 1;
    // Among so many others a single touch says nothing: the item counts from its second.
    least.error = least.count;
    this.#places.set(item, least);
  }
}
