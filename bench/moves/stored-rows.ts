/** Reads the data directories of stopped nodes. */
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
