/**
 * The key of a row: a group and a sort key (RULES G1). Every string of bytes is a plain key, so the
 * two are joined by a character that is no byte. Code that only compares keys, indexes by them or
 * tests a prefix need not know of rows; a prefix never reaches beyond the group.
 *
 *   in the process   group │ U+0100 │ sort
 *   packed           length of the group (2) │ group │ sort
 *
 * Packed keys of one group sort by their sort keys, and no other lies between them. Packed bytes
 * could also be a plain key, so whoever stores or sends them has to say which they are.
 */
import { KEY_BYTES_MAX, ROW_SEPARATOR } from './ids.ts';
import type { Key } from './ids.ts';

/** The bytes before the group in a packed key. */
export const GROUP_LENGTH_BYTES = 2;
export const PACKED_BYTES_MAX: number = GROUP_LENGTH_BYTES + KEY_BYTES_MAX;

/** Added to a stored length of two bytes if the key is a row's. */
const ROW_BIT = 0x8000;

/** `sort` is a byte string, and may be empty. The caller checks the length of both together. */
export const rowKey = (group: Key, sort: string): Key => (group + ROW_SEPARATOR + sort) as Key;

export const isRowKey = (key: Key): boolean => key.includes(ROW_SEPARATOR);

/** What decides where a key lies: the group of a row, or all of a plain key. */
export const groupOf = (key: Key): Key => {
  const at = key.indexOf(ROW_SEPARATOR);
  return at < 0 ? key : (key.slice(0, at) as Key);
};

/** The sort key of a row's key, as a byte string. */
export const sortOf = (key: Key): string => key.slice(key.indexOf(ROW_SEPARATOR) + 1);

/** A key as a byte string; a plain key stays as it is. */
export const packedKey = (key: Key): string => {
  const at = key.indexOf(ROW_SEPARATOR);
  if (at < 0) return key;
  return String.fromCharCode(at >> 8, at & 0xff) + key.slice(0, at) + key.slice(at + 1);
};

/** Whether `bytes` are a packed key of a row from `from` to their end. */
export const isPackedRow = (bytes: Uint8Array, from: number): boolean => {
  const length = bytes.length - from;
  return length > GROUP_LENGTH_BYTES && fits((bytes[from]! << 8) | bytes[from + 1]!, length);
};

/** Throws RangeError unless `packedKey` made `packed` of a row's key. */
export const unpackedRow = (packed: string): Key => {
  const groupBytes = (packed.charCodeAt(0) << 8) | packed.charCodeAt(1);
  if (!fits(groupBytes, packed.length)) {
    throw new RangeError(`a group of ${groupBytes} bytes in a key of ${packed.length}`);
  }
  const sortAt = GROUP_LENGTH_BYTES + groupBytes;
  return rowKey(packed.slice(GROUP_LENGTH_BYTES, sortAt) as Key, packed.slice(sortAt));
};

const fits = (groupBytes: number, packedBytes: number): boolean =>
  groupBytes > 0 &&
  GROUP_LENGTH_BYTES + groupBytes <= packedBytes &&
  packedBytes <= PACKED_BYTES_MAX;

/** The length of the packed key, in 16 bits that also tell a row from a plain key. */
export const taggedLength = (key: Key): number =>
  isRowKey(key) ? ROW_BIT + key.length - ROW_SEPARATOR.length + GROUP_LENGTH_BYTES : key.length;

/** Undoes `taggedLength`. */
export const untagged = (tagged: number): { readonly length: number; readonly isRow: boolean } => ({
  length: tagged < ROW_BIT ? tagged : tagged - ROW_BIT,
  isRow: tagged >= ROW_BIT,
});

/**
 * 16 bytes that tell a row from others, as its MD5 does a plain key. A range needs them for every
 * row, so they are four quick hashes. Contexts hold them, so they must never change.
 */
export const fingerprintOfRow = (key: Key): Uint8Array => {
  let a = key.length;
  let b = a;
  let c = a;
  let d = a;
  // One step more, which spreads the last character.
  for (let at = 0; at <= key.length; at++) {
    const code = at < key.length ? key.charCodeAt(at) : 0;
    a = mixed(a ^ code, 0x9e3779b1);
    b = mixed(b ^ code, 0x85ebca77);
    c = mixed(c ^ code, 0xc2b2ae3d);
    d = mixed(d ^ code, 0x27d4eb2f);
  }
  const bytes = new Uint8Array(16);
  for (let at = 0; at < 4; at++) {
    bytes[at] = a >>> (8 * at);
    bytes[4 + at] = b >>> (8 * at);
    bytes[8 + at] = c >>> (8 * at);
    bytes[12 + at] = d >>> (8 * at);
  }
  return bytes;
};

const mixed = (hash: number, odd: number): number => {
  const product = Math.imul(hash, odd | 0);
  return product ^ (product >>> 15);
};
