/**
 * Notices that an open file has lost its name. Such a file takes writes as before, but nobody will
 * ever read them.
 */
import { closeSync, fstatSync, openSync, statSync } from 'node:fs';
import { once } from './once.ts';

export type HeldFile = {
  /** Throws if the file was deleted, or if another file has its name now. */
  readonly check: () => void;
  readonly close: () => void;
};

/**
 * Holds the file that is at `path` now. Only inode numbers are compared, since a file system may
 * change a file's device number or times. Some systems renumber inodes too, so the descriptor's
 * number is read again for each check.
 */
export const holdFile = (path: string): HeldFile => {
  const descriptor = openSync(path, 'r');
  const isSame = (): boolean =>
    statSync(path, { bigint: true }).ino === fstatSync(descriptor, { bigint: true }).ino;
  // Windows replaces no open file, and a few file systems give a name and its descriptor different numbers.
  const isComparable = process.platform !== 'win32' && isSame();
  return {
    check: () => {
      if (!isComparable) return void statSync(path);
      // The second comparison rules out a renumbering between the two reads of the first.
      if (isSame() || isSame()) return;
      throw new Error(
        `${path} was replaced by another file while it was open. Stop a node before you change its data directory`,
      );
    },
    close: once(() => closeSync(descriptor)),
  };
};
