/**
 * Writes CBOR (RFC 8949) item by item, for the most frequent messages: no arrays or maps are built
 * only to be encoded.
 *
 *   array(2) uint(3) ascii('a')     82 03 61 61
 */
import { ByteWriter } from '../core/base/byte-writer.ts';

export const UINT = 0;
export const BYTES = 2;
export const TEXT = 3;
export const ARRAY = 4;
export const MAP = 5;

/** The type of an item and its argument: a value up to 2^53 - 1, a length or a count. */
export const writeHead = (writer: ByteWriter, major: number, argument: number): void => {
  const first = major << 5;
  if (argument < 24) writer.byte(first | argument);
  else if (argument < 0x100) {
    writer.byte(first | 24);
    writer.byte(argument);
  } else if (argument < 0x10000) {
    writer.byte(first | 25);
    writer.uint16(argument);
  } else if (argument < 0x100000000) {
    writer.byte(first | 26);
    writer.uint32(argument);
  } else {
    writer.byte(first | 27);
    writer.uint53(argument);
  }
};

export class CborWriter {
  readonly #writer = new ByteWriter();

  uint(value: number): void {
    writeHead(this.#writer, UINT, value);
  }

  bytes(bytes: Uint8Array): void {
    writeHead(this.#writer, BYTES, bytes.length);
    this.#writer.raw(bytes);
  }

  /** The head of a byte string whose bytes the caller puts in later. Returns where they belong. */
  gap(length: number): number {
    writeHead(this.#writer, BYTES, length);
    return this.#writer.length;
  }

  /** Bytes, one for each char 0-255 of `text`. */
  byteString(text: string): void {
    writeHead(this.#writer, BYTES, text.length);
    this.#writer.byteString(text);
  }

  /** ASCII text only, such as node ids and words of the protocol. */
  ascii(text: string): void {
    writeHead(this.#writer, TEXT, text.length);
    this.#writer.byteString(text);
  }

  /** `length` items follow. */
  array(length: number): void {
    writeHead(this.#writer, ARRAY, length);
  }

  /** `entries` pairs of key and value follow. */
  map(entries: number): void {
    writeHead(this.#writer, MAP, entries);
  }

  /** An item already encoded. */
  item(encoded: Uint8Array): void {
    this.#writer.raw(encoded);
  }

  take(): Uint8Array {
    return this.#writer.take();
  }
}
