/**
 * Reads the records of a partition, buffered ones included: page by page in order, for scans,
 * backups and reaping; or some of them in any order, for transfers. A ring key is a position on
 * the ring and the key.
 */
import { hasBytesAt, kept } from '../../../core/base/bytes.ts';
import { bytesOfString } from '../../../core/base/ids.ts';
import type { Key, PartitionId } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import { PACKED_HEAD_BYTES } from '../../../core/base/row-keys.ts';
import type { RecordOfKey } from '../../../core/record/record.ts';
import { RowCursor, byName, upTo } from './row-cursor.ts';
import type { FoundRow, RowParts } from './row-cursor.ts';
import { KEY_AT, POSITION_AT, fullSizeOfRow, partitionRange, within } from './stored.ts';
import type { Bounds } from './stored.ts';
import { isPackedPosition } from '../../../core/ring/position.ts';

export type RecordPage = {
  readonly entries: readonly {
    readonly ringKey: Uint8Array;
    readonly record: RecordOfKey | 'corrupt';
  }[];
  /** Where to go on; absent at the end of the partition. */
  readonly next?: Uint8Array;
};

/** Bytes after which a page ends: values may be large. */
const PAGE_BYTES = knob('records.pageBytes', 4 * 2 ** 20, [1, 500]);
/** Offset of the group or the name in a storage key that is packed. */
const GROUP_AT = KEY_AT + PACKED_HEAD_BYTES;

/**
 * Looks at up to `limit` records after a ring key, fewer if they are large or cold, and gives those
 * whose key begins with `prefix`. The others are neither checked nor decoded.
 */
export const pageOf = (
  parts: RowParts,
  partition: PartitionId,
  after: Uint8Array | undefined,
  limit: number,
  prefix?: Key,
): RecordPage => {
  const whole = partitionRange(partition);
  const bounds = within(whole, after && new Uint8Array([...whole.from!, ...after]));
  const start = bytesOfString(prefix ?? '');
  const isWanted = (name: Uint8Array): boolean =>
    hasBytesAt(name, isPackedPosition(name, POSITION_AT) ? GROUP_AT : KEY_AT, start, start.length);
  const { rows, last } = rowsWithin(parts, partition, bounds, limit, isWanted);
  const entries = rows.map(({ place, held }) => ({
    ringKey: kept(place.name, POSITION_AT),
    record: held === 'corrupt' ? held : held.record,
  }));
  return last === undefined ? { entries } : { entries, next: kept(last, POSITION_AT) };
};

/** The first rows within `bounds`, in order. If more may follow, `last` is the name to go on after. */
export const rowsWithin = (
  parts: RowParts,
  partition: PartitionId,
  bounds: Bounds,
  limit: number,
  isWanted?: (name: Uint8Array) => boolean,
): { readonly rows: readonly FoundRow[]; readonly last: Uint8Array | undefined } => {
  const cursor = new RowCursor(parts, partition, isWanted);
  const stored: FoundRow[] = [];
  let [count, bytes] = [0, 0];
  let last: Uint8Array | undefined;
  for (const [{ key: name, value }, row] of cursor.stored(bounds)) {
    if (row !== undefined) stored.push(row);
    bytes += value.length;
    if (++count < limit && bytes < PAGE_BYTES.value && !parts.steps.isOver) continue;
    last = name;
    break;
  }
  const rows = [...stored, ...cursor.buffered(upTo(bounds, last))].sort(byName);
  if (rows.length > limit) last = rows[limit - 1]!.place.name;
  return { rows: rows.slice(0, limit), last };
};

export type KeyHash = { readonly key: Key; readonly hash: bigint };
/** At most this many records; none after the one that reaches `bytes`. */
export type Most = { readonly records: number; readonly bytes: number };

export type Sieve = {
  readonly wanted: (key: Key) => boolean;
  /** Called for each damaged row. */
  readonly damaged: (key: Key) => void;
};

/** Records of a partition that are `wanted`, in no order. */
export const someOf = (
  parts: RowParts,
  partition: PartitionId,
  most: Most,
  { wanted, damaged }: Sieve,
): readonly KeyHash[] => {
  const found: KeyHash[] = [];
  let bytes = 0;
  const isEnoughWith = ({ key, held }: FoundRow): boolean => {
    if (held === 'corrupt') damaged(key);
    if (held === 'corrupt' || !wanted(key)) return false;
    bytes += fullSizeOfRow(held.bytes);
    return found.push({ key, hash: held.hash }) === most.records || bytes >= most.bytes;
  };
  const cursor = new RowCursor(parts, partition);
  if (cursor.buffered(() => true).some(isEnoughWith)) return found;
  for (const [, row] of cursor.stored(partitionRange(partition))) {
    if (row !== undefined && isEnoughWith(row)) break;
    if (found.length > 0 && parts.steps.isOver) break;
  }
  return found;
};
