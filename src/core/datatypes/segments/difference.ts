/** Finds where two versions of a segmented map differ, without reading the segments that they share. */
import { ENTRY_STEPS } from '../../base/slices.ts';
import type { Slices } from '../../base/slices.ts';
import { Entries } from './entries.ts';
import type { Segment } from './segment.ts';
import type { SegmentedMap } from './segmented-map.ts';

/** The segments of `map` that `other` lacks. */
const unshared = <T>(map: SegmentedMap<T>, other: SegmentedMap<T>): readonly Segment[] => {
  const known = new Set(other.ranges.map(({ segment }) => segment.id ?? segment));
  return map.ranges.map(({ segment }) => segment).filter((it) => !known.has(it.id ?? it));
};

/** How many segments `eachChange` would read. */
export const distanceBetween = <T>(a: SegmentedMap<T>, b: SegmentedMap<T>): number =>
  unshared(a, b).length + unshared(b, a).length;

export function* eachChange<T>(
  before: SegmentedMap<T>,
  after: SegmentedMap<T>,
  visit: (name: string, before: T | undefined, after: T | undefined) => void,
): Slices<void> {
  const { kind } = before;
  const [lefts, rights] = [
    unshared(before, after).toReversed(),
    unshared(after, before).toReversed(),
  ];
  let [a, b] = [Entries.of([]), Entries.of([])];
  for (let i = 0, j = 0; ;) {
    if (i === a.length && lefts.length > 0) {
      [a, i] = [lefts.pop()!.entries, 0];
      yield ENTRY_STEPS * (1 + a.length);
    } else if (j === b.length && rights.length > 0) {
      [b, j] = [rights.pop()!.entries, 0];
      yield ENTRY_STEPS * (1 + b.length);
    } else if (i === a.length && j === b.length) return;
    else if (i < a.length && j < b.length && a.isSameAt(i, b, j)) [i, j] = [i + 1, j + 1];
    else {
      const order = a.compareAt(i, b, j);
      visit(
        order <= 0 ? a.keyAt(i, kind.prefixBytes) : b.keyAt(j, kind.prefixBytes),
        order <= 0 ? kind.decode(a.bodyAt(i++)) : undefined,
        order >= 0 ? kind.decode(b.bodyAt(j++)) : undefined,
      );
    }
  }
}
