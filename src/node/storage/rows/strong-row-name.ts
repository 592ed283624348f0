/** The name and the checksum of an acceptor's row in the table `strong` (strong-store.ts). */
import { ByteWriter } from '../../../core/base/byte-writer.ts';
import { uint32At } from '../../../core/base/bytes.ts';
import { fnv1aOfBytes } from '../../../core/base/fnv.ts';
import type { Key } from '../../../core/base/ids.ts';
import type { ShardId } from '../../../core/strong/epochs.ts';
import type { Digest } from '../../../ports/digest.ts';
import { shardKey } from '../../../wire/strong-messages.ts';
import { CHECKSUM_BYTES } from './stored.ts';

export const strongRowName = (shard: ShardId, key: Key): Uint8Array => {
  const writer = new ByteWriter();
  writer.byteString(shard);
  writer.byte(0);
  shardKey.write(writer, key);
  return writer.take();
};

export const strongChecksumOf = (digest: Digest, name: Uint8Array, body: Uint8Array): number =>
  (digest.crc32(body) ^ fnv1aOfBytes(name, 0)) >>> 0;

export const isSoundStrongRow = (digest: Digest, name: Uint8Array, row: Uint8Array): boolean => {
  const end = row.length - CHECKSUM_BYTES;
  return end > 0 && strongChecksumOf(digest, name, row.subarray(0, end)) === uint32At(row, end);
};
