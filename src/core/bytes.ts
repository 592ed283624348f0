/** Reads and writes the store's own binary forms: records, contexts, storage keys. */
import { Blocks, Scratch } from './blocks.ts';
import { byteString, hexOf, writeHex } from './ids.ts';

const utf8 = new TextEncoder();
const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

const NO_ROOM = new Scratch(0);

const RESULTS = new Blocks(65_536, 8192);

/** The buffer of the last writer, for the next one to reuse. */
let spare: Scratch | undefined;
const SCRATCH_BYTES = 1024;
const SCRATCH_BYTES_MAX = 65_536;

/** Shared, to save making a DataView for every number. */
const eight = new Uint8Array(8);
const eightView = new DataView(eight.buffer);

/** Bit operations end at INT_MAX; larger numbers are split at LOW_BITS, four groups of seven bits. */
const INT_MAX = 2 ** 31 - 1;
const LOW_BITS = 2 ** 28;

/** Up to this many bytes, a loop copies faster than `set`. */
const FEW_BYTES_MAX = 32;
/** Text up to this length is mostly ASCII names, which a loop handles faster than a codec. */
const SHORT_TEXT_MAX = 64;

const isShortAscii = (text: string): boolean => {
  if (text.length > SHORT_TEXT_MAX) return false;
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) >= 0x80) return false;
  return true;
};

/** The text in a part of `bytes`; undefined if that is not UTF-8. */
export const textIn = (bytes: Uint8Array, from: number, to: number): string | undefined => {
  if (to - from > SHORT_TEXT_MAX) return decodedText(bytes.subarray(from, to));
  for (let at = from; at < to; at++) {
    if (bytes[at]! >= 0x80) return decodedText(bytes.subarray(from, to));
  }
  return byteString(bytes, from, to);
};

const decodedText = (bytes: Uint8Array): string | undefined => {
  try {
    return strictUtf8.decode(bytes);
  } catch {
    return undefined;
  }
};

/** Grows as needed; `take` returns exactly what was written and ends the writer. */
export class ByteWriter {
  #scratch = spare ?? new Scratch(SCRATCH_BYTES);
  #bytes = this.#scratch.bytes;
  #length = 0;

  constructor() {
    spare = undefined;
  }

  get length(): number {
    return this.#length;
  }

  byte(value: number): void {
    this.#room(1);
    this.#bytes[this.#length++] = value;
  }

  /** An unsigned integer up to 2^53 - 1, seven bits a byte, low bits first. */
  varint(value: number): void {
    this.#room(8);
    let rest = value;
    // Times take six bytes. Beyond 31 bits arithmetic is slow: the low four are split off at once.
    if (rest > INT_MAX) {
      let low = rest % LOW_BITS;
      rest = Math.floor(rest / LOW_BITS);
      for (let left = 4; left > 0; left--) {
        this.#bytes[this.#length++] = (low & 0x7f) | 0x80;
        low >>>= 7;
      }
    }
    while (rest > 0x7f) {
      this.#bytes[this.#length++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.#bytes[this.#length++] = rest;
  }

  /** The bytes of `hex`, without a length: the reader has to know it. */
  hex(hex: string): void {
    this.#room(hex.length >> 1);
    writeHex(this.#bytes, this.#length, hex);
    this.#length += hex.length >> 1;
  }

  raw(bytes: Uint8Array, from = 0, to = bytes.length): void {
    const count = to - from;
    this.#room(count);
    const at = this.#length;
    this.#length += count;
    if (count > FEW_BYTES_MAX)
      this.#bytes.set(count < bytes.length ? bytes.subarray(from, to) : bytes, at);
    else for (let i = 0; i < count; i++) this.#bytes[at + i] = bytes[from + i]!;
  }

  /** Its length in bytes, then UTF-8. */
  text(text: string): void {
    if (isShortAscii(text)) {
      this.varint(text.length);
      this.byteString(text);
      return;
    }
    const bytes = utf8.encode(text);
    this.varint(bytes.length);
    this.raw(bytes);
  }

  /** Eight bytes, big-endian. */
  uint64(value: bigint): void {
    eightView.setBigUint64(0, value);
    this.#eight();
  }

  /** Two bytes, big-endian. */
  uint16(value: number): void {
    this.#room(2);
    this.#bytes[this.#length++] = value >>> 8;
    this.#bytes[this.#length++] = value & 0xff;
  }

  /** Four bytes, big-endian. */
  uint32(value: number): void {
    this.#room(4);
    this.#bytes[this.#length++] = value >>> 24;
    this.#bytes[this.#length++] = (value >>> 16) & 0xff;
    this.#bytes[this.#length++] = (value >>> 8) & 0xff;
    this.#bytes[this.#length++] = value & 0xff;
  }

  float64(value: number): void {
    eightView.setFloat64(0, value);
    this.#eight();
  }

  /** An integer from 0 to 2^53 - 1 in eight bytes, big-endian. */
  uint53(value: number): void {
    this.uint32(Math.floor(value / 2 ** 32));
    this.uint32(value % 2 ** 32);
  }

  #eight(): void {
    this.#room(8);
    for (let i = 0; i < 8; i++) this.#bytes[this.#length++] = eight[i]!;
  }

  /** One byte for each char 0-255 of `text`. */
  byteString(text: string): void {
    this.#room(text.length);
    for (let i = 0; i < text.length; i++) this.#bytes[this.#length++] = text.charCodeAt(i);
  }

  /** Overwrites four bytes, for a length known only afterwards. */
  uint32At(offset: number, value: number): void {
    this.#bytes[offset] = value >>> 24;
    this.#bytes[offset + 1] = (value >>> 16) & 0xff;
    this.#bytes[offset + 2] = (value >>> 8) & 0xff;
    this.#bytes[offset + 3] = value & 0xff;
  }

  /** A view of what was written so far, valid until the next write. */
  view(): Uint8Array {
    return this.#scratch.first(this.#length);
  }

  /** `blocks`: where to allocate the result, if not among the others. */
  take(blocks = RESULTS): Uint8Array {
    const copy = blocks.room(this.#length);
    copy.set(this.view());
    this.#end();
    return copy;
  }

  /** Returns `look(written bytes)` and ends the writer; `look` must not keep the bytes. */
  shown<T>(look: (bytes: Uint8Array) => T): T {
    const made = look(this.view());
    this.#end();
    return made;
  }

  #end(): void {
    if (this.#bytes.length <= SCRATCH_BYTES_MAX) spare = this.#scratch;
    this.#scratch = NO_ROOM;
    this.#bytes = NO_ROOM.bytes;
    this.#length = 0;
  }

  #room(bytes: number): void {
    if (this.#length + bytes > this.#bytes.length) this.#grow(bytes);
  }

  #grow(bytes: number): void {
    this.#scratch = this.#scratch.grown(this.#length + bytes);
    this.#bytes = this.#scratch.bytes;
  }
}

/** The same bytes as a plain Uint8Array: slices of a Buffer are Buffers, which cost more. */
export const plainView = ({ buffer, byteOffset, length }: Uint8Array): Uint8Array =>
  new Uint8Array(buffer, byteOffset, length);

/** A copy of a part of `bytes`, for the caller to keep. */
export const kept = (bytes: Uint8Array, from = 0, to = bytes.length): Uint8Array => {
  const length = to - from;
  const copy = RESULTS.room(length);
  if (length <= FEW_BYTES_MAX) for (let i = 0; i < length; i++) copy[i] = bytes[from + i]!;
  else copy.set(bytes.length === length ? bytes : bytes.subarray(from, to));
  return copy;
};

/** Throws RangeError on a read beyond the end or a value out of range: callers refuse it all. */
export class ByteReader {
  readonly #bytes: Uint8Array;
  #offset = 0;
  #end: number;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#end = bytes.length;
  }

  /** Makes offset `end` the end, until `finish`. Throws RangeError if the input is shorter. */
  limitTo(end: number): void {
    if (end < this.#offset || end > this.#bytes.length) {
      throw new RangeError(`an end at ${end} of ${this.#bytes.length} bytes`);
    }
    this.#end = end;
  }

  /** Skips to the limit and lifts it. */
  finish(): void {
    this.#offset = this.#end;
    this.#end = this.#bytes.length;
  }

  get offset(): number {
    return this.#offset;
  }

  get atEnd(): boolean {
    return this.#offset === this.#end;
  }

  byte(): number {
    if (this.#offset >= this.#end) throw new RangeError(`1 byte wanted at ${this.#offset}`);
    return this.#bytes[this.#offset++]!;
  }

  /** A byte that is 0 or 1. */
  bit(): number {
    const byte = this.byte();
    if (byte > 1) throw new RangeError(`0 or 1 wanted at ${this.#offset - 1}, found ${byte}`);
    return byte;
  }

  uint32(): number {
    const at = this.#offset;
    this.skip(4);
    return uint32At(this.#bytes, at);
  }

  float64(): number {
    this.skip(8);
    return eightAt(this.#bytes, this.#offset - 8).getFloat64(0);
  }

  varint(): number {
    const from = this.#offset;
    const first = this.byte();
    if (first < 0x80) return first;
    this.#offset = from;
    this.skipVarint();
    return varintAt(this.#bytes, from);
  }

  /** Checks as much as `varint` does, for a fraction of its cost. */
  skipVarint(): void {
    const bytes = this.#bytes;
    const from = this.#offset;
    let last = from;
    while (last < this.#end && bytes[last]! >= 0x80) last++;
    this.skip(last + 1 - from);
    // 53 bits are seven groups of seven, and four bits.
    const groups = last - from;
    if (groups > 7 || (groups === 7 && bytes[last]! > 0xf)) {
      throw new RangeError('an integer beyond 2^53');
    }
  }

  uint64(): bigint {
    this.skip(8);
    return uint64At(this.#bytes, this.#offset - 8);
  }

  hex(bytes: number): string {
    const at = this.#offset;
    if (at + bytes > this.#end) throw new RangeError(`${bytes} bytes wanted at ${at}`);
    this.#offset = at + bytes;
    return hexOf(this.#bytes, at, bytes);
  }

  /** One char 0-255 for each byte. */
  byteString(bytes: number): string {
    const from = this.#offset;
    this.skip(bytes);
    return byteString(this.#bytes, from, this.#offset);
  }

  skip(bytes: number): void {
    const end = this.#offset + bytes;
    if (end > this.#end) throw new RangeError(`${bytes} bytes wanted at ${this.#offset}`);
    this.#offset = end;
  }

  /** A view, not a copy. */
  raw(bytes: number): Uint8Array {
    const from = this.#offset;
    this.skip(bytes);
    return this.#bytes.subarray(from, this.#offset);
  }

  /** A view of what was read since offset `from`. */
  since(from: number): Uint8Array {
    return this.#bytes.subarray(from, this.#offset);
  }

  /** A copy, for the caller to keep. */
  copy(bytes: number): Uint8Array {
    const from = this.#offset;
    this.skip(bytes);
    return kept(this.#bytes, from, this.#offset);
  }

  text(): string {
    const length = this.varint();
    const from = this.#offset;
    this.skip(length);
    const text = textIn(this.#bytes, from, this.#offset);
    if (text === undefined) throw new RangeError('invalid UTF-8');
    return text;
  }

  end(): void {
    if (!this.atEnd) throw new RangeError(`${this.#bytes.length - this.#offset} bytes left over`);
  }
}

/** The number that `ByteWriter.uint32` wrote at `at`. */
export const uint32At = (bytes: Uint8Array, at: number): number =>
  ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0;

/** The number that `ByteWriter.uint64` wrote at `at`. */
export const uint64At = (bytes: Uint8Array, at: number): bigint =>
  eightAt(bytes, at).getBigUint64(0);

const eightAt = (bytes: Uint8Array, at: number): DataView => {
  for (let i = 0; i < 8; i++) eight[i] = bytes[at + i]!;
  return eightView;
};

/** The number that `ByteWriter.varint` wrote at `at`. */
export const varintAt = (bytes: Uint8Array, at: number): number => {
  let low = 0;
  let next = at;
  for (let shift = 0; shift < 28; shift += 7) {
    const byte = bytes[next++]!;
    low |= (byte & 0x7f) << shift;
    if (byte < 0x80) return low;
  }
  let high = 0;
  for (let shift = 0; ; shift += 7) {
    const byte = bytes[next++]!;
    high |= (byte & 0x7f) << shift;
    if (byte < 0x80) return high * LOW_BITS + low;
  }
};

/** Whether the first `count` of `others` are at `at`; no view is made, which may cost a buffer. */
export const hasBytesAt = (
  bytes: Uint8Array,
  at: number,
  others: Uint8Array,
  count: number,
): boolean => {
  for (let i = 0; i < count; i++) if (bytes[at + i] !== others[i]) return false;
  return true;
};

export const sameBytes = (a: Uint8Array, b: Uint8Array): boolean =>
  a.length === b.length && hasBytesAt(a, 0, b, b.length);
