/** Reads all that a node has stored, as `compact` writes it into a new file. */
import { earliestExpiryIn, encodeForm } from '../../core/record/record-bytes.ts';
import { withoutExpired } from '../../core/record/record.ts';
import type { Digest } from '../../ports/digest.ts';
import { STORAGE_TABLES } from '../../ports/storage.ts';
import type { Storage, StorageEntry, StorageOp } from '../../ports/storage.ts';
import {
  decodeStored,
  eachEntry,
  encodeStored,
  isRecordKey,
  keyOfRecordKey,
  recordBytesIn,
} from './stored.ts';

/** A batch ends with the row that reaches this size. */
const BATCH_BYTES = 8 * 2 ** 20;

/**
 * The rows of all tables in key order, in batches for one commit each. Read through the write log,
 * they hold nothing that was deleted or overwritten. Values that expired by `passedMs` lose their
 * bytes (RULES A15). Damaged rows come as they are, so that a check of the copy finds them.
 */
export function* liveRows(
  storage: Storage,
  digest: Digest,
  passedMs: number,
): Generator<readonly StorageOp[]> {
  let batch: StorageOp[] = [];
  let bytes = 0;
  for (const table of STORAGE_TABLES) {
    for (const entry of eachEntry(storage, table, {})) {
      const value = table === 'records' ? sweptRow(digest, entry, passedMs) : entry.value;
      batch.push({ type: 'put', table, key: entry.key, value });
      bytes += entry.key.length + value.length;
      if (bytes < BATCH_BYTES) continue;
      yield batch;
      batch = [];
      bytes = 0;
    }
  }
  yield batch;
}

const sweptRow = (digest: Digest, { key, value }: StorageEntry, passedMs: number): Uint8Array => {
  const row = decodeStored(digest, value, key);
  if (row === 'corrupt' || !isRecordKey(key)) return value;
  if (earliestExpiryIn(recordBytesIn(value)) > passedMs) return value;
  const form = encodeForm(withoutExpired(row.record, passedMs), 'with-values');
  return encodeStored(digest, keyOfRecordKey(key), { form, me: row.me, hash: row.hash }).bytes;
};
