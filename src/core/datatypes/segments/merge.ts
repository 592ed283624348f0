/** Merges two large collections range by range, and reads no segment until it must (RULES L2). */
import type { Dotted } from '../state.ts';
import { Entries } from './entries.ts';
import { changedRange } from './segment.ts';
import type { Range } from './segment.ts';
import { SegmentedMap } from './segmented-map.ts';
import type { EntryKind } from './segmented-map.ts';

/** Merges what two states hold under one name. It may return either of them if that is the result. */
export type MergeEntry<T> = (left: T | undefined, right: T | undefined) => T | undefined;

export type Side = {
  readonly ranges: readonly Range[];
  readonly hasSeen: (dot: Dotted) => boolean;
};

/** Sort keys from `from` on, whose entries are those of `range`, merged with `rival` if there is one. */
type Piece = { readonly from: string; readonly range: Bounded; readonly rival?: Bounded };

/** `to` is undefined for the last range. */
type Bounded = Range & { readonly to: string | undefined };

export const mergeSegmented = <T>(
  kind: EntryKind<T>,
  a: Side,
  b: Side,
  mergeEntry: MergeEntry<T>,
): SegmentedMap<T> => {
  const ranges = piecesOf(a, b).map(({ from, range, rival }, at, pieces): Range => {
    const to = pieces[at + 1]?.from;
    const { segment } = range;
    if (range.from === from && range.to === to) {
      if (rival === undefined) return range;
      const isSame = segment.id !== undefined && segment.id === rival.segment.id;
      if (isSame) return { from, dot: undefined, segment };
    }
    return changedRange(from, () => {
      const own = within(range, from, to);
      return rival ? mergeEntries(kind, own, within(rival, from, to), mergeEntry) : own;
    });
  });
  return new SegmentedMap(kind, ranges);
};

/** Cuts at the bounds of both sides, except within a range that stands as it is. */
const piecesOf = (a: Side, b: Side): readonly Piece[] => {
  const [lefts, rights] = [bounded(a), bounded(b)];
  const pieces: Piece[] = [];
  for (let i = 0, j = 0; i < lefts.length;) {
    const left = lefts[i]!;
    const right = rights[j]!;
    const from = left.from < right.from ? right.from : left.from;
    const newer = isKnownTo(a, right) ? left : isKnownTo(b, left) ? right : undefined;
    const last = pieces.at(-1);
    if (newer === undefined) pieces.push({ from, range: left, rival: right });
    else if (last?.range !== newer || last.rival !== undefined) pieces.push({ from, range: newer });
    if (endsBy(left, right)) i++;
    if (endsBy(right, left)) j++;
  }
  return pieces;
};

const bounded = ({ ranges }: Side): readonly Bounded[] =>
  ranges.map(({ from, dot, segment }, at) => ({ from, dot, segment, to: ranges[at + 1]?.from }));

const isKnownTo = (side: Side, { dot }: Range): boolean => dot !== undefined && side.hasSeen(dot);

const endsBy = (range: Bounded, other: Bounded): boolean =>
  other.to === undefined || (range.to !== undefined && range.to <= other.to);

const within = ({ segment: { entries } }: Range, from: string, to: string | undefined): Entries => {
  const [first, end] = [entries.seek(from), to === undefined ? entries.length : entries.seek(to)];
  return end - first === entries.length ? entries : Entries.of([entries.slice(first, end)]);
};

const mergeEntries = <T>(
  kind: EntryKind<T>,
  a: Entries,
  b: Entries,
  mergeEntry: MergeEntry<T>,
): Entries => {
  const parts: Uint8Array[] = [];
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    const sameFrom = i;
    for (; i < a.length && j < b.length && a.isSameAt(i, b, j); j++) i++;
    if (i > sameFrom) {
      parts.push(a.slice(sameFrom, i));
      continue;
    }
    const order = a.compareAt(i, b, j);
    const left = order <= 0 ? kind.decode(a.bodyAt(i++)) : undefined;
    const right = order >= 0 ? kind.decode(b.bodyAt(j++)) : undefined;
    const merged = mergeEntry(left, right);
    if (merged === undefined) continue;
    if (merged === left) parts.push(a.slice(i - 1, i));
    else if (merged === right) parts.push(b.slice(j - 1, j));
    else {
      const name = order <= 0 ? a.keyAt(i - 1, kind.prefixBytes) : b.keyAt(j - 1, kind.prefixBytes);
      parts.push(kind.encode(name, merged));
    }
  }
  return Entries.of(parts);
};
