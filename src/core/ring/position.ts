/**
 * Where a key lies on the ring (paper § 4.1). All rows of a group have one position, and it tells
 * that they are rows (RULES G1).
 *
 *   plain key   MD5 of the key (16)
 *   row         MD5 of the group (the first 4) │ "coterie rows" (12)
 *
 * Four bytes select the partition and the Merkle leaf. No key is known whose MD5 ends in those
 * twelve, and finding one would take about 2^96 tries.
 */
import { ByteWriter } from '../base/byte-writer.ts';
import { hasBytesAt } from '../base/bytes.ts';
import { bytesOfString } from '../base/ids.ts';
import type { Key } from '../base/ids.ts';
import { groupOf } from '../base/row-keys.ts';

export const POSITION_BYTES = 16;
const HASHED_BYTES = 4;
const ROW_MARK = bytesOfString('coterie rows');

type Md5 = (bytes: Uint8Array) => Uint8Array;

export const positionOf = (md5: Md5, key: Key): Uint8Array => {
  const group = groupOf(key);
  const position = md5OfString(md5, group);
  if (group.length < key.length) position.set(ROW_MARK, HASHED_BYTES);
  return position;
};

/** Whether the position at `at` is that of a row. */
export const isRowPosition = (bytes: Uint8Array, at: number): boolean =>
  hasBytesAt(bytes, at + HASHED_BYTES, ROW_MARK, ROW_MARK.length);

/** The MD5 of a byte string. It makes no small array, which V8 would move out of its heap. */
export const md5OfString = (md5: Md5, text: string): Uint8Array => {
  const writer = new ByteWriter();
  writer.byteString(text);
  return writer.shown(md5);
};
