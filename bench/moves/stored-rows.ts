/**
 * Reads the data directories of stopped nodes. A get cannot show that a new owner has a key, since
 * the other owners would answer with it.
 */
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { keyOfText, partitionId } from '../../src/core/base/ids.ts';
import { decodeStored, recordKey } from '../../src/node/storage/rows/stored.ts';
import type { Storage } from '../../src/ports/storage.ts';
import { openStorage } from '../../src/server/storage.ts';
import { sum } from '../support/numbers.ts';

const SAMPLE_ROWS = 256;

export const reading = async <T>(dir: string, read: (storage: Storage) => T): Promise<T> => {
  const storage = openStorage(dir);
  try {
    return read(storage);
  } finally {
    await new Promise<void>((resolve) => storage.close(resolve));
  }
};

/** The mean size of a row with its storage key. Rows of a fill differ by a few bytes. */
export const meanRowBytes = (dir: string): Promise<number> =>
  reading(dir, (storage) => {
    const rows = storage.range('records', { limit: SAMPLE_ROWS });
    return sum(rows.map(({ key, value }) => key.length + value.length)) / rows.length;
  });

/** Those of the keys, given by partition, for which `dir` has no intact row with `value`. */
export const keysMissingIn = (
  dir: string,
  keys: ReadonlyMap<number, readonly string[]>,
  value: Buffer,
): Promise<readonly string[]> =>
  reading(dir, (storage) => {
    const has = (partition: number, key: string): boolean => {
      const position = nodeDigest.md5(Buffer.from(key));
      const name = recordKey(partitionId(partition), position, keyOfText(key));
      const bytes = storage.get('records', name);
      const row = bytes && decodeStored(nodeDigest, bytes, name);
      if (row === undefined || row === 'corrupt') return false;
      return row.record.siblings.some(
        (sibling) => typeof sibling.value !== 'string' && value.equals(sibling.value),
      );
    };
    return [...keys].flatMap(([partition, list]) => list.filter((key) => !has(partition, key)));
  });
