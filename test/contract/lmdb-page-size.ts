import { closeSync, openSync, readSync } from 'node:fs';
import { META } from '../../src/adapters/lmdb-pages.ts';

/** LMDB uses the page size of the system that created the file: 16 KiB on Apple silicon. */
export const pageBytesOf = (path: string): number => {
  const meta = Buffer.alloc(META.end);
  const file = openSync(path, 'r');
  readSync(file, meta);
  closeSync(file);
  return meta.readUInt32LE(META.pageBytes);
};
