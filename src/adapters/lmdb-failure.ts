/** Explains why LMDB has failed a commit, and decides whether the commit may be retried. */
import type { RootDatabase } from 'lmdb';
import { DiskFullError } from './commit-queue.ts';
import { START_ADVICE, fullDiskAt } from './full-disk.ts';
import type { MapPurpose } from './lmdb-map.ts';

const NO_ROOM = /no space|not enough space|quota/i;
/** LMDB also reports a short write as EIO. */
const EIO = /input\/output error|i\/o error/i;
const SHORT_WRITE =
  'either the disk has failed, or it was full for a moment, or the file has reached a quota or `ulimit -f`';
/** Only a commit reads the list of free pages, and nothing tells that it is damaged. */
const DAMAGE =
  'unless the disk has failed, the data file is probably damaged, even if `coterie verify` passes: ' +
  'run `coterie compact` on its directory, or start the node on an empty one if there are other replicas';

type OpenFile = {
  readonly root: RootDatabase;
  readonly path: string;
  readonly purpose: MapPurpose;
};

/** LMDB's error holds its cause as another promise, whose rejection must be handled as well. */
export const commitFailureOf = (file: OpenFile, error: unknown): Promise<unknown> =>
  Promise.resolve((error as { readonly commitError?: Promise<never> }).commitError).then(
    () => error,
    (cause: unknown) => explained(file, String(cause)),
  );

const explained = ({ root, path, purpose }: OpenFile, cause: string): Error => {
  const fullDisk = fullDiskAt(path);
  if (fullDisk !== undefined) {
    const message = `${cause}; ${fullDisk}${purpose === 'serve' ? `: ${START_ADVICE}` : ''}`;
    return isFatal(root) ? new Error(message) : new DiskFullError(message);
  }
  if (NO_ROOM.test(cause)) return new Error(cause);
  return new Error(`${cause}; ${EIO.test(cause) ? SHORT_WRITE : DAMAGE}`);
};

/**
 * LMDB rolls a failed commit back, unless writing its meta page failed. It then refuses every new
 * transaction. Only a read shows that safely, since a write would never end.
 */
const isFatal = (root: RootDatabase): boolean => {
  try {
    root.resetReadTxn();
    root.getKeysCount();
    return false;
  } catch {
    return true;
  }
};
