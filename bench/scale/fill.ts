/**
 * Writes many keys into data directories while no node runs on them: through clients, ten million
 * keys take hours. Every directory gets the rows and the branches of the Merkle trees that a node
 * would have written for one put of each key, and keeps the identity of its node.
 */
import { openLmdbStorage } from '../../src/adapters/lmdb-storage.ts';
import { lockDataDirectory } from '../../src/adapters/data-lock.ts';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { compareBytes } from '../../src/core/quorum/key-page.ts';
import { actorId, keyOfText, partitionId, startId } from '../../src/core/base/ids.ts';
import type { Key, PartitionId, PutId } from '../../src/core/base/ids.ts';
import { foldHistory } from '../../src/core/ring/history-fold.ts';
import { NO_HASH, leafOf } from '../../src/core/merkle/merkle.ts';
import { BLIND, EMPTY_RECORD, write } from '../../src/core/record/record.ts';
import type { RecordOfKey } from '../../src/core/record/record.ts';
import { partitionOf } from '../../src/core/ring/ring.ts';
import { positionOf } from '../../src/core/ring/position.ts';
import { loadBook } from '../../src/node/storage/meta/book-store.ts';
import { Forest } from '../../src/node/storage/indexes/forest.ts';
import { encodeStored, recordKey } from '../../src/node/storage/rows/stored.ts';
import { LOG_TABLE } from '../../src/ports/storage.ts';
import type { Storage, StorageOp } from '../../src/ports/storage.ts';
import { keyOf } from '../cluster/jobs.ts';

/** The life that wrote all keys, according to the records. */
const LIFE = startId('5ca1e5ca1e5ca1e5');

type Open = { readonly storage: Storage; readonly forest: Forest; readonly unlock: () => void };

/** The key of each index, its value and its lifetime. */
export type Contents = {
  readonly keyAt: (index: number) => Key;
  readonly valueAt?: (index: number) => Uint8Array;
  /** In place of the record of one put. */
  readonly recordAt?: (index: number) => RecordOfKey;
  readonly lifetimeMsOf?: (index: number) => number | undefined;
  /** The directories may hold records already, though none of these keys. */
  readonly isAdded?: boolean;
};

const PLAIN_KEYS: Contents = { keyAt: (index) => keyOfText(keyOf(index)) };

/**
 * Fills the directories of stopped nodes of one cluster. `owners` has the owners of each partition,
 * as indexes in `dirs`; without it, each node must own every partition. Throws Error if a directory
 * holds anything already.
 */
export const fill = async (
  dirs: readonly string[],
  keys: number,
  valueBytes: number,
  owners?: readonly (readonly number[])[],
  { keyAt, valueAt, recordAt, lifetimeMsOf, isAdded = false }: Contents = PLAIN_KEYS,
): Promise<void> => {
  const opened = dirs.map(open);
  try {
    const partitions = partitionsOf(opened, owners !== undefined, isAdded);
    const value = new Uint8Array(valueBytes).map((_, i) => (i * 31) & 0xff);
    const nowMs = Date.now();
    for (const [index, indexes] of indexesByPartition(keys, partitions, keyAt).entries()) {
      const partition = partitionId(index);
      const rows = rowsOf(
        partition,
        indexes,
        keyAt,
        (i) => recordAt?.(i) ?? recordOf(i, valueAt?.(i) ?? value, nowMs, lifetimeMsOf?.(i)),
      );
      const commits = (owners?.[index] ?? [...opened.keys()]).map((at) =>
        commit(opened[at]!, partition, partitions, rows),
      );
      await Promise.all(commits);
    }
  } finally {
    for (const { storage, unlock } of opened) {
      await new Promise<void>((done) => storage.close(done));
      unlock();
    }
  }
};

const open = (dir: string): Open => {
  const unlock = lockDataDirectory(dir);
  const storage = openLmdbStorage(dir);
  return { storage, forest: new Forest(storage), unlock };
};

const partitionsOf = (opened: readonly Open[], hasOwners: boolean, isAdded: boolean): number => {
  const counts = opened.map(({ storage }) => {
    const used = [LOG_TABLE, 'records'] as const;
    if (!isAdded && used.some((table) => storage.range(table, { limit: 1 }).length > 0)) {
      throw new Error('only a directory without records can be filled');
    }
    const membership = foldHistory(loadBook(storage).history);
    if (membership === undefined || (!hasOwners && membership.members.length > membership.n)) {
      throw new Error('only directories of nodes that own all keys can be filled');
    }
    return membership.partitions;
  });
  return counts[0]!;
};

/** The same indexes on every directory; ten million of them are 40 MB. */
const indexesByPartition = (
  keys: number,
  partitions: number,
  keyAt: Contents['keyAt'],
): readonly Uint32Array[] => {
  const of = new Uint16Array(keys);
  const counts = new Uint32Array(partitions);
  for (let i = 0; i < keys; i++) {
    const partition = partitionOf(positionOf(nodeDigest.md5, keyAt(i)), partitions);
    of[i] = partition;
    counts[partition]! += 1;
  }
  const lists = [...counts].map((count) => new Uint32Array(count));
  const ends = new Uint32Array(partitions);
  of.forEach((partition, i) => (lists[partition]![ends[partition]!++] = i));
  return lists;
};

type Row = {
  readonly name: Uint8Array;
  readonly position: Uint8Array;
  readonly row: Uint8Array;
  readonly hash: bigint;
};

/** In the order in which they lie on disk. */
const rowsOf = (
  partition: PartitionId,
  indexes: Uint32Array,
  keyAt: Contents['keyAt'],
  record: (index: number) => RecordOfKey,
): readonly Row[] =>
  Array.from(indexes, (index) => {
    const key = keyAt(index);
    const position = positionOf(nodeDigest.md5, key);
    const name = recordKey(partition, position, key);
    const { bytes: row, hash } = encodeStored(nodeDigest, key, { record: record(index) });
    return { name, position, row, hash };
  }).sort((a, b) => compareBytes(a.name, b.name));

const recordOf = (index: number, value: Uint8Array, nowMs: number, ttlMs?: number): RecordOfKey => {
  const putId = index.toString(16).padStart(16, '0') as PutId;
  const mint = { actor: actorId(LIFE, index), putId, value, writtenAt: nowMs, nowMs };
  const written = write(EMPTY_RECORD, BLIND, {
    ...mint,
    expiresAt: ttlMs && nowMs + ttlMs,
    mode: 'causal',
  });
  if (written.type !== 'minted') throw new Error('a first write is always minted');
  return written.record;
};

const commit = (
  { storage, forest }: Open,
  partition: PartitionId,
  partitions: number,
  rows: readonly Row[],
): Promise<void> => {
  const ops = rows.map(({ name, position, row, hash }): StorageOp => {
    forest.replace(partition, leafOf(position, partitions), NO_HASH, hash);
    return { type: 'put', table: 'records', key: name, value: row };
  });
  return new Promise((resolve, reject) =>
    storage.commit([...ops, ...forest.takeOps()], (result) =>
      result.type === 'durable' ? resolve() : reject(new Error(result.reason)),
    ),
  );
};
