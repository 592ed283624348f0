/**
 * Tries a user's merger in the swarm. Every value is a basket kept by the merger; every put adds a
 * new item or takes one out. The store keeps its own promises, so the merger lost a missing item.
 *
 *   v1 [item1] ◀── v2 [item1 item2]
 *        ◀──────── v3 [item1 item3]        siblings of v2
 *   v4 (saw v2, v3) adds item4             must have item1, item2, item3, item4
 */
import type { Random } from '../../ports/random.ts';
import { EPOCH_MS } from '../runtime/clock.ts';
import type { History } from '../world/history.ts';
import { InvariantBroken, demand } from '../runtime/invariants.ts';
import { withoutAnyTime } from '../runtime/sandbox.ts';

/** The time and the unique tags that a change may use, as in a client. */
export type BasketStamp = { readonly nowMs: number; readonly tag: () => string };

/** How one merger keeps items; siblings are in the order in which they came. */
export type Basket = {
  /** The value that replaces `siblings`, with `item` added or removed. */
  readonly change: (
    siblings: readonly Uint8Array[],
    change: { readonly type: 'add' | 'remove'; readonly item: string },
    stamp: BasketStamp,
  ) => Uint8Array;
  /** Whether a reader of `siblings` sees `item`. */
  readonly has: (siblings: readonly Uint8Array[], item: string) => boolean;
  /** Whether items can be taken out. */
  readonly takesOut: boolean;
};

type Item = {
  readonly name: string;
  readonly key: string;
  /** The write that put it in. */
  readonly by: string;
  /** Writes that took it out, having seen it. */
  readonly out: string[];
};

export type Change = {
  readonly key: string;
  /** The name of the write that makes the change. */
  readonly write: string;
  readonly siblings: readonly Uint8Array[];
  readonly wish: 'add' | 'remove';
};

export class Baskets {
  /** Merges of two or more siblings. */
  merges = 0;
  /** Items put in. */
  items = 0;
  readonly #basket: Basket;
  readonly #random: Random;
  readonly #items = new Map<string, Item[]>();

  constructor(basket: Basket, random: Random) {
    this.#basket = basket;
    this.#random = random;
  }

  /** The new value, and the change in words. Throws InvariantBroken. */
  changed({ key, write, siblings, wish }: Change, nowMs: number): [Uint8Array, string] {
    const { takesOut } = this.#basket;
    const ofKey = this.#items.get(key) ?? [];
    this.#items.set(key, ofKey);
    const takeable = wish === 'remove' && takesOut ? ofKey : [];
    const seen = takeable.filter((item) => this.#has(key, siblings, item));
    const out = seen[this.#random.integer(seen.length)];
    const item = out?.name ?? `item${write.slice(1)}`;
    const type = out === undefined ? 'add' : 'remove';
    const tag = (): string => `${this.#random.integer(2 ** 32)}-${write}`;
    const stamp = { nowMs: EPOCH_MS + Math.floor(nowMs), tag };
    const value = this.#try(key, () => this.#basket.change(siblings, { type, item }, stamp));
    if (siblings.length > 1) this.merges += 1;
    if (out === undefined) {
      this.items += 1;
      ofKey.push({ name: item, key, by: write, out: [] });
    } else out.out.push(write);
    // An item that was ever taken out may rightly go; every other one must stay.
    const lost = ofKey.find(
      (each) =>
        each.out.length === 0 &&
        siblings.some((sibling) => this.#has(key, [sibling], each)) &&
        !this.#has(key, [value], each),
    );
    demand(
      lost === undefined,
      'no item lost',
      key,
      () =>
        `${lost!.name}, put in by ${lost!.by}, is missing from ${write}, ` +
        `which merged ${siblings.length} siblings with it`,
    );
    return [value, out === undefined ? `with ${item}` : `without ${item}`];
  }

  /** Checks what a read of all owners returns at the end. Throws InvariantBroken. */
  checkFinal(key: string, siblings: readonly Uint8Array[], history: History): void {
    const isSure = (write: string): boolean => {
      const fate = history.get(write)!;
      return fate.outcome === 'applied' && !history.isForgiven(fate);
    };
    for (const item of this.#items.get(key) ?? []) {
      const isThere = this.#has(key, siblings, item);
      const mayBeOut = item.out.some((write) => history.get(write)!.outcome !== 'refused');
      demand(
        isThere || mayBeOut || !isSure(item.by),
        'no item lost',
        key,
        () => `${item.name}, put in by ${item.by} and never taken out, is gone at the end`,
      );
      const out = item.out.find(isSure);
      demand(
        !isThere || out === undefined,
        'no item returns',
        key,
        () => `${item.name}, taken out by ${out}, is back at the end`,
      );
    }
  }

  #has(key: string, siblings: readonly Uint8Array[], { name }: Item): boolean {
    return this.#try(key, () => siblings.length > 0 && this.#basket.has(siblings, name));
  }

  #try<T>(key: string, task: () => T): T {
    try {
      return withoutAnyTime(task);
    } catch (error) {
      throw new InvariantBroken('mergers answer', key, `the merger threw ${String(error)}`);
    }
  }
}
