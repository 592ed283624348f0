/**
 * Makes files and their names survive a power cut, on every system. On macOS, Node's fsync asks the
 * drive to empty its cache (F_FULLFSYNC), which the system's own fsync does not.
 */
import { closeSync, existsSync, fsync, fsyncSync, mkdirSync, openSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { promisify } from 'node:util';
import { once } from './once.ts';

/** Windows flushes only a file that is open for writing. */
const FOR_WRITING = 'r+';

/** How Windows and some network file systems refuse to sync a folder, and all an unreadable one. */
const FOLDERS_NOT_SUPPORTED: ReadonlySet<string | undefined> = new Set([
  'EPERM',
  'EACCES',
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

/** Creates a folder unless it exists, and any missing parents. It is for its owner alone by default. */
export const createFolder = (path: string, mode = 0o700): void => {
  if (existsSync(path)) return;
  const parent = dirname(resolve(path));
  if (parent !== resolve(path)) createFolder(parent, 0o777);
  // Recursive, so that it is no error if another process was first.
  mkdirSync(path, { recursive: true, mode });
  syncFolder(parent);
};

const sync = (path: string, flags: string): void => {
  const descriptor = openSync(path, flags);
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
};
