/**
 * CBOR by cbor-x, with the settings that other decoders understand: plain maps, plain byte strings,
 * no records, no tags.
 *
 * Read bytes from strangers with `readCbor` (gate.ts): the decoder here accepts too much. It does
 * refuse a count that the bytes cannot hold. cbor-x's size limits are left alone, since they hold for
 * the entire process, the user's own use of cbor-x included.
 */
import { Decoder, Encoder } from 'cbor-x';
import { plainView, utf8 } from '../core/base/bytes.ts';
import { inThisRealm } from '../core/base/realms.ts';

const OPTIONS = {
  // The defaults write tags that only cbor-x reads.
  useRecords: false,
  tagUint8Array: false,
  mapsAsObjects: true,
  // The shortest map heads, instead of 16-bit counts.
  variableMapSize: true,
  // A decoded byte string must neither keep its frame alive nor change with it.
  copyBuffers: true,
};

/** Under jsdom, even the bytes that Node.js makes for us are of another realm. */
const HAS_ONE_REALM = utf8.encode('') instanceof Uint8Array;

const encoder = new Encoder({ ...OPTIONS });
const decoder = new Decoder({ ...OPTIONS });

/**
 * The CBOR of plain data: numbers, bigints, text, bytes, booleans, null, arrays, objects. A number
 * beyond 2^32 becomes a float unless it is given as a bigint. The caller may keep the result.
 */
export const encodeCbor = (value: unknown): Uint8Array =>
  encoder.encode(HAS_ONE_REALM ? value : inThisRealm(value));

/** Throws on what is not CBOR. Bytes in the result are copies; 64-bit integers are bigints. */
export const decodeCbor = (bytes: Uint8Array): unknown =>
  // A view, because cbor-x adds a property to its input.
  decoder.decode(plainView(bytes));
