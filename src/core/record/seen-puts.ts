/**
 * The puts that a record or a context knows to be overwritten (A2), kept in their encoded form,
 * sorted by put id. A key with many writers carries a full list through every get and put, though
 * few are ever looked up; so lists are searched, joined and cut without decoding.
 *
 *   put id (8) │ time (varint) │ put id (8) │ time │ …
 */
import { ByteWriter } from '../base/byte-writer.ts';
import { hasBytesAt, sameBytes, varintAt } from '../base/bytes.ts';
import type { ByteReader } from '../base/byte-reader.ts';
import { hexOf, writeHex } from '../base/ids.ts';
import type { PutId } from '../base/ids.ts';

/** An overwritten put: its retry must be recognised, not minted again (A2). */
export type SeenPut = { readonly putId: PutId; readonly time: number };

export type SeenPuts = { readonly count: number; readonly bytes: Uint8Array };

export const NO_PUTS: SeenPuts = { count: 0, bytes: new Uint8Array(0) };

const PUT_ID_BYTES = 8;

export const seenPuts = (puts: readonly SeenPut[]): SeenPuts => {
  if (puts.length === 0) return NO_PUTS;
  const sorted = puts.length < 2 ? puts : [...puts].sort((a, b) => (a.putId < b.putId ? -1 : 1));
  const writer = new ByteWriter();
  for (const { putId, time } of sorted) {
    writer.hex(putId);
    writer.varint(time);
  }
  return { count: puts.length, bytes: writer.take() };
};

export const listed = ({ bytes }: SeenPuts): readonly SeenPut[] => {
  const puts: SeenPut[] = [];
  for (let at = 0; at < bytes.length; at = endOfEntry(bytes, at)) {
    puts.push({ putId: putIdAt(bytes, at), time: timeAt(bytes, at) });
  }
  return puts;
};

export const hasSeen = (seen: SeenPuts, putId: PutId): boolean =>
  seen.count > 0 && isAt(seen, placeOf(seen, putId));

/** The offset of `putId`, or where it would be. */
const placeOf = ({ bytes }: SeenPuts, putId: PutId): number => {
  writeHex(WANTED, 0, putId);
  let at = 0;
  while (at < bytes.length && orderOf(bytes, at, WANTED, 0) < 0) at = endOfEntry(bytes, at);
  return at;
};
const WANTED = new Uint8Array(PUT_ID_BYTES);

/** Whether the put that `placeOf` has just looked for is there. */
const isAt = ({ bytes }: SeenPuts, place: number): boolean =>
  place < bytes.length && hasBytesAt(bytes, place, WANTED, PUT_ID_BYTES);

/** The latest time at which one was overwritten; -Infinity if there are none. */
export const latestSeen = ({ bytes }: SeenPuts): number =>
  bytes.length === 0 ? -Infinity : timeAt(bytes, outermost(bytes, 1));

/** The earliest such time; Infinity if there are none. */
export const oldestSeen = ({ bytes }: SeenPuts): number =>
  bytes.length === 0 ? Infinity : timeAt(bytes, outermost(bytes, -1));

/** The offset of the entry with the latest (1) or oldest (-1) time; the first of several. */
const outermost = (bytes: Uint8Array, sign: 1 | -1): number => {
  let found = 0;
  let time = timeAt(bytes, 0);
  for (let at = endOfEntry(bytes, 0); at < bytes.length; at = endOfEntry(bytes, at)) {
    const other = timeAt(bytes, at);
    if (sign * (other - time) > 0) {
      found = at;
      time = other;
    }
  }
  return found;
};

export const sameSeen = (a: SeenPuts, b: SeenPuts): boolean =>
  a === b || (a.count === b.count && sameBytes(a.bytes, b.bytes));

/** The union, each put with its latest time. Fastest if `b` adds little. */
export const joinSeen = (a: SeenPuts, b: SeenPuts): SeenPuts => {
  // Usually equal: most clients overwrite what they have just read.
  if (b.count === 0 || sameSeen(a, b)) return a;
  if (a.count === 0) return b;
  const writer = new ByteWriter();
  let shared = 0;
  let [i, j] = [0, 0];
  /** The part of `a` from here is not copied yet: it is copied in long pieces. */
  let from = 0;
  while (i < a.bytes.length && j < b.bytes.length) {
    const order = orderOf(a.bytes, i, b.bytes, j);
    const [end, endOfOther] = [endOfEntry(a.bytes, i), endOfEntry(b.bytes, j)];
    if (order === 0) shared += 1;
    if (order > 0 || (order === 0 && timeAt(b.bytes, j) > timeAt(a.bytes, i))) {
      writer.raw(a.bytes, from, i);
      writer.raw(b.bytes, j, endOfOther);
      from = order > 0 ? i : end;
    }
    if (order <= 0) i = end;
    if (order >= 0) j = endOfOther;
  }
  writer.raw(a.bytes, from);
  writer.raw(b.bytes, j);
  return { count: a.count + b.count - shared, bytes: writer.take() };
};

/** With `puts` as well, which a write at `time` has overwritten. */
export const withOverwritten = (seen: SeenPuts, puts: readonly PutId[], time: number): SeenPuts => {
  const only = puts[0];
  if (only === undefined) return seen;
  const place = placeOf(seen, only);
  if (puts.length > 1 || isAt(seen, place)) {
    return joinSeen(seen, seenPuts(puts.map((putId) => ({ putId, time }))));
  }
  const writer = new ByteWriter();
  writer.raw(seen.bytes, 0, place);
  writer.hex(only);
  writer.varint(time);
  writer.raw(seen.bytes, place);
  return { count: seen.count + 1, bytes: writer.take() };
};

/** The newest `most` by (time, put id) (A6). Usually one must go, if any. */
export const newestSeen = (seen: SeenPuts, most: number): SeenPuts => {
  if (seen.count <= most) return seen;
  return seen.count === most + 1 ? withoutOldest(seen) : withoutOlder(seen, most);
};

/** Cuts many at once, as the merge of a batch needs (A16). */
const withoutOlder = ({ count, bytes }: SeenPuts, most: number): SeenPuts => {
  const times: number[] = [];
  for (let at = 0; at < bytes.length; at = endOfEntry(bytes, at)) times.push(timeAt(bytes, at));
  const sorted = Float64Array.from(times).sort();
  const excess = count - most;
  const limit = sorted[excess - 1]!;
  /** Of the entries that are just as old as `limit`, so many go: those with the smallest put ids. */
  let ties = excess - sorted.indexOf(limit);
  const writer = new ByteWriter();
  let at = 0;
  for (const time of times) {
    const end = endOfEntry(bytes, at);
    if (time > limit || (time === limit && ties-- <= 0)) writer.raw(bytes, at, end);
    at = end;
  }
  return { count: most, bytes: writer.take() };
};

/** Of equally old ones the first goes, which has the smallest put id. */
const withoutOldest = ({ count, bytes }: SeenPuts): SeenPuts => {
  const oldest = outermost(bytes, -1);
  const writer = new ByteWriter();
  writer.raw(bytes, 0, oldest);
  writer.raw(bytes, endOfEntry(bytes, oldest));
  return { count: count - 1, bytes: writer.take() };
};

export const withoutPuts = (seen: SeenPuts, puts: readonly PutId[]): SeenPuts => {
  if (!puts.some((putId) => hasSeen(seen, putId))) return seen;
  const { bytes } = seen;
  const writer = new ByteWriter();
  let count = 0;
  /** The part from here is not copied yet: neighbours are copied in one piece. */
  let from = 0;
  for (let at = 0; at < bytes.length;) {
    const end = endOfEntry(bytes, at);
    if (!puts.includes(putIdAt(bytes, at))) count += 1;
    else {
      writer.raw(bytes, from, at);
      from = end;
    }
    at = end;
  }
  writer.raw(bytes, from);
  return { count, bytes: writer.take() };
};

export const writeSeen = (writer: ByteWriter, { count, bytes }: SeenPuts): void => {
  writer.varint(count);
  writer.raw(bytes);
};

/** The result is a view of the input. Throws RangeError if the input is cut short. */
export const readSeen = (reader: ByteReader): SeenPuts => {
  const count = reader.varint();
  if (count === 0) return NO_PUTS;
  const from = reader.offset;
  skipEntries(reader, count);
  return { count, bytes: reader.since(from) };
};

/** Returns how many puts there were. */
export const skipSeen = (reader: ByteReader): number => {
  const count = reader.varint();
  skipEntries(reader, count);
  return count;
};

const skipEntries = (reader: ByteReader, count: number): void => {
  for (let left = count; left > 0; left--) {
    reader.skip(PUT_ID_BYTES);
    reader.skipVarint();
  }
};

const endOfEntry = (bytes: Uint8Array, at: number): number => {
  let end = at + PUT_ID_BYTES;
  while (bytes[end]! >= 0x80) end++;
  return end + 1;
};

const putIdAt = (bytes: Uint8Array, at: number): PutId => hexOf(bytes, at, PUT_ID_BYTES) as PutId;

const timeAt = (bytes: Uint8Array, at: number): number => varintAt(bytes, at + PUT_ID_BYTES);

/** Compares two put ids: below 0 if the first is smaller. */
const orderOf = (bytes: Uint8Array, at: number, others: Uint8Array, otherAt: number): number => {
  for (let i = 0; i < PUT_ID_BYTES; i++) {
    const order = bytes[at + i]! - others[otherAt + i]!;
    if (order !== 0) return order;
  }
  return 0;
};
