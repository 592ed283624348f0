/** Replaces a file at once and for good, and keeps it accessible to the same users. */
import { chmodSync, chownSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { syncFile, syncFolder } from './sync-to-disk.ts';

/**
 * Moves `draft` to `path`, with the mode and owner of the old file: the node may run as another
 * user than the operator. Throws the system's error, and then `path` is whole, old or new.
 */
export const replaceFile = (draft: string, path: string): void => {
  syncFile(draft);
  const old = statSync(path, { throwIfNoEntry: false });
  if (old !== undefined) {
    keepOwner(draft, old);
    chmodSync(draft, old.mode & 0o7777);
  }
  renameSync(draft, path);
  syncFolder(dirname(path));
};

/** Writes `text` by `replaceFile`. A new file is for its owner alone. */
export const writePrivateFile = (path: string, text: string): void => {
  const draft = `${path}.${process.pid}`;
  try {
    rmSync(draft, { force: true });
    writeFileSync(draft, text, { mode: 0o600, flag: 'wx' });
    replaceFile(draft, path);
  } finally {
    rmSync(draft, { force: true });
  }
};

/** Gives `draft` the owner of `old`. Throws the system's error if that user could not read it. */
export const keepOwner = (
  draft: string,
  old: { readonly uid: number; readonly gid: number },
): void => {
  const { uid, gid } = statSync(draft);
  if (uid === old.uid && gid === old.gid) return;
  try {
    chownSync(draft, old.uid, old.gid);
  } catch (error) {
    // Only the group could not be set: the owner can read the file all the same.
    if (uid !== old.uid) throw error;
  }
};
