/**
 * Keeps a process from opening a data file that another container uses. Merely opening it is unsafe:
 * the lmdb package copies the last transaction id into the shared lock file without taking a lock,
 * which undoes any commit that the owner makes at that moment.
 *
 * So a process first claims the guard, an empty LMDB file that has no commits to lose. It serves as
 * the file lock that Node.js lacks.
 */
import type { RootDatabase } from 'lmdb';
import { claimFile, inUse, removeDrafts } from './lmdb-claim.ts';
import { ensureFile, ensureLockFile, matchAccess } from './lmdb-create.ts';
import { isDamagedFile, isEmpty } from './lmdb-file.ts';
import { openRoot } from './lmdb-open.ts';

/**
 * The free disk space needed to create the guard and its lock file. It has little margin, so that
 * a directory of an older release opens on a nearly full disk.
 */
const GUARD_BYTES = 32 * 1024;

const open = (guard: string): RootDatabase | undefined =>
  openRoot({ path: guard, noSubdir: true, overlappingSync: false });

const isUnusable = (guard: string): boolean => isEmpty(guard) || isDamagedFile(guard);

/**
 * Claims the guard of the data file at `path`, and returns a function that releases it. Throws
 * DataDirectoryError if it has an owner.
 */
export const takeGuard = (path: string): (() => void) => {
  // Containers run on Linux. Elsewhere, the lock of the directory reaches every process.
  if (process.platform !== 'linux') return () => undefined;
  const guard = `${path}-guard`;
  // Replacing a guard is safe even while it has an owner, since the claim is in its lock file.
  ensureFile(guard, {
    isNeeded: isUnusable,
    neededBytes: GUARD_BYTES,
    write: (draft) => {
      void open(draft)?.close();
      matchAccess(draft, path);
    },
  });
  ensureLockFile(guard);
  const root = open(guard);
  if (root === undefined) throw inUse(path);
  const release = (): void => void root.close();
  try {
    claimFile(root, path, () => removeDrafts(guard));
    return release;
  } catch (error) {
    release();
    throw error;
  }
};
