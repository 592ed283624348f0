/** Reads a key back from the escaped text that `showKey` makes of it, or from hex digits. */
import { DATABASE_COUNT, databaseKey, databaseOf, nameOfKey } from './databases.ts';
import {
  ROW_SEPARATOR,
  bytesOfHex,
  bytesOfString,
  byteString,
  hexOf,
  keyOfBytes,
  keyOfText,
} from './ids.ts';
import type { Key } from './ids.ts';
import { rowKey } from './row-keys.ts';

/** The bytes of a key in hex; a dot comes before a row's sort key, and a slash before a database. */
export const hexOfKey = (key: Key): string =>
  nameOfKey(key)
    .split(ROW_SEPARATOR)
    .map((part) => hexOf(bytesOfString(part)))
    .join('.') + (databaseOf(key) > 0 ? `/${databaseOf(key)}` : '');

/** Throws RangeError on what `hexOfKey` did not make. */
export const keyOfHex = (hex: string): Key => {
  const [, name, database] = /^(\w+)\/(\d+)$/.exec(hex) ?? [];
  if (Number(database) < DATABASE_COUNT) return databaseKey(Number(database), keyOfHex(name!));
  const [group, sort] = hex.split('.').map(bytesOfHex);
  const key = keyOfBytes(group!);
  return sort === undefined ? key : rowKey(key, byteString(sort));
};

/** The plain key `text`, unless that is what `showKey` makes of a key in a database. */
export const keyOfTyped = (text: string): Key => {
  const [, shown = '', database] = /^"(.+)" in database (\d+)$/.exec(text) ?? [];
  const name = Number(database) < DATABASE_COUNT ? unescapeKey(shown) : undefined;
  return name === undefined ? keyOfText(text) : databaseKey(Number(database), keyOfBytes(name));
};

const LETTERS: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  '"': '"',
  '\\': '\\',
};

const PIECE = /([^\\]+)|\\x([\da-f]{2})|\\u([\da-f]{4})|\\u\{([\da-f]{1,6})\}|\\(.?)/gis;

/** The bytes that `text` stands for; undefined if a backslash in it begins no escape. */
export const unescapeKey = (text: string): Uint8Array | undefined => {
  let bytes = '';
  for (const [, plain, byte, short, long, letter = ''] of text.matchAll(PIECE)) {
    if (byte !== undefined) {
      bytes += String.fromCharCode(parseInt(byte, 16));
      continue;
    }
    const code = short ?? long;
    const piece = plain ?? (code === undefined ? LETTERS[letter] : characterOf(code));
    if (piece === undefined) return undefined;
    bytes += byteString(new TextEncoder().encode(piece));
  }
  return bytesOfString(bytes);
};

/** Undefined for a number that UTF-8 cannot encode. */
const characterOf = (hex: string): string | undefined => {
  const code = parseInt(hex, 16);
  const isSurrogate = code >= 0xd800 && code <= 0xdfff;
  return code > 0x10ffff || isSurrogate ? undefined : String.fromCodePoint(code);
};
