/** A map that keeps only the entries that were set last. */
import { Line } from '../../core/collections/line.ts';

type Entry<K, V> = {
  readonly key: K;
  value: V;
  before: Entry<K, V> | undefined;
  after: Entry<K, V> | undefined;
};

export class Newest<K, V> {
  readonly #entriesMax: number;
  readonly #entries = new Map<K, Entry<K, V>>();
  readonly #byAge = new Line<Entry<K, V>>();

  constructor(entriesMax: number) {
    this.#entriesMax = entriesMax;
  }

  get(key: K): V | undefined {
    return this.#entries.get(key)?.value;
  }

  /** Makes `key` the newest; the oldest goes if there are too many. */
  set(key: K, value: V): void {
    const entry = this.#entries.get(key) ?? { key, value, before: undefined, after: undefined };
    entry.value = value;
    if (!this.#byAge.delete(entry)) this.#entries.set(key, entry);
    this.#byAge.add(entry);
    if (this.#byAge.size > this.#entriesMax) this.delete(this.#byAge.first!.key);
  }

  delete(key: K): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#byAge.delete(entry);
    this.#entries.delete(key);
  }
}
