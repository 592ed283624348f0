/**
 * Estimates the bytes of records in a partition, for plans. The size of the data file would not do:
 * it includes free pages, Merkle trees and the write log.
 */
import type { PartitionId } from '../../../core/base/ids.ts';
import { encodeRecord } from '../../../core/record/record-bytes.ts';
import { SHARING_BYTES_MAX } from '../../../ports/storage.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import { reachOf } from '../../storage/rows/stored.ts';

const PARTITIONS = 8;
const RECORDS = 64;

/**
 * Samples some of the partitions in `held`; undefined if they are empty. Rows are sorted by
 * position, and positions are spread evenly, so how far the first rows reach tells how many there
 * are. Large records are counted where storage tells their bytes: a few of them may outweigh
 * millions of others, and a sample has none of them or too many.
 */
export const bytesPerPartition = (
  store: Pick<RecordStore, 'recordsFrom' | 'largeBytes' | 'partitionsHeld'>,
  held: readonly PartitionId[],
  partitions: number,
): number | undefined => {
  const stride = Math.max(1, Math.floor(held.length / PARTITIONS));
  const sample = held.filter((_, index) => index % stride === 0).slice(0, PARTITIONS);
  const { largeBytes } = store;
  const sampledMax = largeBytes === undefined ? Infinity : SHARING_BYTES_MAX;
  let [bytes, share] = [0, 0];
  for (const partition of sample) {
    const { entries, next } = store.recordsFrom(partition, undefined, RECORDS);
    for (const { record } of entries) {
      const length = record === 'corrupt' ? 0 : encodeRecord(record, 'with-values').length;
      if (length <= sampledMax) bytes += length;
    }
    share += next === undefined ? 1 : reachOf(next, partitions, 0);
  }
  // Also of partitions that this node fills or gives away.
  const large = (largeBytes ?? 0) / Math.max(held.length, store.partitionsHeld().size);
  return bytes + large === 0 ? undefined : Math.round(bytes / share + large);
};
