/**
 * CBOR for the browser bundle, in place of wire/cbor.ts (build/client-bundle.ts): cbor-x would
 * add 10 kB gzipped, and generates code at run time. It writes the bytes that cbor-x writes and
 * reads what cbor-x reads, or it throws.
 *
 * It knows plain data, byte strings, bigints of 64 bits, and Date, Set and Map.
 */
import { ByteWriter } from '../core/base/byte-writer.ts';
import { plainView, textIn, utf8 } from '../core/base/bytes.ts';
import { isBytes } from '../core/base/realms.ts';
import { ARRAY, BYTES, MAP, TEXT, UINT, writeHead } from '../wire/cbor-writer.ts';
import { readCbor } from '../wire/gate.ts';

const NEGATIVE = 1;
const TAG = 6;
/** The additional information of a head whose argument has 8 bytes. */
const EIGHT_BYTES = 27;
/** Numbers of the IANA registry of CBOR tags. */
const TAGS = { dateText: 0, dateSeconds: 1, set: 258, map: 259 } as const;
/** Written as one byte each, from 0xf4. */
const SIMPLE_VALUES: readonly unknown[] = [false, true, null, undefined];
/** Deeper nesting could overflow the stack. */
const DEPTH_MAX = 500;

/** Throws TypeError on a value of another kind. */
export const encodeCbor = (value: unknown): Uint8Array => {
  const writer = new ByteWriter();
  write(writer, value);
  return writer.take();
};

/** Throws RangeError on other tags, indefinite lengths, and objects with keys that are not text. */
export const decodeCbor = (bytes: Uint8Array): unknown => new Reader(plainView(bytes)).only();

const write = (writer: ByteWriter, value: unknown): void => {
  const simple = SIMPLE_VALUES.indexOf(value);
  if (simple >= 0) writer.byte(0xf4 + simple);
  else if (typeof value === 'number') writeNumber(writer, value);
  else if (typeof value === 'bigint') writeBigint(writer, value);
  else if (typeof value === 'string') writeBytes(writer, TEXT, utf8.encode(value));
  else if (isBytes(value)) writeBytes(writer, BYTES, value);
  else if (value instanceof ArrayBuffer) writeBytes(writer, BYTES, new Uint8Array(value));
  else if (value instanceof Date) writeDate(writer, value);
  else if (value instanceof Set) {
    writeHead(writer, TAG, TAGS.set);
    write(writer, [...value]);
  } else if (value instanceof Map && value.constructor === Map) {
    writeHead(writer, TAG, TAGS.map);
    writeEntries(writer, [...value]);
  } else if (Array.isArray(value)) {
    writeHead(writer, ARRAY, value.length);
    for (const each of value) write(writer, each);
  } else {
    const kind = Object.prototype.toString.call(value);
    if (kind !== '[object Object]' || Symbol.iterator in (value as object)) {
      throw new TypeError(`the browser client cannot encode CBOR for ${kind}`);
    }
    writeEntries(writer, Object.entries(value as object));
  }
};

const writeEntries = (writer: ByteWriter, entries: readonly (readonly unknown[])[]): void => {
  writeHead(writer, MAP, entries.length);
  for (const each of entries.flat()) write(writer, each);
};

/** An integer of 8 bytes is read as a bigint, so a number beyond 32 bits is written as a float. */
const writeNumber = (writer: ByteWriter, value: number): void => {
  if (Number.isInteger(value) && value >= -(2 ** 32) && value < 2 ** 32) {
    writeHead(writer, value < 0 ? NEGATIVE : UINT, value < 0 ? -1 - value : value);
    return;
  }
  writer.byte(0xfb);
  writer.float64(value);
};

const writeBigint = (writer: ByteWriter, value: bigint): void => {
  const size = value < 0n ? -value : value;
  if (size >= 2n ** 64n)
    throw new TypeError('the browser client cannot encode CBOR for a bigint beyond 64 bits');
  writer.byte(value < 0n ? 0x3b : 0x1b);
  writer.uint64(value < 0n ? size - 1n : size);
};

const writeDate = (writer: ByteWriter, date: Date): void => {
  const seconds = date.getTime() / 1000;
  writeHead(writer, TAG, TAGS.dateSeconds);
  if (seconds >>> 0 === seconds) {
    writer.byte(0x1a);
    writer.uint32(seconds);
  } else {
    writer.byte(0xfb);
    writer.float64(seconds);
  }
};

const writeBytes = (writer: ByteWriter, major: number, bytes: Uint8Array): void => {
  writeHead(writer, major, bytes.length);
  writer.raw(bytes);
};

/** Containers grow as their items are read, so a false count allocates nothing. */
class Reader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  only(): unknown {
    const item = this.#item(0);
    return this.#at === this.#bytes.length ? item : this.#refuse('bytes after the value');
  }

  #item(depth: number, maps: 'as-objects' | 'as-maps' = 'as-objects'): unknown {
    if (depth > DEPTH_MAX) this.#refuse(`nesting deeper than ${DEPTH_MAX}`);
    const from = this.#at;
    const first = this.#take(1)[0]!;
    const [major, info] = [first >> 5, first & 0x1f];
    if (info > EIGHT_BYTES) this.#refuse('an indefinite length or a reserved head');
    const head = this.#take(info < 24 ? 0 : 1 << (info - 24));
    const argument = info < 24 ? info : head.reduce((sum, byte) => sum * 256 + byte, 0);
    switch (major) {
      case UINT:
      case NEGATIVE: {
        if (info < EIGHT_BYTES) return major === UINT ? argument : -1 - argument;
        const big = new DataView(head.buffer, head.byteOffset).getBigUint64(0);
        return major === UINT ? big : -1n - big;
      }
      case BYTES:
        return this.#take(argument).slice();
      case TEXT:
        return textIn(this.#take(argument), 0, argument) ?? this.#refuse('invalid UTF-8');
      case ARRAY:
        return this.#several(argument, () => this.#item(depth + 1));
      case MAP: {
        const entry = () => [this.#item(depth + 1), this.#item(depth + 1)] as const;
        const map = new Map(this.#several(argument, entry));
        if (map.size < argument) this.#refuse('a duplicate map key');
        return maps === 'as-maps' ? map : this.#objectOf(map);
      }
      case TAG:
        return this.#tagged(argument, depth + 1);
      default: {
        const read = readCbor(this.#bytes.subarray(from, this.#at));
        return read.type === 'ok' ? read.item : this.#refuse(read.reason);
      }
    }
  }

  #tagged(tag: number, depth: number): unknown {
    const item = this.#item(depth, tag === TAGS.map ? 'as-maps' : 'as-objects');
    if (tag === TAGS.map && item instanceof Map) return item;
    if (tag === TAGS.set && Array.isArray(item)) return new Set(item);
    if (tag === TAGS.dateText && typeof item === 'string') return new Date(item);
    if (tag === TAGS.dateSeconds && typeof item === 'number') {
      return new Date(Math.round(item * 1000));
    }
    return this.#refuse(`the tag ${tag}, which the browser client cannot read,`);
  }

  #objectOf(map: ReadonlyMap<unknown, unknown>): object {
    for (const key of map.keys()) {
      if (typeof key !== 'string') this.#refuse('a map key that is not text');
      if (key === '__proto__') this.#refuse('the map key __proto__');
    }
    return Object.fromEntries(map) as object;
  }

  #several<T>(count: number, read: () => T): T[] {
    const items: T[] = [];
    while (items.length < count) items.push(read());
    return items;
  }

  #take(length: number): Uint8Array {
    if (length > this.#bytes.length - this.#at) this.#refuse('the input ends');
    return this.#bytes.subarray(this.#at, (this.#at += length));
  }

  #refuse(reason: string): never {
    throw new RangeError(`${reason} at offset ${this.#at}`);
  }
}
