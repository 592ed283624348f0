/** Changes the data file of a stopped node, as a faulty disk would. */
import * as assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openLmdbStorage } from '../../src/adapters/lmdb-storage.ts';

/** Lets `change` edit the bytes of the file. */
export const editFile = (dataDir, change) => {
  const path = join(dataDir, 'coterie.mdb');
  const bytes = readFileSync(path);
  change(bytes);
  writeFileSync(path, bytes);
};

/** Flips a bit of the last byte of `text`, wherever the file has it. */
export const flipIn = (dataDir, text) =>
  editFile(dataDir, (bytes) => {
    assert.ok(bytes.includes(text), `the file has ${text}`);
    for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) {
      bytes[at + text.length - 1] ^= 1;
    }
  });

/** Commits the operations that `opsOf` makes of the storage, past the log and the checksums. */
export const editRows = async (dataDir, opsOf) => {
  const storage = openLmdbStorage(dataDir);
  try {
    await new Promise((done) => storage.commit(opsOf(storage), done));
  } finally {
    await new Promise((done) => storage.close(done));
  }
};

export const rowsOf = async (dataDir, table) => {
  const storage = openLmdbStorage(dataDir);
  const rows = storage.range(table, { limit: 100_000 });
  await new Promise((done) => storage.close(done));
  return rows.map((row) => ({ table, ...row }));
};

export const flipped = (bytes, at = bytes.length - 1, bit = 0) =>
  Uint8Array.from(bytes, (byte, index) => (index === at ? byte ^ (1 << bit) : byte));
