/**
 * Clients that count together and fill common carts with `update`, mostly several at a time. What
 * merged values must hold in the end is known exactly, but for updates whose outcome is unknown.
 */
import { CoterieError, addWinsMap, counter } from '../../src/client/index.ts';
import type { Client, MapFace } from '../../src/client/index.ts';
import { judgeCart, judgeSum } from './oracle.ts';
import type { CartItem, Counted } from './oracle.ts';

const KEYS = 3;
const AT_ONCE = 4;
/** What a client keeps in the carts before it takes its oldest items out again. */
const KEPT = 40;

export class Tallies {
  readonly counts = { applied: 0, refused: 0, unknown: 0 };
  /** How often each error code was heard. */
  readonly errors = new Map<string, number>();
  readonly #sums = new Map<string, Counted>();
  readonly #items: CartItem[] = [];
  readonly #random: () => number;
  readonly #n: number;

  /** `n`: copies of each key. */
  constructor(random: () => number, n = 3) {
    this.#random = random;
    this.#n = n;
  }

  async run(client: Client, name: string, signal: AbortSignal): Promise<void> {
    const kept: CartItem[] = [];
    for (let i = 0; !signal.aborted; i++) {
      const key = Math.floor(this.#random() * KEYS);
      const counting = Array.from({ length: AT_ONCE }, () => this.#count(client, `sum${key}`));
      const item: CartItem = { name: `${name}.${i}`, key: `cart${key}`, put: 'unknown' };
      this.#items.push(item);
      await Promise.all([...counting, this.#fill(client, item, kept)]);
    }
  }

  get keys(): readonly string[] {
    return [...this.#sums.keys(), ...new Set(this.#items.map(({ key }) => key))];
  }

  /** What is broken, in sentences. */
  async judge(client: Client): Promise<readonly string[]> {
    const broken: string[] = [];
    const all = { r: this.#n, strict: true, timeoutMs: 30_000 };
    for (const [key, counted] of this.#sums) {
      const { value } = (await client.get(key, all)).as(counter());
      broken.push(...judgeSum(key, counted, value));
    }
    for (const key of new Set(this.#items.map((item) => item.key))) {
      const cart = (await client.get(key, all)).as(addWinsMap<number>());
      const items = this.#items.filter((item) => item.key === key);
      broken.push(...judgeCart(key, items, cart.keys()));
    }
    return broken;
  }

  async #count(client: Client, key: string): Promise<void> {
    const sum = this.#sums.get(key) ?? { applied: 0, unknown: 0 };
    this.#sums.set(key, sum);
    const options = { merge: counter(), timeoutMs: 3000 };
    const outcome = await this.#outcomeOf(client.update(key, (seen) => seen.add(1), options));
    if (outcome !== 'refused') sum[outcome] += 1;
  }

  /** Puts an item in, and takes the oldest one out if this reader sees it. */
  async #fill(client: Client, item: CartItem, kept: CartItem[]): Promise<void> {
    const { name, key } = item;
    const oldest = kept.findIndex((other) => other.key === key);
    const [old] = kept.length < KEPT || oldest < 0 ? [] : kept.splice(oldest, 1);
    let wasSeen = false;
    const change = (cart: MapFace<number>): void => {
      wasSeen = old !== undefined && cart.delete(old.name);
      cart.set(name, 1);
    };
    const options = { merge: addWinsMap<number>(), timeoutMs: 3000 };
    item.put = await this.#outcomeOf(client.update(key, change, options));
    if (wasSeen) old!.taken = item.put;
    kept.push(item);
  }

  async #outcomeOf(update: Promise<unknown>): Promise<CartItem['put']> {
    const outcome = await update.then(
      () => 'applied' as const,
      (error: unknown) => {
        if (!(error instanceof CoterieError)) throw error;
        this.errors.set(error.code, (this.errors.get(error.code) ?? 0) + 1);
        return error.outcome;
      },
    );
    this.counts[outcome] += 1;
    return outcome;
  }
}
