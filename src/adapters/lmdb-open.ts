/**
 * Opens an LMDB file, and retries if a race with another process has broken its lock file. LMDB
 * resets a lock file only when no other process has it open, so each failed attempt closes it.
 */
import { randomInt } from 'node:crypto';
import { openAsClass } from 'lmdb';
import type { RootDatabase, RootDatabaseOptionsWithPath } from 'lmdb';

/** The longest pause before each retry. The pauses are random, so that two processes drift apart. */
const BACKOFFS_MS = [4, 8, 16, 32, 64, 128, 256] as const;

/** The last process to close a file destroys its mutexes, even if another is already opening it. */
const DESTROYED_MUTEX = 'No transaction to renew';
/** The process that was initializing the lock file has died, or the file system cannot map it. */
const FAILED_SETUP = 'Attempting to setup locks';

/** What `openAsClass` returns. Its declared type has no constructor. */
type RootClass = {
  new (name: null, options: RootDatabaseOptionsWithPath & { readonly isRoot: true }): RootDatabase;
  readonly prototype: RootDatabase;
};

/** Returns undefined if another process keeps the file open with destroyed mutexes. */
export const openRoot = (options: RootDatabaseOptionsWithPath): RootDatabase | undefined => {
  for (let retries = 0; ; retries++) {
    try {
      return openOrClose(options);
    } catch (error) {
      const isDestroyed = String(error).includes(DESTROYED_MUTEX);
      const isTransient = isDestroyed || String(error).includes(FAILED_SETUP);
      const backoffMs = isTransient ? BACKOFFS_MS[retries] : undefined;
      if (backoffMs === undefined) {
        if (isDestroyed) return undefined;
        throw error;
      }
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, randomInt(1, backoffMs));
    }
  }
};

const openOrClose = (options: RootDatabaseOptionsWithPath): RootDatabase => {
  // If its first transaction fails, `open` leaves the file open and returns nothing to close it with.
  const Root = openAsClass({ ...options }) as unknown as RootClass;
  try {
    return new Root(null, { ...options, isRoot: true });
  } catch (error) {
    void Root.prototype.close.call({ isRoot: true });
    throw error;
  }
};
