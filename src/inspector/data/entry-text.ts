/** A value, or a cell of a collection's entry, as text in a form, and back. */
import { encodeCbor } from '../../client/small-cbor.ts';
import { sameBytes, utf8 } from '../../core/base/bytes.ts';
import type { CollectionType } from '../../core/datatypes/content.ts';
import {
  bytesOfName,
  cborReadingOf,
  checkJson,
  escapedName,
  isJson,
  textOf,
} from './value-text.ts';
import type { CborReading } from './value-text.ts';

/** How a program stores the values or entries of a key. `CBOR` is typed as JSON. */
export const CODECS = ['text', 'CBOR'] as const;
export type Codec = (typeof CODECS)[number];

/** `escaped` is text with escapes such as `\xff`. */
export type Encoding = Codec | 'escaped';

/** The column that a program's codec encodes. A field and a score are always text. */
export const codedColumnOf = (type: CollectionType): number => (type === 'map' ? 1 : 0);

/** Many values are valid as both text and CBOR. Then only the user can tell, and this is undefined. */
export const evidentCodecOf = (
  readings: readonly (CborReading | undefined)[],
): Codec | undefined => {
  if (readings.every((reading) => reading === undefined)) return 'text';
  return readings.every((reading) => reading?.isObjectOrList) ? 'CBOR' : undefined;
};

/** A text field hides control characters other than tabs and line feeds, or changes them. */
const CONTROL = /[^\P{Cc}\t\n]/u;

const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"|(-?\d[\d.e+-]*)/gi;

/** A fraction or an exponent asks for the nearest float, but an integer must keep every digit. */
const isExact = (number: string): boolean => {
  if (!Number.isFinite(Number(number))) return false;
  const [, integer] = /^(-?\d+)(?:\.0+)?$/.exec(number) ?? [];
  return integer === undefined || BigInt(integer) === BigInt(Number(integer));
};

/** The first number in the JSON text that parsing would change. */
const inexactNumberIn = (json: string): string | undefined =>
  Array.from(json.matchAll(STRING_OR_NUMBER), ([, number]) => number).find(
    (number) => number !== undefined && !isExact(number),
  );

/** Throws an Error whose message says what is wrong with the text. */
export const bytesOfCell = (text: string, encoding: Encoding): Uint8Array => {
  if (encoding === 'text') return utf8.encode(text);
  if (encoding === 'escaped') return bytesOfName(text, 'the field');
  checkJson(text);
  const inexact = inexactNumberIn(text);
  if (inexact !== undefined) {
    throw new RangeError(
      `the number ${inexact} cannot be stored exactly, because the page writes it as a 64-bit float`,
    );
  }
  return encodeCbor(JSON.parse(text));
};

/** Undefined unless `bytesOfCell` makes the very same bytes of it. */
export const typedTextOf = (bytes: Uint8Array, encoding: Encoding): string | undefined => {
  if (encoding === 'escaped') return escapedName(bytes);
  if (encoding === 'text') {
    const text = textOf(bytes, 'whole');
    return text === undefined || CONTROL.test(text) ? undefined : text;
  }
  const { text = '' } = cborReadingOf(bytes) ?? {};
  const isEncodable = isJson(text) && inexactNumberIn(text) === undefined;
  return isEncodable && sameBytes(bytesOfCell(text, encoding), bytes) ? text : undefined;
};
