/** Creates LMDB's files so that a power loss, a full disk or a concurrent start does no harm. */
import {
  accessSync,
  chmodSync,
  constants,
  existsSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { constants as system } from 'node:os';
import { dirname } from 'node:path';
import { DataDirectoryError } from './data-lock.ts';
import { diskSpace } from './disk-space.ts';
import { draftOf } from './lmdb-claim.ts';
import { keepOwner, replaceFile } from './replace-file.ts';

/** More than the files of an empty store need. */
const FIRST_FILES_BYTES = 1024 ** 2;

export const isEmpty = (path: string): boolean => !existsSync(path) || statSync(path).size === 0;

/**
 * Creates the file at `path` with `write`, if it `isNeeded`. The file gets its name once it is
 * whole: half of one would look damaged after a power loss.
 */
export const ensureFile = (
  path: string,
  isNeeded: (path: string) => boolean,
  write: (draft: string) => void,
): void => {
  if (!isNeeded(path)) return;
  refuseFullDisk(path);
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
  refuseFullDisk(path);
  writeFileSync(lock, '', { flag: 'a' });
  matchAccess(lock, path);
};

/** An operator may inspect the files of a node that runs as another user, who needs any new file. */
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

/** LMDB maps the files it creates: if there is no room for them, the system kills the process. */
const refuseFullDisk = (path: string): void => {
  const { freeBytes } = diskSpace(dirname(path));
  if (freeBytes >= FIRST_FILES_BYTES) return;
  const reason = `only ${freeBytes} bytes are free on its disk`;
  throw new DataDirectoryError({ type: 'unusable', path, reason });
};
