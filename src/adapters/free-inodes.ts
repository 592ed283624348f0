/** Counts the files that a file system can still create. */
import { existsSync, statfsSync } from 'node:fs';
import { dirname } from 'node:path';

/** `path` need not exist. Returns undefined if the count is unknown, or has no limit, as on Btrfs. */
export const freeInodesAt = (path: string): number | undefined => {
  if (!existsSync(path) && dirname(path) !== path) return freeInodesAt(dirname(path));
  try {
    const { files, ffree } = statfsSync(path);
    return files > 0 ? ffree : undefined;
  } catch {
    return undefined;
  }
};
