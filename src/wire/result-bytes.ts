/** Encodes the results of OPERATED in CBOR (protocol.md), in slices before their frame is made. */
import { isBytes } from '../core/base/realms.ts';
import { BYTES_PER_STEP, ENTRY_STEPS, eachOf } from '../core/base/slices.ts';
import type { Slices } from '../core/base/slices.ts';
import { Listing, countOfItems, eachItemOf, isList, isLong } from '../core/datatypes/listing.ts';
import type { ListResult } from '../core/datatypes/listing.ts';
import type { Result } from '../core/datatypes/results.ts';
import { CborWriter } from './cbor-writer.ts';
import { encodeCbor } from './cbor.ts';
import { itemOfResult } from './operation-codec.ts';

const encoded = new WeakMap<readonly Result[], Uint8Array>();

export const isLongList = (result: Result): result is ListResult =>
  result instanceof Listing || (isList(result) && isLong(result.items.length));

/** Returns the encoding of `results`, or undefined until `encodeResults` has finished it. */
export const bytesOfResults = (results: readonly Result[]): Uint8Array | undefined =>
  encoded.get(results);

export function* encodeResults(results: readonly Result[]): Slices<void> {
  const writer = new CborWriter();
  writer.array(results.length);
  for (const result of results) {
    const bytes = isLongList(result) ? yield* bytesOfFlatList(result) : undefined;
    writer.item(bytes ?? encodeCbor(itemOfResult(result)));
    yield ENTRY_STEPS + (bytes?.length ?? 0) / BYTES_PER_STEP;
  }
  encoded.set(results, writer.take());
}

/** Returns undefined for a list that holds lists, which only a script makes. */
function* bytesOfFlatList(list: ListResult): Slices<Uint8Array | undefined> {
  const writer = new CborWriter();
  let isFlat = true;
  writer.array(1 + countOfItems(list));
  writer.ascii(list.type);
  yield* eachOf(eachItemOf(list), (item) => {
    if (isBytes(item)) writer.bytes(item);
    else if (isList(item)) isFlat = false;
    else writer.item(encodeCbor(itemOfResult(item)));
  });
  return isFlat ? writer.take() : undefined;
}
