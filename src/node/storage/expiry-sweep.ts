/**
 * Drops the bytes of expired values from the records on this node (RULES A15). Dots and put ids
 * stay, and with them each record's hash, so no other node has to agree or even be up. Typed
 * keys keep their bytes here, and are passed to the caller (A18).
 *
 * The sweep knows the earliest expiry in each partition that it has read once, and reads a partition
 * again only when that time has passed.
 */
import type { Key, PartitionId } from '../../core/base/ids.ts';
import { isDeleted } from '../../core/datatypes/typed-writes.ts';
import { isDead } from '../../core/record/reap.ts';
import { valueBytesIn } from '../../core/record/record-bytes.ts';
import type { RecordOfKey } from '../../core/record/record.ts';
import type { RecordStore } from './record-store.ts';
import { keyOfRingKey } from './stored.ts';

type SweptStore = Pick<
  RecordStore,
  'partitionsHeld' | 'recordsFrom' | 'dropExpired' | 'refusalOf' | 'forest'
>;

export type SweepStep = {
  /** A time that has passed for certain. */
  readonly passedMs: number;
  /** Whether a sweep that begins now also reads each changed partition, to count the dead keys. */
  readonly countsDead: boolean;
  /** Called for each record with a typed sibling that has expired. */
  readonly foundTyped: (key: Key, partition: PartitionId, record: RecordOfKey) => void;
};

/** What the last reading of a partition has found. */
type Reading = {
  /** The time and the Merkle root at its beginning. */
  readonly passedMs: number;
  readonly root: bigint;
  /** Earlier readings have told watchers of the expiries up to this time. */
  readonly toldMs: number;
  /** No value that the sweep has yet to handle expires before this. */
  earliestMs: number;
  deadKeys: number;
};

/** The partitions that a sweep has yet to finish, and how far it is in the first of them. */
type Cursor = {
  readonly partitions: PartitionId[];
  readonly countsDead: boolean;
  after: Uint8Array | undefined;
};

/** A step reads small partitions together, until it has the weight of this many rows. */
const STEP_ROWS = 256;
/** Beginning a page weighs as much as this many rows, and so many bytes as much as one. */
const PAGE_WEIGHT = 8;
const BYTES_PER_WEIGHT = 8192;

export class ExpirySweep {
  readonly #store: SweptStore;
  readonly #expired: (key: Key) => void;
  readonly #readings = new Map<PartitionId, Reading>();
  #cursor: Cursor | undefined;
  #deadKeys: number | undefined;
  #dropped = 0;

  /** `expired` is called for each key with a value that has expired since the last sweep. */
  constructor(store: SweptStore, expired: (key: Key) => void) {
    this.#store = store;
    this.#expired = expired;
  }

  /** The records with only deletes and expired values, if the last sweep counted them. */
  get deadKeys(): number | undefined {
    return this.#deadKeys;
  }

  /** The records that have lost bytes since the start. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Must be told of each stored value that has an expiry. */
  expires(partition: PartitionId, atMs: number): void {
    const reading = this.#readings.get(partition);
    if (reading !== undefined && atMs < reading.earliestMs) reading.earliestMs = atMs;
  }

  /**
   * Sweeps some more rows. It rests when the sweep is complete, or when the disk has no room even
   * for deletes; the next step goes on from there.
   */
  step(step: SweepStep): 'more' | 'rest' {
    if (this.#store.refusalOf('delete') !== undefined) return 'rest';
    const cursor = (this.#cursor ??= this.#newCursor(step));
    for (let weight = 0; weight < STEP_ROWS && cursor.partitions.length > 0;) {
      weight += this.#sweepPage(cursor, step);
    }
    if (cursor.partitions.length > 0) return 'more';
    this.#cursor = undefined;
    this.#deadKeys = cursor.countsDead ? this.#sumOfDead() : undefined;
    return 'rest';
  }

  #newCursor({ passedMs, countsDead }: SweepStep): Cursor {
    const partitions = [...this.#store.partitionsHeld()].filter((partition) => {
      const reading = this.#readings.get(partition);
      if ((reading?.earliestMs ?? 0) <= passedMs) return true;
      return countsDead && reading?.root !== this.#store.forest.tree(partition).root;
    });
    return { partitions, countsDead, after: undefined };
  }

  #sumOfDead(): number {
    const held = [...this.#store.partitionsHeld()];
    return held.reduce((sum, partition) => sum + (this.#readings.get(partition)?.deadKeys ?? 0), 0);
  }

  /** Moves the cursor over one page, and returns the weight of that page. */
  #sweepPage(cursor: Cursor, { passedMs, foundTyped }: SweepStep): number {
    const [partition, after] = [cursor.partitions[0]!, cursor.after];
    const { entries, next } = this.#store.recordsFrom(partition, after, STEP_ROWS);
    if (after === undefined) {
      const { root } = this.#store.forest.tree(partition);
      const toldMs = this.#readings.get(partition)?.passedMs ?? -Infinity;
      this.#readings.set(partition, { passedMs, root, toldMs, earliestMs: Infinity, deadKeys: 0 });
    }
    const reading = this.#readings.get(partition)!;
    let weight = PAGE_WEIGHT + entries.length;
    for (const { ringKey, record } of entries) {
      // A damaged row is left to the scrub.
      if (record === 'corrupt') continue;
      weight += valueBytesIn(record) / BYTES_PER_WEIGHT;
      if (isDead(record, passedMs)) reading.deadKeys += 1;
      let hasPlain = false;
      let typedMs = -Infinity;
      for (const sibling of record.siblings) {
        const { value, expiresAt, isTyped } = sibling;
        if (typeof value === 'string' || expiresAt === undefined || isDeleted(sibling)) continue;
        if (expiresAt > passedMs) this.expires(partition, expiresAt);
        else if (isTyped === true) typedMs = Math.max(typedMs, expiresAt);
        else hasPlain = true;
      }
      if (!hasPlain && typedMs === -Infinity) continue;
      const key = keyOfRingKey(ringKey);
      if (hasPlain) {
        this.#store.dropExpired(key, passedMs);
        this.#dropped += 1;
      }
      if (hasPlain || typedMs > reading.toldMs) this.#expired(key);
      if (typedMs > -Infinity) foundTyped(key, partition, record);
    }
    cursor.after = next;
    if (next === undefined) cursor.partitions.shift();
    return weight;
  }
}
