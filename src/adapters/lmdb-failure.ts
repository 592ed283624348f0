/** Explains why LMDB has failed a commit. */
import { bytesText } from '../core/base/bytes-text.ts';
import { diskSpace } from './disk-space.ts';

/** A file system may refuse writes while it still reports a little room. */
const FULL_BELOW_BYTES = 4 * 2 ** 20;

const NO_ROOM = /no space|not enough space|quota/i;
/** LMDB also reports a short write as EIO. */
const EIO = /input\/output error|i\/o error/i;
const SHORT_WRITE =
  'either the disk has failed, or it was full for a moment, or the file has reached a quota or `ulimit -f`';
/** Only a commit reads the list of free pages, and nothing tells that it is damaged. */
const DAMAGE =
  'unless the disk has failed, the data file is probably damaged, even if `coterie verify` passes: ' +
  'run `coterie compact` on its directory, or start the node on an empty one if there are other replicas';

/** LMDB's error holds its cause as another promise, whose rejection must be handled as well. */
export const commitFailureOf = (path: string, error: unknown): Promise<unknown> =>
  Promise.resolve((error as { readonly commitError?: Promise<never> }).commitError).then(
    () => error,
    (cause: unknown) => new Error(explained(path, String(cause))),
  );

const explained = (path: string, cause: string): string => {
  const freeBytes = freeBytesAt(path);
  if (freeBytes < FULL_BELOW_BYTES) {
    return `${cause}; the disk is full (${bytesText(freeBytes)} free): make room, and start again on the same directory`;
  }
  if (NO_ROOM.test(cause)) return cause;
  return `${cause}; ${EIO.test(cause) ? SHORT_WRITE : DAMAGE}`;
};

const freeBytesAt = (path: string): number => {
  try {
    return diskSpace(path).freeBytes;
  } catch {
    // A failed disk may refuse this too, which must not hide the first error.
    return Infinity;
  }
};
