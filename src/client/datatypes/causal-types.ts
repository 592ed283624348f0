/**
 * Mergeable values that tell "never seen" from "seen and removed" without keeping tombstones: the
 * add-wins map, the observed-remove set built on it, and the counter (Bieniusa et al. 2012, Shapiro
 * et al. 2011). Each value carries its own version vector.
 *
 *   {v: {a: 1}, e: {milk: [[a, 1, 2]]}}     milk: 2, the first write of writer a
 *   remove milk  ─▶  {v: {a: 1}, e: {}}     merged with the above: a:1 is seen but missing, so removed
 *   add milk     ─▶  {v: {a: 1, b: 1}, e: {milk: [[b, 1, 3]]}}   merged with either: b:1 is new, so kept
 *
 * A writer is one program, as long as each of its writes builds on its last (own-writers.ts). The
 * vector keeps an entry for every writer there ever was: per program, as many as it ever ran
 * updates at once.
 */
import { mapOf } from '../../wire/fields.ts';
import { json } from './codecs.ts';
import type { Codec } from './codecs.ts';
import { checkedNumber, degradable, ownJson } from './mergeable.ts';
import type { Mergeable, Stamp } from './mergeable.ts';
import type { Counts } from './own-writers.ts';

/** `n` counts the writer's writes, `at` is its wall clock in ms. */
type Dotted<V> = readonly [writer: string, n: number, at: number, value: V];

export type MapState<V> = {
  readonly seen: Counts;
  readonly entries: ReadonlyMap<string, readonly Dotted<V>[]>;
};

/**
 * A map in which a set beats a concurrent delete of the same name, and the newer of two concurrent
 * sets wins, by the writers' clocks. A name disappears only if somebody who has seen it deletes it.
 * Values are kept as JSON: a Date comes back as text, NaN as null.
 */
export const addWinsMap = <V>(): Mergeable<MapState<V>, MapFace<V>, void | boolean | MapFace<V>> =>
  degradable({
    empty: { seen: {}, entries: new Map() },
    merge: mergeMaps,
    codec: mapCodec<V>(),
    edit: (state, stamp) => {
      const face = new MapFace(state, stamp);
      return { face, finish: () => face.state() };
    },
  });

/** A set in which an add beats a concurrent remove of the same element. */
export const observedRemoveSet = (): Mergeable<MapState<1>, SetFace, void | boolean | SetFace> =>
  degradable({
    ...addWinsMap<1>(),
    edit: (state, stamp) => {
      const map = new MapFace<1>(state, stamp);
      return { face: new SetFace(map), finish: () => map.state() };
    },
  });

/** An add-wins map as programs read and edit it. */
export class MapFace<V> implements Iterable<readonly [string, V]> {
  readonly #stamp: Stamp;
  readonly #entries: Map<string, readonly Dotted<V>[]>;
  #seen: Counts;
  /** Objects read here, as JSON: they may be edited in place. */
  readonly #read = new Map<string, string>();

  constructor({ seen, entries }: MapState<V>, stamp: Stamp) {
    this.#seen = seen;
    this.#entries = new Map(entries);
    this.#stamp = stamp;
  }

  get size(): number {
    return this.#entries.size;
  }

  has(name: string): boolean {
    return this.#entries.has(name);
  }

  get(name: string): V | undefined {
    const dots = this.#entries.get(name);
    if (dots === undefined) return undefined;
    const value = newestOf(dots)[3];
    if (Object(value) === value && !this.#read.has(name)) {
      this.#read.set(name, JSON.stringify(value));
    }
    return value;
  }

  set(name: string, value: V): this {
    const { nowMs, writerAfter } = this.#stamp;
    const before = this.#entries.get(name);
    const at = before === undefined ? nowMs : Math.max(nowMs, newestOf(before)[2] + 1);
    const writer = writerAfter(this.#seen);
    const n = (this.#seen[writer] ?? 0) + 1;
    this.#seen = { ...this.#seen, [writer]: n };
    this.#entries.set(name, [[writer, n, at, value]]);
    this.#read.delete(name);
    return this;
  }

  /** Removes the writes of `name` seen here; concurrent ones survive. */
  delete(name: string): boolean {
    return this.#entries.delete(name);
  }

  *[Symbol.iterator](): IterableIterator<readonly [string, V]> {
    for (const name of this.keys()) yield [name, this.get(name)!];
  }

  keys(): readonly string[] {
    return [...this.#entries.keys()].sort();
  }

  toObject(): Record<string, V> {
    return Object.fromEntries(this);
  }

  /** So that `JSON.stringify` does not write `{}`. */
  toJSON(): Record<string, V> {
    return this.toObject();
  }

  state(): MapState<V> {
    for (const [name, before] of this.#read) {
      const value = this.get(name);
      if (value !== undefined && JSON.stringify(value) !== before) this.set(name, value);
    }
    return { seen: this.#seen, entries: this.#entries };
  }
}

/** An observed-remove set as programs read and edit it. */
export class SetFace implements Iterable<string> {
  readonly #map: MapFace<1>;

  constructor(map: MapFace<1>) {
    this.#map = map;
  }

  get size(): number {
    return this.#map.size;
  }

  has(element: string): boolean {
    return this.#map.has(element);
  }

  add(element: string): this {
    this.#map.set(element, 1);
    return this;
  }

  delete(element: string): boolean {
    return this.#map.delete(element);
  }

  *[Symbol.iterator](): IterableIterator<string> {
    yield* this.#map.keys();
  }

  toJSON(): readonly string[] {
    return this.#map.keys();
  }
}

/** For each writer: how often it wrote, the sum it added, and the sum it took away. */
export type CounterState = Readonly<Record<string, readonly [n: number, up: number, down: number]>>;

/** A number that many can count up and down at once without losing a count. */
export const counter = (): Mergeable<CounterState, CounterFace, void | CounterFace> =>
  degradable({
    empty: {},
    merge: (a, b) => {
      const merged = { ...a };
      // Each writer's history is linear: its later entry includes the earlier.
      for (const [writer, entry] of Object.entries(b)) {
        if (entry[0] > (merged[writer]?.[0] ?? 0)) merged[writer] = entry;
      }
      return merged;
    },
    codec: {
      encode: (state) => json<CounterState>().encode(sorted(state)),
      decode: (bytes) =>
        ownJson<CounterState>(
          bytes,
          'a counter',
          (found) =>
            mapOf(found) !== undefined &&
            Object.values(found).every((e) => Array.isArray(e) && e.length === 3),
        ),
    },
    edit: (state, stamp) => {
      const face = new CounterFace(
        Object.values(state).reduce((sum, [, up, down]) => sum + up - down, 0),
      );
      return {
        face,
        finish: () => {
          const counts = Object.fromEntries(Object.entries(state).map(([w, [n]]) => [w, n]));
          const writer = stamp.writerAfter(counts);
          const [n, up, down] = state[writer] ?? [0, 0, 0];
          return {
            ...state,
            [writer]: [n + 1, checkedNumber(up + face.up), checkedNumber(down + face.down)],
          };
        },
      };
    },
  });

/** A counter as programs read and edit it. */
export class CounterFace {
  readonly #before: number;
  up = 0;
  down = 0;

  constructor(before: number) {
    this.#before = before;
  }

  get value(): number {
    return this.#before + this.up - this.down;
  }

  toJSON(): number {
    return this.value;
  }

  /** `by` may be negative. */
  add(by: number): this {
    if (checkedNumber(by) > 0) this.up += by;
    else this.down -= by;
    return this;
  }
}

const mergeMaps = <V>(a: MapState<V>, b: MapState<V>): MapState<V> => {
  const entries = new Map<string, readonly Dotted<V>[]>();
  for (const name of new Set([...a.entries.keys(), ...b.entries.keys()])) {
    const [left, right] = [a.entries.get(name) ?? [], b.entries.get(name) ?? []];
    const kept = [
      ...left.filter((dot) => isIn(right, dot) || !covers(b.seen, dot)),
      // Those in both are kept already.
      ...right.filter((dot) => !covers(a.seen, dot)),
    ];
    if (kept.length > 0) entries.set(name, kept.sort(byDot));
  }
  const seen = { ...a.seen };
  for (const [writer, n] of Object.entries(b.seen)) seen[writer] = Math.max(n, seen[writer] ?? 0);
  return { seen, entries };
};

const isIn = <V>(dots: readonly Dotted<V>[], [writer, n]: Dotted<V>): boolean =>
  dots.some((other) => other[0] === writer && other[1] === n);

const covers = <V>(seen: Counts, [writer, n]: Dotted<V>): boolean => (seen[writer] ?? 0) >= n;

const byDot = <V>(a: Dotted<V>, b: Dotted<V>): number =>
  a[0] < b[0] ? -1 : a[0] > b[0] ? 1 : a[1] - b[1];

const newestOf = <V>(dots: readonly Dotted<V>[]): Dotted<V> =>
  dots.reduce((a, b) => (b[2] > a[2] || (b[2] === a[2] && byDot(a, b) < 0) ? b : a));

/** Equal states encode to equal bytes. */
const mapCodec = <V>(): Codec<MapState<V>> => ({
  encode: ({ seen, entries }) =>
    json().encode({ v: sorted(seen), e: [...entries].sort(([a], [b]) => (a < b ? -1 : 1)) }),
  decode: (bytes) => {
    const { v, e } = ownJson<{ readonly v: Counts; readonly e: [string, Dotted<V>[]][] }>(
      bytes,
      'an add-wins map',
      (found) => mapOf(found?.v) !== undefined && Array.isArray(found.e),
    );
    return { seen: v, entries: new Map(e) };
  },
});

const sorted = <T>(record: Readonly<Record<string, T>>): Readonly<Record<string, T>> =>
  Object.fromEntries(Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1)));
