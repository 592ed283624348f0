/**
 * A list (RULES T9, L5): a set of elements, sorted by positions that no two of them share. It never
 * changes. Any method may throw MissingSegment.
 */
import { ELEMENTS } from './entry-bytes.ts';
import { floatOfSortable, sortableOf } from './float-bits.ts';
import { SegmentedMap } from './segments/segmented-map.ts';
import type { Dotted, Element } from './state.ts';

export type End = 'head' | 'tail';

export type Positioned = readonly [position: string, element: Element];

const POSITIONS_PER_MS = 256;
/** Whatever a clock says, counting on from it stays exact. */
const CLOCK_POSITION_MAX = 2 ** 52;

export class List {
  readonly elements: SegmentedMap<Element>;

  constructor(elements: SegmentedMap<Element>) {
    this.elements = elements;
  }

  get size(): number {
    return this.elements.total('count');
  }

  /** From index `from` up to `to`, where both count from `end`. */
  slice(from: number, to: number, end: End = 'head'): Positioned[] {
    if (end === 'head') return this.elements.slice(from, to);
    const { size } = this;
    return this.elements.slice(size - to, size - from).toReversed();
  }

  pushed(end: End, values: readonly Uint8Array[], dot: Dotted, nowMs: number): List {
    const sign = end === 'head' ? -1 : 1;
    const [outermost] = this.slice(0, 1, end);
    const first = Math.max(
      Math.min(Math.floor(nowMs) * POSITIONS_PER_MS, CLOCK_POSITION_MAX),
      outermost === undefined ? 0 : sign * floatOfSortable(outermost[0]) + 1,
    );
    const writer = dot.writer.replace(/../g, (hex) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    );
    const elements = this.elements.copy();
    values.forEach((value, at) =>
      elements.set(sortableOf(sign * (first + at)) + writer, { value, ...dot }),
    );
    return new List(elements);
  }

  without(removed: readonly Positioned[]): List {
    const elements = this.elements.copy();
    for (const [position] of removed) elements.delete(position);
    return new List(elements);
  }

  /** As a write stores it; undefined if it is empty. */
  settled(dotOf: () => Dotted, inlineBytesMax: number): List | undefined {
    return this.size === 0 ? undefined : new List(this.elements.settled(dotOf, inlineBytesMax));
  }
}

export const EMPTY_LIST: List = new List(SegmentedMap.of(ELEMENTS, []));
