/** Reads a range of one group's rows in order and undecoded, buffered ones included. */
import { byteString, bytesOfString } from '../../../core/base/ids.ts';
import type { Key } from '../../../core/base/ids.ts';
import { rowKey, sortOf } from '../../../core/base/row-keys.ts';
import { endOfPrefix } from '../../../core/base/sort-range.ts';
import type { SortRange } from '../../../core/base/sort-range.ts';
import { fullSizeOf } from '../../../core/record/record-bytes.ts';
import type { Most } from './record-pages.ts';
import { RowCursor, byName, upTo } from './row-cursor.ts';
import type { FoundRow, RowParts } from './row-cursor.ts';
import { recordBytesIn, recordKey } from './stored.ts';

/** `record` is encoded, or `corrupt` if the row fails its checksum. */
export type GroupRow = { readonly sort: string; readonly record: Uint8Array | 'corrupt' };

export type GroupRows = {
  /** In the direction of the range. */
  readonly rows: readonly GroupRow[];
  /** The last sort key that was looked at; undefined if the range has no more rows. */
  readonly last: string | undefined;
};

export const rowsOfGroup = (
  parts: RowParts,
  group: Key,
  range: SortRange,
  most: Most,
): GroupRows => {
  const first = rowKey(group, '');
  const { partition, position } = parts.ring.placeOf(first);
  /** What the names of all rows of the group begin with. */
  const start = byteString(recordKey(partition, position, first));
  const bounds = {
    from: bytesOfString(start + range.from),
    to: bytesOfString(range.to === undefined ? endOfPrefix(start)! : start + range.to),
    reverse: range.reverse,
  };
  const cursor = new RowCursor(parts, partition);
  let found: FoundRow[] = [];
  let [count, bytes] = [0, 0];
  let [previous, last]: (Uint8Array | undefined)[] = [];
  // One row more than wanted tells whether the range goes on.
  for (const [{ key: name, value }, row] of cursor.stored(bounds)) {
    if (count++ === most.records || bytes >= most.bytes) {
      last = previous;
      break;
    }
    if (row !== undefined) found.push(row);
    bytes += value.length;
    previous = name;
  }
  const buffered = cursor.buffered(upTo(bounds, last));
  if (buffered.length > 0) {
    found = [...found, ...buffered].toSorted(range.reverse ? (a, b) => byName(b, a) : byName);
  }
  const rows = found.map(({ key, held }) => ({
    sort: sortOf(key),
    record: held === 'corrupt' ? held : recordBytesIn(held.bytes),
  }));
  return cut(rows, most, last && byteString(last, start.length));
};

/** The first of `rows`, as many as fit. */
const cut = (rows: readonly GroupRow[], most: Most, last: string | undefined): GroupRows => {
  let [count, bytes] = [0, 0];
  while (count < rows.length && count < most.records && bytes < most.bytes) {
    const { record } = rows[count++]!;
    if (record !== 'corrupt') bytes += fullSizeOf(record);
  }
  if (count === rows.length) return { rows, last };
  return { rows: rows.slice(0, count), last: rows[count - 1]!.sort };
};
