/** Reads a key back from the escaped text that `showKey` makes of it. */
import { bytesOfString, byteString } from './ids.ts';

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
