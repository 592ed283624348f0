/** Writes the store's own binary forms: records, contexts, storage keys, frames between nodes. */
import { Scratch } from './blocks.ts';
import {
  FEW_BYTES_MAX,
  LOW_BITS,
  RESULTS,
  SHORT_TEXT_MAX,
  eight,
  eightView,
  utf8,
} from './bytes.ts';
import { writeHex } from './ids.ts';

/** Bit operations end here. */
const INT_MAX = 2 ** 31 - 1;

const NO_ROOM = new Scratch(0);

/** The buffer of the last writer, for the next one to reuse. */
let spare: Scratch | undefined;
const SCRATCH_BYTES = 1024;
/** Enough for a value of the default maximum size. A new buffer would quadruple the garbage of its row. */
const SCRATCH_BYTES_MAX = 4 * 2 ** 20;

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

  /** `copy`: room for the result, of its length, if it is not to lie among the others. */
  take(copy: Uint8Array = RESULTS.room(this.#length)): Uint8Array {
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

const isShortAscii = (text: string): boolean => {
  if (text.length > SHORT_TEXT_MAX) return false;
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) >= 0x80) return false;
  return true;
};
