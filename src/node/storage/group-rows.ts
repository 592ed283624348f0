/** Reads a range of one group's rows in order and undecoded, buffered ones included. */
import { byteString, bytesOfString } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { rowKey, sortOf } from '../../core/base/row-keys.ts';
import { comesBefore, endOfPrefix, isInRange } from '../../core/base/sort-range.ts';
import type { SortRange } from '../../core/base/sort-range.ts';
import type { StorageEntry } from '../../ports/storage.ts';
import type { RowParts } from './leaf-rows.ts';
import type { Most } from './record-pages.ts';
import { isWhole, recordBytesIn, recordKey, successorOf } from './stored.ts';

/** `record` is encoded, or `corrupt` if the row fails its checksum. */
export type GroupRow = { readonly sort: string; readonly record: Uint8Array | 'corrupt' };

export type GroupRows = {
  /** In the direction of the range. */
  readonly rows: readonly GroupRow[];
  /** The last sort key that was looked at; undefined if the range has no more rows. */
  readonly last: string | undefined;
};

/** Rows in one read transaction. It begins with few, since they may be large. */
const READ_ROWS = { first: 8, growth: 16 } as const;

export const rowsOfGroup = (
  parts: RowParts,
  group: Key,
  range: SortRange,
  most: Most,
): GroupRows => {
  const first = rowKey(group, '');
  const { partition, position } = parts.ring.placeOf(first);
  const stored = storedRows(parts, byteString(recordKey(partition, position, first)), range, most);
  const isCovered = (sort: string): boolean =>
    isInRange(range, sort) && (stored.last === undefined || !comesBefore(range, stored.last, sort));
  const buffered = new Map<string, Uint8Array | 'removed'>();
  for (const [key, { row }] of parts.memtable.recordsIn(partition)) {
    if (!key.startsWith(first) || !isCovered(sortOf(key))) continue;
    buffered.set(sortOf(key), row === 'removed' ? row : recordBytesIn(row.bytes));
  }
  if (buffered.size === 0) return stored;
  const rows = stored.rows.filter(({ sort }) => !buffered.has(sort));
  for (const [sort, record] of buffered) if (record !== 'removed') rows.push({ sort, record });
  rows.sort((a, b) => (comesBefore(range, a.sort, b.sort) ? -1 : 1));
  return cut(rows, most, stored.last);
};

/** `start`: what the names of all rows of the group begin with. */
const storedRows = (
  { storage, digest }: RowParts,
  start: string,
  range: SortRange,
  most: Most,
): GroupRows => {
  const { reverse } = range;
  let from = bytesOfString(start + range.from);
  let to = bytesOfString(range.to === undefined ? endOfPrefix(start)! : start + range.to);
  const rows: GroupRow[] = [];
  let bytes = 0;
  // One row more than wanted tells whether the range goes on.
  const wanted = most.records + 1;
  for (let limit = Math.min(wanted, READ_ROWS.first); ;) {
    const entries: readonly StorageEntry[] = storage.range('records', { from, to, limit, reverse });
    for (const { key: name, value } of entries) {
      if (rows.length === most.records || bytes >= most.bytes) {
        return { rows, last: rows.at(-1)!.sort };
      }
      const record = isWhole(digest, value, name) ? recordBytesIn(value) : 'corrupt';
      rows.push({ sort: byteString(name, start.length), record });
      bytes += value.length;
    }
    if (entries.length < limit) return { rows, last: undefined };
    const { key: name } = entries.at(-1)!;
    if (reverse) to = name;
    else from = successorOf(name);
    const fitting = Math.max(0, Math.ceil(((most.bytes - bytes) * rows.length) / (bytes + 1))) + 1;
    limit = Math.min(wanted - rows.length, fitting, limit * READ_ROWS.growth);
  }
};

/** The first of `rows`, as many as fit. */
const cut = (rows: readonly GroupRow[], most: Most, last: string | undefined): GroupRows => {
  let [count, bytes] = [0, 0];
  while (count < rows.length && count < most.records && bytes < most.bytes) {
    bytes += rows[count++]!.record.length;
  }
  if (count === rows.length) return { rows, last };
  return { rows: rows.slice(0, count), last: rows[count - 1]!.sort };
};
