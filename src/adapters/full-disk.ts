/** Decides whether an error came from a full disk, and says how much space to free. */
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { bytesText } from '../core/base/bytes-text.ts';
import { diskSpace } from './disk-space.ts';

/**
 * A file system may refuse writes while it still reports a little free space. This much is also
 * enough for a node to start.
 */
const FULL_BELOW_MIB = 4;

export const START_ADVICE: string = `free at least ${FULL_BELOW_MIB} MiB, and start again on the same directory`;

/** Describes the disk of `path` if it is full, and otherwise returns undefined. */
export const fullDiskAt = (path: string): string | undefined => {
  // A full disk may have kept the path from being created.
  if (!existsSync(path) && dirname(path) !== path) return fullDiskAt(dirname(path));
  try {
    const { freeBytes } = diskSpace(path);
    const isFull = freeBytes < FULL_BELOW_MIB * 2 ** 20;
    return isFull ? `the disk is full (${bytesText(freeBytes)} free)` : undefined;
  } catch {
    // A failed disk may refuse this too, which must not hide the first error.
    return undefined;
  }
};
