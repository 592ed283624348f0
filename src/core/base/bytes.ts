/** Copies, compares and looks into bytes; what byte-writer.ts and byte-reader.ts share. */
import { Blocks } from './blocks.ts';
import { byteString } from './ids.ts';

export const utf8: { encode(text: string): Uint8Array } = new TextEncoder();
/** Typed by the one method used: a page does not have Node's type for it. */
export const strictUtf8: { decode(bytes: Uint8Array): string } = new TextDecoder('utf-8', {
  fatal: true,
  ignoreBOM: true,
});

/** Where small copies and what writers made lie. */
export const RESULTS = new Blocks(65_536, 8192);

/** Shared, to save making a DataView for every number. */
export const eight = new Uint8Array(8);
export const eightView = new DataView(eight.buffer);

/** Varints beyond the reach of bit operations are split here: four groups of seven bits. */
export const LOW_BITS = 2 ** 28;

/** Up to this many bytes, a loop copies faster than `set`. */
export const FEW_BYTES_MAX = 32;
/** Text up to this length is mostly ASCII names, which a loop handles faster than a codec. */
export const SHORT_TEXT_MAX = 64;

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

/**
 * The same bytes in a buffer of at most twice their size, for bytes that may wait long. A view keeps
 * all of its buffer alive: a socket's chunk, a block of `RESULTS`, or a slab of Buffer's pool.
 */
export const compacted = (bytes: Uint8Array): Uint8Array =>
  bytes.buffer.byteLength > 2 * bytes.length ? new Uint8Array(bytes) : bytes;

/** The number that `ByteWriter.uint32` wrote at `at`. */
export const uint32At = (bytes: Uint8Array, at: number): number =>
  ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0;

/** The number that `ByteWriter.uint64` wrote at `at`. */
export const uint64At = (bytes: Uint8Array, at: number): bigint =>
  eightAt(bytes, at).getBigUint64(0);

/** The number that `ByteWriter.float64` wrote at `at`. */
export const float64At = (bytes: Uint8Array, at: number): number =>
  eightAt(bytes, at).getFloat64(0);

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
