/**
 * The hashes of the records in some leaves of a Merkle tree, buffered ones included, which two
 * replicas compare when their trees differ (paper § 4.7). Neighbouring leaves are read together.
 */
import type { Key, PartitionId } from '../../core/base/ids.ts';
import { leafOf } from '../../core/merkle/merkle.ts';
import type { Digest } from '../../ports/digest.ts';
import type { Storage } from '../../ports/storage.ts';
import type { Memtable } from './memtable.ts';
import type { RingView } from '../ring/ring-view.ts';
import {
  POSITION_AT,
  eachEntry,
  hashOfRow,
  keyOfRecordKey,
  leafRange,
  positionOfRecordKey,
  within,
  workOf,
} from './stored.ts';
import type { Place } from './stored.ts';
import { isRowPosition } from '../../core/ring/position.ts';
import { compareBytes } from '../../core/quorum/key-page.ts';

/** Where the records of this node lie, buffered or stored. */
export type RowParts = {
  readonly storage: Storage;
  readonly digest: Digest;
  readonly ring: RingView;
  readonly memtable: Memtable;
};

type RowHashes = {
  readonly hashes: ReadonlyMap<Key, bigint>;
  /** Keys of damaged rows. */
  readonly damaged: readonly Key[];
};

export type LeafRows = RowHashes & {
  /** How many of the leaves were read, from the first on. */
  readonly looked: number;
  /** Whether the leaf after those has to be read in spans. */
  readonly isNextLarge: boolean;
};

/** A part of one leaf. `after` and `until` are names of rows in storage; `until` is included. */
export type Span = Pick<Place, 'partition' | 'leaf'> & {
  readonly after?: Uint8Array | undefined;
  readonly until?: Uint8Array | undefined;
};

/** `last`: the name of the last row that was read; undefined if the span has ended. */
export type SpanRows = RowHashes & { readonly last: Uint8Array | undefined };

/** Rows read at a time: values may be large. */
const PAGE = 128;
const SPAN_PAGE = 256;

/** A leaf whose groups take more work than this many small rows is never read in one step. */
const LEAF_WORK_MAX = 1024;

/**
 * Whether a leaf is large, if so much `work` on it has led to the row `name`. Only groups make it
 * so: a release without them expects every leaf in one piece.
 */
export const isLargeLeaf = (work: number, name: Uint8Array): boolean =>
  work >= LEAF_WORK_MAX && isRowPosition(name, POSITION_AT);

/**
 * Reads ascending `leaves`. It stops at the end of a leaf after the work of `rowsMax` small rows,
 * and before a large leaf.
 */
export const rowsOfLeaves = (
  parts: RowParts,
  partition: PartitionId,
  leaves: readonly number[],
  rowsMax = Infinity,
): LeafRows => {
  const found: Found = { entries: [], work: 0, isNextLarge: false };
  let looked = 0;
  while (looked < leaves.length && found.work < rowsMax && !found.isNextLarge) {
    const run = runLength(leaves, looked);
    looked += readRun(parts, partition, leaves[looked]!, run, rowsMax, found);
  }
  const wanted = new Set(leaves.slice(0, looked));
  const rows = withBuffered(parts, partition, found.entries, ({ leaf }) => wanted.has(leaf));
  return { ...rows, looked, isNextLarge: found.isNextLarge };
};

/** Reads a span of a leaf until it has done the work of `rowsMax` small rows. */
export const rowsOfSpan = (parts: RowParts, span: Span, rowsMax: number): SpanRows => {
  const { partition, leaf, after, until } = span;
  const whole = leafRange(partition, leaf, parts.ring.inForce.partitions);
  const bounds = within(whole, after, until);
  const entries: Hashed[] = [];
  let work = 0;
  let last: Uint8Array | undefined;
  for (const { key: name, value } of eachEntry(parts.storage, 'records', bounds, SPAN_PAGE)) {
    entries.push([keyOfRecordKey(name), hashOfRow(parts.digest, value, name)]);
    work += workOf(value);
    if (work < rowsMax) continue;
    last = name;
    break;
  }
  const read = within(whole, after, last ?? until);
  const isRead = ({ name }: Place): boolean =>
    compareBytes(name, read.from!) >= 0 && (!read.to || compareBytes(name, read.to) < 0);
  return { ...withBuffered(parts, partition, entries, isRead), last };
};

type Hashed = readonly [Key, bigint | 'corrupt'];
type Found = { readonly entries: Hashed[]; work: number; isNextLarge: boolean };

/** Stored rows, with the buffered changes that `isWanted` accepts in their place. */
const withBuffered = (
  { memtable }: RowParts,
  partition: PartitionId,
  stored: readonly Hashed[],
  isWanted: (place: Place) => boolean,
): RowHashes => {
  const hashes = new Map<Key, bigint>();
  const damaged: Key[] = [];
  for (const [key, hash] of stored) {
    if (hash !== 'corrupt') hashes.set(key, hash);
    else if (memtable.record(key) === undefined) damaged.push(key);
  }
  for (const [key, { place, row }] of memtable.recordsIn(partition)) {
    if (!isWanted(place)) continue;
    if (row === 'removed') hashes.delete(key);
    else hashes.set(key, row.hash);
  }
  return { hashes, damaged };
};

/** Reads `count` leaves from `first` on; returns how many it came through. */
const readRun = (
  { storage, digest, ring }: RowParts,
  partition: PartitionId,
  first: number,
  count: number,
  rowsMax: number,
  found: Found,
): number => {
  const { partitions } = ring.inForce;
  const range = leafRange(partition, first, partitions, count);
  /** The leaf that is being read, and what had been found before it. */
  let begun = { leaf: first, work: found.work, entries: found.entries.length };
  for (const { key: name, value } of eachEntry(storage, 'records', range, PAGE)) {
    const leaf = leafOf(positionOfRecordKey(name), partitions);
    if (leaf > begun.leaf) {
      if (found.work >= rowsMax) return Math.min(count, leaf - first);
      begun = { leaf, work: found.work, entries: found.entries.length };
    }
    if (isLargeLeaf(found.work - begun.work, name)) {
      found.entries.length = begun.entries;
      found.isNextLarge = begun.leaf - first < count;
      return Math.min(count, begun.leaf - first);
    }
    found.work += workOf(value);
    found.entries.push([keyOfRecordKey(name), hashOfRow(digest, value, name)]);
  }
  return count;
};

/** How many leaves from index `at` on are neighbours. */
const runLength = (leaves: readonly number[], at: number): number => {
  let length = 1;
  while (leaves[at + length] === leaves[at]! + length) length += 1;
  return length;
};
