/** Writes the files of a backup, and sums up what the manifest says of each. */
import { createHash } from 'node:crypto';
import { open, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DATA_FILE_MODE } from '../../adapters/file-modes.ts';
import { FILE_HEAD } from '../../core/backup/backup.ts';
import type { BackupFile } from '../../core/backup/backup.ts';
import { readRecordBatches } from './backup-files.ts';
import type { RowBatches } from './merged-rows.ts';

/** So many finished entries, one after another. */
export type Entries = { readonly entries: Uint8Array; readonly records: number };

export type Written = Pick<BackupFile, 'records' | 'bytes' | 'sha256'>;

/** Where a backup puts its pages. */
export type RecordFiles = {
  /** Replaces the file. `isFinal` is asked at the end: only a final file is synced. */
  write(file: string, pages: AsyncIterable<Entries>, isFinal: () => boolean): Promise<Written>;
  /** Replaces the file by what `change` makes of its rows, and syncs it. */
  rewrite(file: string, change: (rows: RowBatches) => AsyncIterable<Entries>): Promise<Written>;
};

export const recordFilesIn = (dir: string): RecordFiles => ({
  write: (file, pages, isFinal) => writeRecordsFile(join(dir, file), pages, isFinal),
  rewrite: async (file, change) => {
    const path = join(dir, file);
    const earlier = `${path}.part`;
    await rename(path, earlier);
    const written = await writeRecordsFile(path, change(readRecordBatches(earlier)));
    await rm(earlier);
    return written;
  },
});

const writeRecordsFile = async (
  path: string,
  pages: AsyncIterable<Entries>,
  isFinal: () => boolean = () => true,
): Promise<Written> => {
  const sha256 = createHash('sha256');
  let [records, bytes] = [0, 0];
  const handle = await open(path, 'w', DATA_FILE_MODE);
  const append = async (part: Uint8Array): Promise<void> => {
    sha256.update(part);
    bytes += part.length;
    await handle.writeFile(part);
  };
  try {
    await append(FILE_HEAD);
    for await (const page of pages) {
      records += page.records;
      await append(page.entries);
    }
    if (isFinal()) await handle.sync();
  } finally {
    await handle.close();
  }
  return { records, bytes, sha256: sha256.digest('hex') };
};
