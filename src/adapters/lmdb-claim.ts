/**
 * Gives an LMDB file to one process. The lock of the data directory does not reach from one
 * container to another, or to the host, but LMDB's own locks do. Two rules use them:
 *
 * - The process with an entry in LMDB's reader table owns the file.
 * - Only a draft replaces the file, and a new owner deletes all drafts. So a file that is still in
 *   place after that stays in place.
 */
import { randomUUID } from 'node:crypto';
import { readdirSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { RootDatabase, Transaction } from 'lmdb';
import { DataDirectoryError } from './data-lock.ts';

export const inUse = (path: string): DataDirectoryError =>
  new DataDirectoryError({ type: 'locked', path, pid: undefined });

/**
 * Makes this process the owner until `root` is closed, and then calls `prepare`, which may open
 * tables. Throws DataDirectoryError if the file has an owner.
 */
export const claimFile = <T>(root: RootDatabase, path: string, prepare: () => T): T => {
  // Opening a table ends the shared read transaction, so a separate one holds the entry meanwhile.
  const entry = takeFirstEntry(root);
  if (entry === undefined) throw inUse(path);
  try {
    // Linux frees the write lock if a waiter dies whose pid, in its own container, equals the
    // holder's. Two processes can then both take an entry, and at least the later one sees that.
    if (countEntries(root) !== 1) throw inUse(path);
    const prepared = prepare();
    // This read takes the entry that all later reads reuse.
    root.getStats();
    return prepared;
  } finally {
    entry.done();
  }
};

const countEntries = (root: RootDatabase): number =>
  root.readerList().match(/^ *\d+ /gm)?.length ?? 0;

const takeFirstEntry = (root: RootDatabase): Transaction | undefined => {
  try {
    // The write lock makes the check and the entry one step. An entry with our own pid counts
    // too, since each container has a process 1.
    return root.transactionSync(() =>
      countEntries(root) > 0 ? undefined : root.useReadTransaction(),
    );
  } catch (error) {
    // The lmdb package fails this way, after ten seconds, if a process with our pid has read the
    // file and still has it open. Releases up to 0.5.0 have no entry while they open their tables.
    if (error instanceof TypeError) return undefined;
    throw error;
  }
};

/**
 * Returns a new name for a file that may replace `path`. The draft must exist while its writer owns
 * that file, or before its writer finds that there is none.
 */
export const draftOf = (path: string): string => `${path}.new-${randomUUID()}`;

const DRAFT = /^(.*)\.new-[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}(?:-lock)?$/;

/** Deletes the drafts of `path` and their lock files, including those that a crash left behind. */
export const removeDrafts = (path: string): void => {
  const directory = dirname(path);
  for (const name of namesIn(directory)) {
    if (DRAFT.exec(name)?.[1] === basename(path)) rmSync(join(directory, name), { force: true });
  }
};

const namesIn = (directory: string): readonly string[] => {
  try {
    return readdirSync(directory);
  } catch (error) {
    // A node can run in a directory that it may not list.
    if ((error as NodeJS.ErrnoException).code === 'EACCES') return [];
    throw error;
  }
};
