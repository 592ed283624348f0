/**
 * Reads the records of a partition, buffered ones included: page by page in order, for scans,
 * backups and reaping; or some of them in any order, for transfers. A ring key is a position on
 * the ring and the key.
 */
import { hasBytesAt, kept } from '../../core/base/bytes.ts';
import { byteString, bytesOfString } from '../../core/base/ids.ts';
import type { Key, PartitionId } from '../../core/base/ids.ts';
import { GROUP_LENGTH_BYTES } from '../../core/base/row-keys.ts';
import { compareBytes } from '../../core/quorum/key-page.ts';
import type { RecordOfKey } from '../../core/record/record.ts';
import type { Storage, StorageEntry } from '../../ports/storage.ts';
import type { RowParts } from './leaf-rows.ts';
import {
  KEY_AT,
  POSITION_AT,
  decodeStored,
  eachEntry,
  hashOfRow,
  keyOfRecordKey,
  partitionRange,
} from './stored.ts';
import type { Bounds } from './stored.ts';
import { isRowPosition } from '../../core/ring/position.ts';

export type RecordPage = {
  readonly entries: readonly {
    readonly ringKey: Uint8Array;
    readonly record: RecordOfKey | 'corrupt';
  }[];
  /** Where to go on; absent at the end of the partition. */
  readonly next?: Uint8Array;
};

/** Bytes after which a page ends: values may be large. */
const PAGE_BYTES = 4 * 2 ** 20;
/** Offset of the group in the storage key of a row. */
const GROUP_AT = KEY_AT + GROUP_LENGTH_BYTES;

/**
 * Looks at up to `limit` records after a ring key, fewer if they are large, and gives those whose
 * key begins with `prefix`. The others are neither checked nor decoded.
 */
export const pageOf = (
  { storage, digest, memtable }: RowParts,
  partition: PartitionId,
  after: Uint8Array | undefined,
  limit: number,
  prefix?: Key,
): RecordPage => {
  const bounds = partitionRange(partition);
  const from = after === undefined ? bounds.from! : new Uint8Array([...bounds.from!, ...after, 0]);
  const { rows, isEnd } = rowsFrom(storage, { ...bounds, from }, limit);
  const found = new Map<string, { name: Uint8Array; record: RecordOfKey | 'corrupt' }>();
  const start = bytesOfString(prefix ?? '');
  const isWanted = (name: Uint8Array): boolean =>
    hasBytesAt(name, isRowPosition(name, POSITION_AT) ? GROUP_AT : KEY_AT, start, start.length);
  for (const { key: name, value } of rows) {
    if (!isWanted(name)) continue;
    const row = decodeStored(digest, value, name);
    found.set(byteString(name), { name, record: row === 'corrupt' ? row : row.record });
  }
  for (const { place, row } of memtable.records().values()) {
    if (place.partition !== partition || compareBytes(place.name, from) < 0) continue;
    if (row === 'removed') found.delete(byteString(place.name));
    else if (isWanted(place.name))
      found.set(byteString(place.name), { name: place.name, record: row.record });
  }
  const lastRow = isEnd ? undefined : rows.at(-1)!.key;
  const sorted = [...found.values()]
    .filter(({ name }) => lastRow === undefined || compareBytes(name, lastRow) <= 0)
    .sort((a, b) => compareBytes(a.name, b.name));
  const page = sorted.slice(0, limit);
  const last = sorted.length > limit ? page.at(-1)!.name : lastRow;
  const ringKeyOf = (name: Uint8Array): Uint8Array => kept(name, POSITION_AT);
  const entries = page.map(({ name, record }) => ({ ringKey: ringKeyOf(name), record }));
  return last === undefined ? { entries } : { entries, next: ringKeyOf(last) };
};

const rowsFrom = (storage: Storage, bounds: Bounds, limit: number) => {
  const rows: StorageEntry[] = [];
  let bytes = 0;
  for (const row of eachEntry(storage, 'records', bounds, limit)) {
    rows.push(row);
    bytes += row.value.length;
    if (rows.length === limit || bytes >= PAGE_BYTES) return { rows, isEnd: false };
  }
  return { rows, isEnd: true };
};

export type KeyHash = { readonly key: Key; readonly hash: bigint };
/** At most this many records; none after the one that reaches `bytes`. */
export type Most = { readonly records: number; readonly bytes: number };

/** Rows read at a time: values may be large. */
const PAGE = 32;

export type Sieve = {
  readonly wanted: (key: Key) => boolean;
  /** Called for each damaged row. */
  readonly damaged: (key: Key) => void;
};

/** Records of a partition that are `wanted`, in no order. */
export const someOf = (
  { storage, digest, memtable }: RowParts,
  partition: PartitionId,
  most: Most,
  { wanted, damaged }: Sieve,
): readonly KeyHash[] => {
  const found: KeyHash[] = [];
  let bytes = 0;
  const isEnough = (): boolean => found.length === most.records || bytes >= most.bytes;
  const buffered = memtable.records();
  for (const [key, { place, row }] of buffered) {
    if (place.partition !== partition || row === 'removed' || !wanted(key)) continue;
    found.push({ key, hash: row.hash });
    bytes += row.bytes.length;
    if (isEnough()) return found;
  }
  const rows = eachEntry(storage, 'records', partitionRange(partition), PAGE);
  for (const { key: name, value } of rows) {
    const key = keyOfRecordKey(name);
    if (buffered.has(key)) continue;
    const hash = hashOfRow(digest, value, name);
    if (hash === 'corrupt') damaged(key);
    if (hash === 'corrupt' || !wanted(key)) continue;
    found.push({ key, hash });
    bytes += value.length;
    if (isEnough()) return found;
  }
  return found;
};
