/**
 * Notices that an open data file has lost its name or its content. Such a file takes writes as
 * before, but they, or the writes before them, are gone at the next start.
 */
import { closeSync, fstatSync, openSync, readSync, statSync } from 'node:fs';
import { META, numberAt } from './lmdb-pages.ts';
import { once } from './once.ts';

export type HeldFile = {
  /** Throws if the file was deleted, or if another file has its name now. */
  readonly checkName: () => void;
  /** Throws if the file was overwritten in place. Call it before and after each commit. */
  readonly checkContent: () => void;
  readonly close: () => void;
};

const ADVICE = 'Stop a node before you change its data directory';

/** Holds the LMDB file that is at `path` now. */
export const holdFile = (path: string): HeldFile => {
  const descriptor = openSync(path, 'r');
  return {
    checkName: nameCheck(path, descriptor),
    checkContent: contentCheck(path, descriptor),
    close: once(() => closeSync(descriptor)),
  };
};

/** A Btrfs snapshot keeps the inode numbers of its original, and differs only in its device. */
const IDENTITY = ['ino', 'dev'] as const;

/** A file system may renumber its inodes and devices, so each check reads the descriptor's again. */
const nameCheck = (path: string, descriptor: number): HeldFile['checkName'] => {
  const agreeing = (): readonly string[] => {
    const named = statSync(path, { bigint: true });
    const held = fstatSync(descriptor, { bigint: true });
    return IDENTITY.filter((field) => named[field] === held[field]);
  };
  // Windows replaces no open file, and a few file systems give a name and its descriptor different numbers.
  const compared = process.platform === 'win32' ? [] : agreeing();
  const isSame = (): boolean => {
    const fields = agreeing();
    return compared.every((field) => fields.includes(field));
  };
  return () => {
    // The second comparison rules out a renumbering between the two reads of the first.
    if (isSame() || isSame()) return;
    throw new Error(`${path} was replaced by another file while it was open. ${ADVICE}`);
  };
};

/**
 * A commit raises the transaction id by one. A leap far beyond that shows a copy that was made
 * before a compaction, or on another node.
 */
const ID_RISE_MAX = 16;

/**
 * Commits write their rising transaction ids to the two meta pages in turn. LMDB takes the next id
 * from its lock file, so after a commit to an older copy only the other page shows a fallen id.
 * The pages are read from the descriptor, since reading the map of a truncated file causes SIGBUS.
 */
const contentCheck = (path: string, descriptor: number): HeldFile['checkContent'] => {
  const meta = Buffer.alloc(META.end);
  const readMeta = (at: number): Buffer =>
    readSync(descriptor, meta, 0, META.end, at) === META.end ? meta : meta.fill(0);
  const offsets = [0, readMeta(0).readUInt32LE(META.pageBytes)];
  const readIds = (): number[] => offsets.map((at) => numberAt(readMeta(at), META.transaction));
  let lastIds = readIds();
  return () => {
    const ids = readIds();
    const idMax = Math.max(...lastIds) + ID_RISE_MAX;
    if (ids.some((id, page) => id < lastIds[page]! || id > idMax)) {
      throw new Error(
        `${path} was overwritten while it was open, and may be damaged now. ${ADVICE}, and copy the file again`,
      );
    }
    lastIds = ids;
  };
};
