/** Finds where two versions of a segmented map differ, without reading the segments that they share. */
import { joinedEntries } from './segment.ts';
import type { Segment } from './segment.ts';
import type { SegmentedMap } from './segmented-map.ts';

export type Change<T> = readonly [name: string, before: T | undefined, after: T | undefined];

/** The segments of `map` that `other` lacks. */
const unshared = <T>(map: SegmentedMap<T>, other: SegmentedMap<T>): readonly Segment[] => {
  const known = new Set(other.ranges.map(({ segment }) => segment.id ?? segment));
  return map.ranges.map(({ segment }) => segment).filter((it) => !known.has(it.id ?? it));
};

/** How many segments `changesBetween` would read. */
export const distanceBetween = <T>(a: SegmentedMap<T>, b: SegmentedMap<T>): number =>
  unshared(a, b).length + unshared(b, a).length;

export function* changesBetween<T>(
  before: SegmentedMap<T>,
  after: SegmentedMap<T>,
): Generator<Change<T>> {
  const { kind } = before;
  const [a, b] = [joinedEntries(unshared(before, after)), joinedEntries(unshared(after, before))];
  for (let i = 0, j = 0; ;) {
    for (; i < a.length && j < b.length && a.isSameAt(i, b, j); j++) i++;
    if (i === a.length && j === b.length) return;
    const order = a.compareAt(i, b, j);
    yield [
      order <= 0 ? a.keyAt(i, kind.prefixBytes) : b.keyAt(j, kind.prefixBytes),
      order <= 0 ? kind.decode(a.bodyAt(i++)) : undefined,
      order >= 0 ? kind.decode(b.bodyAt(j++)) : undefined,
    ];
  }
}
