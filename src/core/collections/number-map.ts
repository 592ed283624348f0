/**
 * A map for numeric keys that come and go. V8's own Map links each table it has outgrown to the
 * next; where entries churn, one such table in the old generation keeps everything that later
 * tables held alive until a full collection. Here nothing refers to deleted entries.
 *
 * Open addressing with linear probing; entries behind a deleted one move up.
 */
const CAPACITY_MIN = 16;

export class NumberMap<T extends object> {
  #keys = new Float64Array(CAPACITY_MIN);
  #values: (T | undefined)[] = vacant(CAPACITY_MIN);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: number): T | undefined {
    return this.#values[this.#slotOf(key)];
  }

  has(key: number): boolean {
    return this.get(key) !== undefined;
  }

  set(key: number, value: T): void {
    // At least half stays vacant, so that runs are short.
    if (this.#size * 2 >= this.#values.length) this.#resize(this.#values.length * 2);
    const slot = this.#slotOf(key);
    if (this.#values[slot] === undefined) this.#size += 1;
    this.#keys[slot] = key;
    this.#values[slot] = value;
  }

  /** Whether `key` was in the map. */
  delete(key: number): boolean {
    const values = this.#values;
    const keys = this.#keys;
    const mask = values.length - 1;
    let hole = this.#slotOf(key);
    if (values[hole] === undefined) return false;
    for (let at = (hole + 1) & mask; values[at] !== undefined; at = (at + 1) & mask) {
      const home = homeOf(keys[at]!, mask);
      // Probing starts at the home slot: an entry stays only if the hole is not on its way.
      if (((at - home) & mask) < ((at - hole) & mask)) continue;
      keys[hole] = keys[at]!;
      values[hole] = values[at];
      hole = at;
    }
    values[hole] = undefined;
    this.#size -= 1;
    return true;
  }

  clear(): void {
    this.#size = 0;
    this.#keys = new Float64Array(CAPACITY_MIN);
    this.#values = vacant(CAPACITY_MIN);
  }

  /** In no particular order. */
  values(): readonly T[] {
    return this.#values.filter((value) => value !== undefined);
  }

  /** The slot that holds `key`, or would. */
  #slotOf(key: number): number {
    const mask = this.#values.length - 1;
    let slot = homeOf(key, mask);
    while (this.#values[slot] !== undefined && this.#keys[slot] !== key) slot = (slot + 1) & mask;
    return slot;
  }

  #resize(capacity: number): void {
    const keys = this.#keys;
    const values = this.#values;
    this.#keys = new Float64Array(capacity);
    this.#values = vacant(capacity);
    values.forEach((value, at) => {
      if (value === undefined) return;
      const slot = this.#slotOf(keys[at]!);
      this.#keys[slot] = keys[at]!;
      this.#values[slot] = value;
    });
  }
}

/** Scatters keys: consecutive ones would form one run, which each delete walks to its end. */
const homeOf = (key: number, mask: number): number =>
  Math.imul(key, 0x9e3779b9) >>> Math.clz32(mask);

const vacant = <T>(length: number): (T | undefined)[] =>
  new Array<T | undefined>(length).fill(undefined);
