/**
 * Segments in memory: those that were read, fetched, made or replaced last (RULES L4). It evicts
 * only at the end of a turn, so what a caller has just put in is there, however large it is.
 */
import type { Key } from '../../core/base/ids.ts';
import type { SegmentId } from '../../core/record/segment-list.ts';

export class SegmentCache {
  readonly #bytesMax: number;
  readonly #endOfTurn: (task: () => void) => void;
  /** By id and key, the least recently used first. */
  readonly #segments = new Map<string, Uint8Array>();
  #bytes = 0;

  constructor(bytesMax: number, endOfTurn: (task: () => void) => void) {
    this.#bytesMax = bytesMax;
    this.#endOfTurn = endOfTurn;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(key: Key, id: SegmentId): Uint8Array | undefined {
    const name = id + key;
    const segment = this.#segments.get(name);
    if (segment === undefined) return undefined;
    this.#segments.delete(name);
    this.#segments.set(name, segment);
    return segment;
  }

  set(key: Key, id: SegmentId, segment: Uint8Array): void {
    if (this.get(key, id) !== undefined) return;
    // A view would keep all of its buffer alive.
    const isView = segment.length < segment.buffer.byteLength;
    this.#segments.set(id + key, isView ? new Uint8Array(segment) : segment);
    const hadRoom = this.#bytes <= this.#bytesMax;
    this.#bytes += segment.length;
    if (hadRoom && this.#bytes > this.#bytesMax) this.#endOfTurn(() => this.#evict());
  }

  #evict(): void {
    for (const [name, { length }] of this.#segments) {
      if (this.#bytes <= this.#bytesMax) return;
      this.#segments.delete(name);
      this.#bytes -= length;
    }
  }
}
