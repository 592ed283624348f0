/**
 * Makes files and their names survive a power cut, on every system. On macOS, Node's fsync asks the
 * drive to empty its cache (F_FULLFSYNC), which the system's own fsync does not.
 */
import { closeSync, fsync, fsyncSync, openSync } from 'node:fs';
import { promisify } from 'node:util';
import { once } from './once.ts';

/** Windows flushes only a file that is open for writing. */
const FOR_WRITING = 'r+';

/** How Windows, and some network file systems elsewhere, refuse to sync a folder. */
const FOLDERS_NOT_SUPPORTED: ReadonlySet<string | undefined> = new Set([
  'EPERM',
  'EISDIR',
  'EINVAL',
  'EBADF',
  'ENOTSUP',
]);

/** Writes the content of an existing file to the disk. Throws the system's error. */
export const syncFile = (path: string): void => sync(path, FOR_WRITING);

export type FileSyncer = { readonly sync: () => Promise<void>; readonly close: () => void };

/**
 * Keeps a file open, to do the same as `syncFile` without blocking the event loop. A sync then needs
 * only one job of the thread pool, and no free file descriptor.
 */
export const openSyncer = (path: string): FileSyncer => {
  const descriptor = openSync(path, FOR_WRITING);
  return { sync: () => promisify(fsync)(descriptor), close: once(() => closeSync(descriptor)) };
};

/** Writes the names in a folder to the disk, where the system can. Throws its other errors. */
export const syncFolder = (path: string): void => {
  try {
    sync(path, 'r');
  } catch (error) {
    if (!FOLDERS_NOT_SUPPORTED.has((error as NodeJS.ErrnoException).code)) throw error;
  }
};

const sync = (path: string, flags: string): void => {
  const descriptor = openSync(path, flags);
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
};
