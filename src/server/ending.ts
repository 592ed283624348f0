/** Ends a node's hold on its directory, and its process, while the disk may still be writing. */
import { isMainThread } from 'node:worker_threads';
import { standardOutput } from '../adapters/log-output.ts';
import type { Storage } from '../ports/storage.ts';

const EXIT = { failed: 3, retired: 5 } as const;

/** A commit that has failed as late may still reach the file, so no other node may open it before. */
export const unlockAfterWriting = (storage: Storage, unlock: () => void): void => {
  const writing = storage.writing?.();
  if (writing === undefined) return unlock();
  // The lock file may lie on a broken disk, and nobody is left to be told.
  writing.ended.then(unlock).catch(() => undefined);
};

/** Ends the process, or the worker thread that runs the node. */
export const exitWith = (reason: string, end: keyof typeof EXIT, storage: Storage): void => {
  standardOutput('stderr').write(`coterie: the node stopped: ${reason}\n`);
  // An exit waits for all threads, so also for one that hangs. The other listeners run first.
  if (isMainThread && storage.writing?.()?.hangs === true) process.once('exit', kill);
  process.exit(EXIT[end]);
};

const kill = (): void => {
  process.kill(process.pid, 'SIGKILL');
  // Process 1 of a container ignores its own signals, but not the fault in which an abort then ends.
  process.abort();
};
