/** The cells of a collection's entry as text in a form, and back. */
import { encodeCbor } from '../../client/small-cbor.ts';
import { sameBytes, utf8 } from '../../core/base/bytes.ts';
import { bytesOfName, checkJson, cborTextOf, escapedName, isJson, textOf } from './value-text.ts';

/** `name` has escapes, `text` is stored as it is typed, and `CBOR` is typed as JSON. */
export type Encoding = 'name' | 'text' | 'CBOR';

export type TypedCell = { readonly text: string; readonly encoding: Encoding };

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
export const bytesOfCell = ({ text, encoding }: TypedCell): Uint8Array => {
  if (encoding === 'text') return utf8.encode(text);
  if (encoding === 'name') return bytesOfName(text, 'the field');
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
export const typedCellOf = (bytes: Uint8Array, usual: Encoding): TypedCell | undefined => {
  if (usual === 'name') return { text: escapedName(bytes), encoding: 'name' };
  const cbor = cborTextOf(bytes);
  if (cbor !== undefined) {
    const cell = { text: cbor, encoding: 'CBOR' } as const;
    const isEncodable = isJson(cbor) && inexactNumberIn(cbor) === undefined;
    return isEncodable && sameBytes(bytesOfCell(cell), bytes) ? cell : undefined;
  }
  const text = textOf(bytes, 'whole');
  return text === undefined || CONTROL.test(text) ? undefined : { text, encoding: 'text' };
};
