/**
 * The hints this node keeps for owners that missed a write (paper § 4.6): references to keys in a
 * separate table, bounded by count. A full store refuses new hints and never drops an old one
 * (RULES A10).
 */
import type { Key, NodeId } from '../../../core/base/ids.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { Storage } from '../../../ports/storage.ts';
import type { Memtable } from '../rows/memtable.ts';
import { decodeHint, eachEntry, hintKey, hintRange } from '../rows/stored.ts';
import type { Hint } from '../rows/stored.ts';

const FIRST = new Uint8Array([0]);

export type HintGauge = {
  readonly target: NodeId;
  readonly count: number;
  /** No hint for this target is older, ms. */
  readonly oldestMs: number;
};

export class HintStore {
  readonly #storage: Storage;
  readonly #digest: Digest;
  readonly #memtable: Memtable;
  readonly #hintsMax: number;
  /** The nodes that lack something: how many records, and since when at the earliest. */
  readonly #targets = new Map<NodeId, { count: number; sinceMs: number }>();
  #total = 0;
  #stamp = 0;

  constructor(storage: Storage, digest: Digest, memtable: Memtable, hintsMax: number) {
    this.#storage = storage;
    this.#digest = digest;
    this.#memtable = memtable;
    this.#hintsMax = hintsMax;
    this.recount();
  }

  /** Checks up to `limit` stored hints after `after`; `next`: where to go on, absent at the end. */
  look(
    after: Uint8Array | undefined,
    limit: number,
  ): {
    readonly rows: number;
    readonly damaged: readonly Uint8Array[];
    readonly next?: Uint8Array;
  } {
    const from = after === undefined ? FIRST : new Uint8Array([...after, 0]);
    const page = this.#storage.range('hints', { from, limit });
    const damaged = page.flatMap(({ key, value }) =>
      decodeHint(this.#digest, key, value) === 'corrupt' ? [key] : [],
    );
    const last = page.length < limit ? undefined : page.at(-1)!.key;
    return { rows: page.length, damaged, ...(last === undefined ? {} : { next: last }) };
  }

  /** Removes damaged hints. */
  drop(names: readonly Uint8Array[]): void {
    const ops = names.map((key) => ({ type: 'remove', table: 'hints', key }) as const);
    // If this fails, so does every later commit, and the node stops.
    this.#storage.commit(ops, () => undefined);
  }

  /** Counts all hints anew: nobody knows for which targets the damaged ones were counted. */
  recount(): void {
    this.#targets.clear();
    this.#total = 0;
    for (const { key, value } of eachEntry(this.#storage, 'hints', { from: FIRST })) {
      const hint = decodeHint(this.#digest, key, value);
      if (hint === 'corrupt') continue;
      this.#stamp = Math.max(this.#stamp, hint.stamp);
      if (this.#memtable.hint(hint.target, hint.key) === undefined) this.#count(hint);
    }
    for (const { hint, state } of this.#memtable.hints()) if (state === 'kept') this.#count(hint);
  }

  get total(): number {
    return this.#total;
  }

  /** How many records `target` lacks. */
  countOf(target: NodeId): number {
    return this.#targets.get(target)?.count ?? 0;
  }

  /** The nodes that lack something. */
  targets(): readonly NodeId[] {
    return [...this.#targets.keys()];
  }

  /** `nowMs`: by the clock that `keep` was told, which need not be this machine's. */
  gauges(nowMs: number): readonly HintGauge[] {
    return [...this.#targets].map(([target, { count, sinceMs }]) => ({
      target,
      count,
      oldestMs: Math.max(0, nowMs - sinceMs),
    }));
  }

  /** The owners that lack `key`. */
  targetsOf(key: Key): readonly NodeId[] {
    return this.targets().filter((target) => this.find(target, key) !== undefined);
  }

  /** Whether `key` could be kept for all of `targets` at once. */
  hasRoomFor(targets: readonly NodeId[], key: Key): boolean {
    if (this.#total + targets.length <= this.#hintsMax) return true;
    const added = targets.filter((target) => this.find(target, key) === undefined);
    return this.#total + added.length <= this.#hintsMax;
  }

  /** Makes or renews the hint that `target` lacks `key`; ask `hasRoomFor` first. */
  keep(target: NodeId, key: Key, nowMs: number): void {
    const earlier = this.find(target, key);
    const hint = { target, key, stamp: ++this.#stamp, sinceMs: earlier?.sinceMs ?? nowMs };
    if (earlier === undefined) this.#count(hint);
    this.#memtable.putHint(hint, 'kept');
  }

  find(target: NodeId, key: Key): Hint | undefined {
    const change = this.#memtable.hint(target, key);
    if (change !== undefined) return change.state === 'kept' ? change.hint : undefined;
    const name = hintKey(target, key);
    const value = this.#storage.get('hints', name);
    const hint = value === undefined ? undefined : decodeHint(this.#digest, name, value);
    return hint === 'corrupt' ? undefined : hint;
  }

  /** Up to `limit` hints for `target`, buffered ones included. */
  next(target: NodeId, limit: number): readonly Hint[] {
    const buffered = this.#memtable.hints().filter(({ hint }) => hint.target === target);
    const hints = buffered.filter(({ state }) => state === 'kept').map(({ hint }) => hint);
    const overlaid = new Set(buffered.map(({ hint }) => hint.key));
    // Enough even if every buffered hint is among them.
    const page = { ...hintRange(target), limit: limit + overlaid.size };
    for (const { key, value } of this.#storage.range('hints', page)) {
      const hint = decodeHint(this.#digest, key, value);
      if (hint !== 'corrupt' && !overlaid.has(hint.key)) hints.push(hint);
    }
    return hints.slice(0, limit);
  }

  /** Forgets a delivered hint, unless it was renewed since it was read. */
  forget(hint: Hint): void {
    if (this.find(hint.target, hint.key)?.stamp !== hint.stamp) return;
    this.#memtable.putHint(hint, 'removed');
    this.#total -= 1;
    const held = this.#targets.get(hint.target);
    if (held !== undefined) held.count -= 1;
    if (held?.count === 0) this.#targets.delete(hint.target);
  }

  /** Forgets every hint for `key`: all owners have its record. */
  forgetAll(key: Key): void {
    for (const target of this.targets()) {
      const hint = this.find(target, key);
      if (hint !== undefined) this.forget(hint);
    }
  }

  #count({ target, sinceMs }: Hint): void {
    this.#total += 1;
    const held = this.#targets.get(target);
    if (held === undefined) this.#targets.set(target, { count: 1, sinceMs });
    else {
      held.count += 1;
      held.sinceMs = Math.min(held.sinceMs, sinceMs);
    }
  }
}
