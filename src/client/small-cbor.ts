/**
 * CBOR for the browser bundle, in place of wire/cbor.ts (`browser` in package.json): a fifth of the
 * size of cbor-x, and no code generated at run time, which the content policy of many pages forbids.
 * It handles only what the gate lets through.
 */
import { ByteWriter } from '../core/byte-writer.ts';
import { utf8 } from '../core/bytes.ts';
import { ARRAY, BYTES, MAP, TEXT, UINT, writeHead } from '../wire/cbor-writer.ts';
import { readCbor } from '../wire/gate.ts';

/** Integers within 2^53 - 1, other numbers as doubles, bigints of 64 bits, text, bytes, plain data. */
export const encodeCbor = (value: unknown): Uint8Array => {
  const writer = new ByteWriter();
  write(writer, value);
  return writer.take();
};

/** Throws RangeError on what the gate refuses, except for its limits of size. */
export const decodeCbor = (bytes: Uint8Array): unknown => {
  const read = readCbor(bytes, LIMITS, (whole, from, to) => whole.slice(from, to));
  if (read.type === 'ok') return read.item;
  throw new RangeError(`${read.reason} at offset ${read.offset}`);
};

/** Application data may be larger than a message, but deeper nesting would overflow the stack. */
const LIMITS = {
  depthMax: 500,
  itemsMax: Infinity,
  mapEntriesMax: Infinity,
  mapKeyBytesMax: Infinity,
};

const NEGATIVE = 1;
/** Written as one byte each, from 0xf4. */
const SIMPLE_VALUES: readonly unknown[] = [false, true, null, undefined];

const write = (writer: ByteWriter, value: unknown): void => {
  const simple = SIMPLE_VALUES.indexOf(value);
  if (simple >= 0) writer.byte(0xf4 + simple);
  else if (typeof value === 'number') writeNumber(writer, value);
  else if (typeof value === 'bigint') {
    if (Number.isSafeInteger(Number(value))) return writeNumber(writer, Number(value));
    writer.byte(value < 0n ? 0x3b : 0x1b);
    writer.uint64(value < 0n ? -1n - value : value);
  } else if (typeof value === 'string') writeBytes(writer, TEXT, utf8.encode(value));
  else if (value instanceof Uint8Array) writeBytes(writer, BYTES, value);
  else if (Array.isArray(value)) {
    writeHead(writer, ARRAY, value.length);
    for (const each of value) write(writer, each);
  } else {
    const entries = Object.entries(value as object);
    writeHead(writer, MAP, entries.length);
    for (const each of entries.flat()) write(writer, each);
  }
};

const writeNumber = (writer: ByteWriter, value: number): void => {
  if (Number.isSafeInteger(value) && !Object.is(value, -0)) {
    writeHead(writer, value < 0 ? NEGATIVE : UINT, value < 0 ? -1 - value : value);
    return;
  }
  writer.byte(0xfb);
  writer.float64(value);
};

const writeBytes = (writer: ByteWriter, major: number, bytes: Uint8Array): void => {
  writeHead(writer, major, bytes.length);
  writer.raw(bytes);
};
