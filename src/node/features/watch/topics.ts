/** What is subscribed to: a key, or all rows of a group. */
import type { Key } from '../../../core/base/ids.ts';
import { groupOf, isRowKey, rowKey } from '../../../core/base/row-keys.ts';

/** The row with an empty sort key shares this topic; watchers skip rows that are not theirs. */
export const topicOfGroup = (group: Key): Key => rowKey(group, '');

/** Lists of listeners, by topic. */
export class Topics<Listener> {
  readonly #listeners = new Map<Key, Set<Listener>>();

  get size(): number {
    return this.#listeners.size;
  }

  /** Returns whether it is the first listener of `topic`. */
  add(topic: Key, listener: Listener): boolean {
    const listeners = this.#listeners.get(topic);
    if (listeners === undefined) this.#listeners.set(topic, new Set([listener]));
    else listeners.add(listener);
    return listeners === undefined;
  }

  /** Returns whether it was the last listener of `topic`. */
  delete(topic: Key, listener: Listener): boolean {
    const listeners = this.#listeners.get(topic);
    if (listeners?.delete(listener) !== true || listeners.size > 0) return false;
    return this.#listeners.delete(topic);
  }

  of(topic: Key): Iterable<Listener> {
    return this.#listeners.get(topic) ?? NOBODY;
  }

  /** Those that listen to `key` or to its group. This runs for every write. */
  concernedBy(key: Key): Iterable<Listener> {
    if (this.#listeners.size === 0) return NOBODY;
    const own = this.#listeners.get(key);
    const ofGroup = isRowKey(key) ? this.#listeners.get(topicOfGroup(groupOf(key))) : undefined;
    if (own === undefined || ofGroup === undefined) return own ?? ofGroup ?? NOBODY;
    return new Set([...own, ...ofGroup]);
  }
}

const NOBODY: readonly never[] = [];
