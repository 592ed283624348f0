/** Creates LMDB's files so that a power loss, a full disk or a concurrent start does no harm. */
import { accessSync, chmodSync, constants, rmSync, statSync, writeFileSync } from 'node:fs';
import { constants as system } from 'node:os';
import { dirname } from 'node:path';
import { DataDirectoryError } from './data-lock.ts';
import { diskSpace } from './disk-space.ts';
import { draftOf } from './lmdb-claim.ts';
import { isEmpty } from './lmdb-file.ts';
import { keepOwner, replaceFile } from './replace-file.ts';

/** An upper bound for the size of a lock file. */
const LOCK_FILE_BYTES = 16 * 1024;

type NewFile = {
  readonly isNeeded: (path: string) => boolean;
  /** The free disk space that the file and its lock file need. */
  readonly neededBytes: number;
  readonly write: (draft: string) => void;
};

/**
 * Creates the file at `path` with `write`, if it `isNeeded`. The file gets its name once it is
 * whole: half of one would look damaged after a power loss.
 */
export const ensureFile = (path: string, { isNeeded, neededBytes, write }: NewFile): void => {
  if (!isNeeded(path)) return;
  refuseFullDisk(path, neededBytes);
  const draft = draftOf(path);
  try {
    write(draft);
    // The lock of the directory does not reach a node in another container, which may have been first.
    if (isNeeded(path)) replaceFile(draft, path);
  } catch (error) {
    // Such a node also deletes our draft.
    if (isNeeded(path) || !isMissingFile(error)) throw error;
  } finally {
    for (const file of [draft, `${draft}-lock`]) rmSync(file, { force: true });
  }
};

/** Makes sure that LMDB can write the lock file of `path`, since it kills the process otherwise. */
export const ensureLockFile = (path: string): void => {
  const lock = `${path}-lock`;
  if (!isEmpty(lock)) return accessSync(lock, constants.R_OK | constants.W_OK);
  refuseFullDisk(path, LOCK_FILE_BYTES);
  writeFileSync(lock, '', { flag: 'a' });
  matchAccess(lock, path);
};

/**
 * Copies the mode and owner of `existing` to `created`, so that a node can still open its files
 * after another user, such as root, has run an offline command on them.
 */
export const matchAccess = (created: string, existing: string): void => {
  const [actual, wanted] = [statSync(created), statSync(existing)];
  const user = process.getuid?.();
  // A data file that is read-only for now must not leave a read-only lock file behind.
  const mode = (wanted.mode & 0o777) | 0o600;
  if (actual.uid === user && actual.mode !== wanted.mode) chmodSync(created, mode);
  if (user === 0) keepOwner(created, wanted);
};

/** LMDB gives the number of a system error, and Node.js its name. */
const isMissingFile = (error: unknown): boolean => {
  const { code } = error as { readonly code?: unknown };
  return code === 'ENOENT' || code === system.errno.ENOENT;
};

/** LMDB maps the files it creates: if the disk has no space for them, the system kills the process. */
const refuseFullDisk = (path: string, neededBytes: number): void => {
  const { freeBytes } = diskSpace(dirname(path));
  if (freeBytes >= neededBytes) return;
  const reason = `only ${freeBytes} bytes are free on its disk, and it needs ${neededBytes}`;
  throw new DataDirectoryError({ type: 'unusable', path, reason });
};
