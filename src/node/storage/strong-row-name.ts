/** Names an acceptor's row of a key in the table `strong` (strong-store.ts). */
import { ByteWriter } from '../../core/base/byte-writer.ts';
import type { Key } from '../../core/base/ids.ts';
import type { ShardId } from '../../core/strong/epochs.ts';
import { shardKey } from '../../wire/strong-messages.ts';

export const strongRowName = (shard: ShardId, key: Key): Uint8Array => {
  const writer = new ByteWriter();
  writer.byteString(shard);
  writer.byte(0);
  shardKey.write(writer, key);
  return writer.take();
};
