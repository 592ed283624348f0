/**
 * Drops the bytes of expired values from the records on this node (RULES A15). Dots and put ids
 * stay, and with them each record's hash, so no other node has to agree or even be up.
 *
 * The sweep knows the earliest expiry in each partition that it has read once, and reads a partition
 * again only when that time has passed.
 */
import type { PartitionId } from '../../core/base/ids.ts';
import { expired } from '../../core/record/record.ts';
import type { RecordStore } from './record-store.ts';
import { keyOfRingKey } from './stored.ts';

type SweptStore = Pick<RecordStore, 'partitionsHeld' | 'recordsFrom' | 'dropExpired' | 'refusalOf'>;

/** The partitions that a sweep has yet to finish, and how far it is in the first of them. */
type Cursor = { readonly partitions: PartitionId[]; after: Uint8Array | undefined };

/** Rows read in one step. */
const STEP_ROWS = 256;

export class ExpirySweep {
  readonly #store: SweptStore;
  /** No value that still has its bytes expires before this. A partition not read yet is absent. */
  readonly #earliestMs = new Map<PartitionId, number>();
  #cursor: Cursor | undefined;

  constructor(store: SweptStore) {
    this.#store = store;
  }

  /** Must be told of each stored value that has an expiry. */
  expires(partition: PartitionId, atMs: number): void {
    const earliestMs = this.#earliestMs.get(partition);
    if (earliestMs !== undefined && atMs < earliestMs) this.#earliestMs.set(partition, atMs);
  }

  /**
   * Sweeps some more rows, by a time that has passed for certain. It rests when the sweep is
   * complete, or when the disk has no room even for deletes; the next step goes on from there.
   */
  step(passedMs: number): 'more' | 'rest' {
    if (this.#store.refusalOf('delete') !== undefined) return 'rest';
    const cursor = (this.#cursor ??= { partitions: this.#due(passedMs), after: undefined });
    const [partition] = cursor.partitions;
    if (partition !== undefined) {
      cursor.after = this.#sweepPage(partition, cursor.after, passedMs);
      if (cursor.after === undefined) cursor.partitions.shift();
    }
    if (cursor.partitions.length > 0) return 'more';
    this.#cursor = undefined;
    return 'rest';
  }

  #due(passedMs: number): PartitionId[] {
    const held = [...this.#store.partitionsHeld()];
    return held.filter((partition) => (this.#earliestMs.get(partition) ?? 0) <= passedMs);
  }

  /** Returns where the next page begins, if there is one. */
  #sweepPage(
    partition: PartitionId,
    after: Uint8Array | undefined,
    passedMs: number,
  ): Uint8Array | undefined {
    const { entries, next } = this.#store.recordsFrom(partition, after, STEP_ROWS);
    if (after === undefined) this.#earliestMs.set(partition, Infinity);
    for (const { ringKey, record } of entries) {
      // A damaged row is left to the scrub.
      if (record === 'corrupt') continue;
      let isDue = false;
      for (const sibling of record.siblings) {
        if (typeof sibling.value === 'string' || sibling.expiresAt === undefined) continue;
        if (sibling.isTyped === true) continue;
        if (expired(sibling, passedMs)) isDue = true;
        else this.expires(partition, sibling.expiresAt);
      }
      if (isDue) this.#store.dropExpired(keyOfRingKey(ringKey), passedMs);
    }
    return next;
  }
}
