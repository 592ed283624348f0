/** Reads what byte-writer.ts wrote. */
import { float64At, kept, textIn, uint32At, uint64At, varintAt } from './bytes.ts';
import { byteString, hexOf } from './ids.ts';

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

  /** The number of bytes up to the end. */
  get left(): number {
    return this.#end - this.#offset;
  }

  get atEnd(): boolean {
    return this.#offset === this.#end;
  }

  byte(): number {
    if (this.#offset >= this.#end) throw new RangeError(`1 byte wanted at ${this.#offset}`);
    return this.#bytes[this.#offset++]!;
  }

  uint32(): number {
    const at = this.#offset;
    this.skip(4);
    return uint32At(this.#bytes, at);
  }

  float64(): number {
    this.skip(8);
    return float64At(this.#bytes, this.#offset - 8);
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
    const from = this.#offset;
    this.skip(bytes);
    return hexOf(this.#bytes, from, bytes);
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
