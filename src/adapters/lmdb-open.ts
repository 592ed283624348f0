/**
 * Opens an LMDB file that another process may be closing. The last process to close a file destroys
 * the mutexes in its lock file, even if a second one is already opening it. LMDB creates them again
 * only when no process has the file open, so each one that finds them destroyed closes and retries.
 */
import { randomInt } from 'node:crypto';
import { openAsClass } from 'lmdb';
import type { RootDatabase, RootDatabaseOptionsWithPath } from 'lmdb';

/** The longest pause before each retry. The pauses are random, so that two processes drift apart. */
const BACKOFFS_MS = [4, 8, 16, 32, 64, 128, 256] as const;

/** What `openAsClass` returns. Its declared type has no constructor. */
type RootClass = {
  new (name: null, options: RootDatabaseOptionsWithPath & { readonly isRoot: true }): RootDatabase;
  readonly prototype: RootDatabase;
};

/** Returns undefined if another process keeps the file open with destroyed mutexes. */
export const openRoot = (options: RootDatabaseOptionsWithPath): RootDatabase | undefined => {
  for (const backoffMs of BACKOFFS_MS) {
    const root = tryOpen(options);
    if (root !== undefined) return root;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, randomInt(1, backoffMs));
  }
  return tryOpen(options);
};

const tryOpen = (options: RootDatabaseOptionsWithPath): RootDatabase | undefined => {
  // If its first transaction fails, `open` leaves the file open and returns nothing to close it with.
  const Root = openAsClass({ ...options }) as unknown as RootClass;
  try {
    return new Root(null, { ...options, isRoot: true });
  } catch (error) {
    void Root.prototype.close.call({ isRoot: true });
    // The lmdb package reports a write mutex that cannot be locked this way.
    if (String(error).includes('No transaction to renew')) return undefined;
    throw error;
  }
};
