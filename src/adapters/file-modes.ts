/** Keeps stored data from the machine's other users. The umask decides what the group may do. */
import { chmodSync, statSync } from 'node:fs';

/** The mode with which data files and backups are created. */
export const DATA_FILE_MODE = 0o660;

const OTHERS = 0o007;

/** Removes the permissions of "others" from a file, if this process may. */
export const closeToOthers = (path: string): void => {
  try {
    const mode = statSync(path).mode & 0o7777;
    if ((mode & OTHERS) !== 0) chmodSync(path, mode & ~OTHERS);
  } catch {
    // The file belongs to another user, or its file system has no modes.
  }
};
