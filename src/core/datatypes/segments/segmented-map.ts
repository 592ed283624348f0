/**
 * The entries of a collection (RULES L1): a sorted map whose entries lie in
 * segments. Only a draft changes one, and only its own copy. Any method may throw MissingSegment.
 */
import type { ByteReader } from '../../base/byte-reader.ts';
import type { Dotted } from '../state.ts';
import { Entries, firstIndex } from './entries.ts';
import type { Totals } from './entries.ts';
import { balanced, changedRange, joinedEntries } from './segment.ts';
import type { Range } from './segment.ts';

/** How the entries of one kind of collection are ordered and encoded. */
export type EntryKind<T> = {
  /** A sort key is a prefix of this length, and then the name. */
  readonly prefixBytes: number;
  sortKeyOf(name: string): string;
  encode(name: string, entry: T): Uint8Array;
  decode(body: ByteReader): T;
};

/** Deleted fields that remember their removed runs. Beyond it, earlier ones are forgotten. */
export const REMOVED_FIELDS_MAX = 1000;

/** A larger range is split when one write changes it again, since each change copies all of it. */
const REWRITTEN_BYTES_MAX = 64 * 1024;

export class SegmentedMap<T> {
  readonly kind: EntryKind<T>;
  #ranges: readonly Range[];
  /** Changes by name that are not in the ranges yet. Undefined stands for a delete. */
  readonly #changes = new Map<string, T | undefined>();

  constructor(kind: EntryKind<T>, ranges: readonly Range[]) {
    this.kind = kind;
    this.#ranges = ranges;
  }

  static of<T>(kind: EntryKind<T>, entries: Iterable<readonly [string, T]>): SegmentedMap<T> {
    const map = new SegmentedMap(kind, [changedRange('', Entries.of([]))]);
    for (const [name, entry] of entries) map.set(name, entry);
    return map;
  }

  get ranges(): readonly Range[] {
    if (this.#changes.size > 0) this.#applyChanges();
    return this.#ranges;
  }

  /** Whether any entry is live. The directory alone mostly tells that. */
  get hasLive(): boolean {
    let count = 0;
    for (const { segment } of this.#ranges) {
      count += segment.countAtLeast;
      if (count > this.#changes.size) return true;
    }
    return this.ranges.some(({ segment }) => segment.totals.count > 0);
  }

  total(name: keyof Totals): number {
    return totalOf(this.ranges, name);
  }

  copy(): SegmentedMap<T> {
    return new SegmentedMap(this.kind, this.ranges);
  }

  get(name: string): T | undefined {
    if (this.#changes.has(name)) return this.#changes.get(name);
    const sortKey = this.kind.sortKeyOf(name);
    const { entries } = this.#ranges[this.#indexOf(sortKey)]!.segment;
    const at = entries.seek(sortKey);
    return entries.hasAt(at, sortKey) ? this.kind.decode(entries.bodyAt(at)) : undefined;
  }

  set(name: string, entry: T): void {
    this.#changes.set(name, entry);
  }

  delete(name: string): void {
    this.#changes.set(name, undefined);
  }

  /** The names of the live entries, in order, from a sort key on. */
  *keys(from = ''): Generator<string> {
    for (const { segment } of this.ranges.slice(this.#indexOf(from))) {
      const { entries } = segment;
      for (let at = entries.seek(from); at < entries.length; at++) {
        if (!entries.isRemovedAt(at)) yield entries.keyAt(at, this.kind.prefixBytes);
      }
    }
  }

  /** Removed entries are included. */
  *entries(which: 'all' | 'counting' = 'all'): Generator<[string, T]> {
    const { kind } = this;
    for (const { segment } of this.ranges) {
      if (which === 'counting' && segment.totals.counting === 0) continue;
      const { entries } = segment;
      for (let at = 0; at < entries.length; at++) {
        if (which === 'counting' && !entries.isCountingAt(at)) continue;
        yield [entries.keyAt(at, kind.prefixBytes), kind.decode(entries.bodyAt(at))];
      }
    }
  }

  /** How many entries sort before `name`. Only for a kind that has no removed entries. */
  rankOf(name: string): number {
    const { ranges } = this;
    const sortKey = this.kind.sortKeyOf(name);
    const index = this.#indexOf(sortKey);
    return totalOf(ranges.slice(0, index), 'count') + ranges[index]!.segment.entries.seek(sortKey);
  }

  /** The live entries from rank `from` up to `to`. */
  slice(from: number, to: number): [string, T][] {
    const { kind } = this;
    const found: [string, T][] = [];
    let rank = 0;
    for (const { segment } of this.ranges) {
      if (Math.max(rank, from) >= to) break;
      const { count, removed } = segment.totals;
      if (rank + count <= from) {
        rank += count;
        continue;
      }
      const { entries } = segment;
      let at = removed === 0 ? Math.max(0, from - rank) : 0;
      for (rank += at; at < entries.length && rank < to; at++) {
        if (entries.isRemovedAt(at) || rank++ < from) continue;
        found.push([entries.keyAt(at, kind.prefixBytes), kind.decode(entries.bodyAt(at))]);
      }
    }
    return found;
  }

  /** All entries, as one segment would hold them. */
  joined(): Entries {
    return joinedEntries(this.ranges.map(({ segment }) => segment));
  }

  /** L5: in segments, or as one range without a dot, which its state embeds. */
  settled(dotOf: () => Dotted, inlineBytesMax: number): SegmentedMap<T> {
    const lengthMax = this.ranges.length > 1 ? inlineBytesMax / 2 : inlineBytesMax;
    if (this.total('length') > lengthMax) return this.sealed(dotOf(), inlineBytesMax);
    return new SegmentedMap(this.kind, [changedRange('', this.joined())]);
  }

  /** The map as the write `dot` stores it. Segments may have `lengthMin` bytes at any size. */
  sealed(dot: Dotted, lengthMin: number): SegmentedMap<T> {
    // A write costs one segment and the directory, which is least if both grow with the square root.
    const lengthMax = Math.max(lengthMin, Math.sqrt(this.total('length') * lengthMin) / 8);
    const ranges = balanced(this.ranges, lengthMax).map((range) =>
      range.dot === undefined ? { from: range.from, dot, segment: range.segment } : range,
    );
    return new SegmentedMap(this.kind, ranges);
  }

  #indexOf(sortKey: string): number {
    return firstIndex(this.#ranges.length, (index) => this.#ranges[index]!.from > sortKey) - 1;
  }

  #applyChanges(): void {
    const byRange = new Map<number, string[]>();
    for (const name of this.#changes.keys()) {
      const sortKey = this.kind.sortKeyOf(name);
      const index = this.#indexOf(sortKey);
      if (byRange.has(index)) byRange.get(index)!.push(sortKey);
      else byRange.set(index, [sortKey]);
    }
    const ranges = [...this.#ranges];
    let excess = totalOf(ranges, 'removed') - REMOVED_FIELDS_MAX;
    for (const [index, sortKeys] of [...byRange].toSorted(([a], [b]) => b - a)) {
      const { from, segment, isRewritten } = ranges[index]!;
      const forgotten = Math.min(excess, segment.totals.removed);
      const entries = forgotten > 0 ? withoutRemoved(segment.entries, forgotten) : segment.entries;
      excess -= Math.max(0, forgotten);
      const range = changedRange(from, this.#changed(entries, sortKeys.toSorted()));
      if (isRewritten === true) ranges.splice(index, 1, ...balanced([range], REWRITTEN_BYTES_MAX));
      else ranges[index] = { isRewritten: true, ...range };
    }
    this.#ranges = ranges;
    this.#changes.clear();
  }

  #changed(entries: Entries, sortKeys: readonly string[]): Entries {
    const parts: Uint8Array[] = [];
    let next = 0;
    for (const sortKey of sortKeys) {
      const at = entries.seek(sortKey);
      const name = sortKey.slice(this.kind.prefixBytes);
      const entry = this.#changes.get(name);
      if (at > next) parts.push(entries.slice(next, at));
      if (entry !== undefined) parts.push(this.kind.encode(name, entry));
      next = entries.hasAt(at, sortKey) ? at + 1 : at;
    }
    return Entries.of([...parts, entries.slice(next)]);
  }
}

const totalOf = (ranges: readonly Range[], name: keyof Totals): number =>
  ranges.reduce((sum, { segment }) => sum + segment.totals[name], 0);

/** Leaves out the first `count` removed entries. */
const withoutRemoved = (entries: Entries, count: number): Entries => {
  const parts: Uint8Array[] = [];
  let next = 0;
  for (let at = 0; at < entries.length && parts.length < count; at++) {
    if (!entries.isRemovedAt(at)) continue;
    parts.push(entries.slice(next, at));
    next = at + 1;
  }
  return Entries.of([...parts, entries.slice(next)]);
};
