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
  eachEntry,
  hashOfRow,
  keyOfRecordKey,
  leafRange,
  positionOfRecordKey,
  workOf,
} from './stored.ts';

/** Where the records of this node lie, buffered or stored. */
export type RowParts = {
  readonly storage: Storage;
  readonly digest: Digest;
  readonly ring: RingView;
  readonly memtable: Memtable;
};

export type LeafRows = {
  readonly hashes: ReadonlyMap<Key, bigint>;
  /** Keys of damaged rows. */
  readonly damaged: readonly Key[];
  /** How many of the leaves were read, from the first on. */
  readonly looked: number;
};

/** Rows read at a time: values may be large. */
const PAGE = 128;

/** Reads ascending `leaves`; stops at the end of a leaf after the work of `rowsMax` small rows. */
export const rowsOfLeaves = (
  parts: RowParts,
  partition: PartitionId,
  leaves: readonly number[],
  rowsMax = Infinity,
): LeafRows => {
  const { memtable } = parts;
  const found: Found = { hashes: new Map(), damaged: [], work: 0 };
  const { hashes, damaged } = found;
  let looked = 0;
  while (looked < leaves.length && found.work < rowsMax) {
    const run = runLength(leaves, looked);
    looked += readRun(parts, partition, leaves[looked]!, run, rowsMax, found);
  }
  const wanted = new Set(leaves.slice(0, looked));
  for (const [key, { place, row }] of memtable.records()) {
    if (place.partition !== partition || !wanted.has(place.leaf)) continue;
    if (row === 'removed') hashes.delete(key);
    else hashes.set(key, row.hash);
  }
  const lost = damaged.filter((key) => memtable.record(key) === undefined);
  return { hashes, damaged: lost, looked };
};

type Found = { readonly hashes: Map<Key, bigint>; readonly damaged: Key[]; work: number };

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
  let last = first;
  for (const { key: name, value } of eachEntry(storage, 'records', range, PAGE)) {
    const leaf = leafOf(positionOfRecordKey(name), partitions);
    if (leaf > last && found.work >= rowsMax) return Math.min(count, leaf - first);
    last = Math.max(last, leaf);
    found.work += workOf(value);
    const hash = hashOfRow(digest, value, name);
    if (hash === 'corrupt') found.damaged.push(keyOfRecordKey(name));
    else found.hashes.set(keyOfRecordKey(name), hash);
  }
  return count;
};

/** How many leaves from index `at` on are neighbours. */
const runLength = (leaves: readonly number[], at: number): number => {
  let length = 1;
  while (leaves[at + length] === leaves[at]! + length) length += 1;
  return length;
};
