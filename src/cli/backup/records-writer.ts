/** Writes one file of a backup, and sums up what the manifest says of it. */
import { createHash } from 'node:crypto';
import { open } from 'node:fs/promises';
import { FILE_HEAD } from '../../core/backup/backup.ts';
import type { BackupFile } from '../../core/backup/backup.ts';

/** So many finished entries, one after another. */
export type Entries = { readonly entries: Uint8Array; readonly records: number };

export type Written = Pick<BackupFile, 'records' | 'bytes' | 'sha256'>;

/** Replaces the file at `path`. `isFinal` is asked at the end: only a final file is synced. */
export const writeRecordsFile = async (
  path: string,
  pages: AsyncIterable<Entries>,
  isFinal: () => boolean = () => true,
): Promise<Written> => {
  const sha256 = createHash('sha256');
  let [records, bytes] = [0, 0];
  const handle = await open(path, 'w');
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
