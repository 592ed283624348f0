/** Encodes results between nodes. A long list is encoded in slices, and decoded as it is used. */
import { ByteReader } from '../core/base/byte-reader.ts';
import { ByteWriter } from '../core/base/byte-writer.ts';
import { isBytes } from '../core/base/realms.ts';
import { eachOf } from '../core/base/slices.ts';
import type { Slices } from '../core/base/slices.ts';
import { Listing, countOfItems, eachItemOf, isList, isLong } from '../core/datatypes/listing.ts';
import type { ListResult } from '../core/datatypes/listing.ts';
import type { Result } from '../core/datatypes/results.ts';
import { bytes, list, oneOf, text, uint64 } from './binary.ts';
import type { Form } from './binary.ts';

/** The lists in a result may be nested this deep. */
const DEPTH_MAX = 64;

const KINDS = ['nothing', 'integer', 'bytes', 'status', 'error', 'array', 'set', 'map'] as const;
const kind = oneOf(...KINDS);

/** The items of this list stay encoded as in a peer message. */
class EncodedList extends Listing {
  readonly encoded: Uint8Array;

  constructor(type: ListResult['type'], count: number, encoded: Uint8Array) {
    function* each(): Generator<Result> {
      for (const reader = new ByteReader(encoded); !reader.atEnd;) yield read(reader, 1);
    }
    super({ type, count, bytes: encoded.length - 2 * count, heldBytes: encoded.length, each });
    this.encoded = encoded;
  }
}

const checkDepth = (depth: number): void => {
  if (depth >= DEPTH_MAX) throw new RangeError('a result is nested too deeply');
};

const write = (writer: ByteWriter, result: Result, depth: number): void => {
  if (result === null) return kind.write(writer, 'nothing');
  if (typeof result === 'bigint') {
    kind.write(writer, 'integer');
    return uint64.write(writer, BigInt.asUintN(64, result));
  }
  if (isBytes(result)) {
    kind.write(writer, 'bytes');
    return bytes.write(writer, result);
  }
  kind.write(writer, result.type);
  if ('text' in result) return text.write(writer, result.text);
  checkDepth(depth);
  writer.varint(countOfItems(result));
  if (result instanceof EncodedList) return writer.raw(result.encoded);
  for (const item of eachItemOf(result)) write(writer, item, depth + 1);
};

const read = (reader: ByteReader, depth: number): Result => {
  const type = kind.read(reader);
  if (type === 'nothing') return null;
  if (type === 'integer') return BigInt.asIntN(64, uint64.read(reader));
  if (type === 'bytes') return bytes.read(reader);
  if (type === 'status' || type === 'error') return { type, text: text.read(reader) };
  checkDepth(depth);
  const count = reader.varint();
  if (depth > 0 || !isLong(count)) {
    const items: Result[] = [];
    // A false count allocates nothing: reading beyond the end throws.
    while (items.length < count) items.push(read(reader, depth + 1));
    return { type, items };
  }
  const from = reader.offset;
  for (let left = count; left > 0; left--) skip(reader, 1);
  return new EncodedList(type, count, new Uint8Array(reader.since(from)));
};

/** Skips one result, and throws wherever `read` would. */
const skip = (reader: ByteReader, depth: number): void => {
  const type = kind.read(reader);
  if (type === 'bytes') reader.skip(reader.varint());
  else if (type === 'integer') reader.skip(8);
  else if (type === 'status' || type === 'error') text.read(reader);
  else if (type !== 'nothing') {
    checkDepth(depth);
    for (let left = reader.varint(); left > 0; left--) skip(reader, depth + 1);
  }
};

export const results: Form<readonly Result[]> = list({
  write: (writer, result) => write(writer, result, 0),
  read: (reader) => read(reader, 0),
});

/** Encodes the long lists among the results, so that a message only has to copy their bytes. */
export function* encodedAhead(all: readonly Result[]): Slices<readonly Result[]> {
  const ahead = [...all];
  for (const [at, result] of all.entries()) {
    if (!isList(result) || !isLong(countOfItems(result))) continue;
    const writer = new ByteWriter();
    yield* eachOf(eachItemOf(result), (item) => write(writer, item, 1));
    ahead[at] = new EncodedList(result.type, countOfItems(result), writer.take());
  }
  return ahead;
}
