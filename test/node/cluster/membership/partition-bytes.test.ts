/** What a plan says of the bytes that move, against what lies there. */
import * as assert from 'node:assert/strict';
import { partitionId } from '../../../../src/core/base/ids.ts';
import type { PartitionId } from '../../../../src/core/base/ids.ts';
import { encodeRecord } from '../../../../src/core/record/record-bytes.ts';
import { EMPTY_RECORD } from '../../../../src/core/record/record.ts';
import { bytesPerPartition } from '../../../../src/node/cluster/membership/partition-bytes.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { suite } from '../../../suite.ts';
import { recordOf } from '../../storage/store/store-bench.ts';

const plans = suite('bytes of a partition');

const PARTITIONS = 256;
const EACH = encodeRecord(EMPTY_RECORD, 'with-values').length;
const HELD = Array.from({ length: 192 }, (_, i) => partitionId(i));

/** Partitions of `records` records each, at random positions in them. */
const storeOf = (records: number, looked: PartitionId[] = []) => ({
  largeBytes: undefined,
  partitionsHeld: () => new Set(HELD),
  recordsFrom: (partition: PartitionId, _: unknown, limit: number) => {
    looked.push(partition);
    const random = randomStream(partition, 'positions');
    const ringKeys = Array.from({ length: records }, () => random.fraction())
      .sort((a, b) => a - b)
      .map((fraction) => {
        const ringKey = new Uint8Array(16);
        new DataView(ringKey.buffer).setBigUint64(
          0,
          BigInt(Math.floor(((partition + fraction) / PARTITIONS) * 2 ** 48)) << 16n,
        );
        return ringKey;
      });
    const entries = ringKeys.slice(0, limit).map((ringKey) => ({ ringKey, record: EMPTY_RECORD }));
    return records > limit ? { entries, next: entries.at(-1)!.ringKey } : { entries };
  },
});

plans('are counted where there are few, and estimated within a tenth where there are many', () => {
  assert.equal(bytesPerPartition(storeOf(0), HELD, PARTITIONS), undefined);
  assert.equal(bytesPerPartition(storeOf(0), [], PARTITIONS), undefined);
  assert.equal(bytesPerPartition(storeOf(20), HELD, PARTITIONS), 20 * EACH);
  for (const records of [400, 5000, 40_000]) {
    const looked: PartitionId[] = [];
    const found = bytesPerPartition(storeOf(records, looked), HELD, PARTITIONS)!;
    assert.ok(Math.abs(found / (records * EACH) - 1) < 0.1, `${found} of ${records * EACH}`);
    assert.equal(looked.length, 8);
  }
});

plans('count large records among many small ones, whether or not the sample has one', () => {
  const large = recordOf(1, new Uint8Array(500_000));
  const small = storeOf(5000);
  const expected = bytesPerPartition(small, HELD, PARTITIONS)! + 2_000_000;
  const largeBytes = 2_000_000 * HELD.length;
  assert.equal(bytesPerPartition({ ...small, largeBytes }, HELD, PARTITIONS), expected);
  const recordsFrom: typeof small.recordsFrom = (...asked) => {
    const page = small.recordsFrom(...asked);
    return { ...page, entries: [...page.entries, { ...page.entries[0]!, record: large }] };
  };
  assert.equal(
    bytesPerPartition({ ...small, largeBytes, recordsFrom }, HELD, PARTITIONS),
    expected,
  );
});

plans.run();
