/** Encodes the field `content` of a value or a row in CBOR (protocol.md), once for all readers. */
import { BYTES_PER_STEP, ENTRY_STEPS, eachOf, whole } from '../core/base/slices.ts';
import type { Slices } from '../core/base/slices.ts';
import { countIn, entriesIn } from '../core/datatypes/collections.ts';
import { CborWriter } from './cbor-writer.ts';
import type { TypedContent } from './client-messages.ts';

const encoded = new WeakMap<TypedContent, Uint8Array>();

export function* encodedContent(content: TypedContent): Slices<Uint8Array> {
  const known = encoded.get(content);
  if (known !== undefined) return known;
  const writer = new CborWriter();
  if (content.type === 'counter') {
    writer.array(2);
    writer.ascii('integer');
    writer.ascii(String(content.value));
  } else {
    const width = content.type === 'map' || content.type === 'sorted-set' ? 2 : 1;
    writer.array(1 + width * countIn(content));
    writer.ascii(content.type);
    const write = (entry: readonly Uint8Array[]): void => entry.forEach((it) => writer.bytes(it));
    yield* eachOf(entriesIn(content), write, ENTRY_STEPS / 2);
  }
  const bytes = writer.take();
  encoded.set(content, bytes);
  yield 1 + bytes.length / BYTES_PER_STEP;
  return bytes;
}

export const bytesOfContent = (content: TypedContent): Uint8Array => whole(encodedContent(content));
