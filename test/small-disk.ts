/** A real file system that a test can fill. It exists only in the mount namespace of a child process. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, rmSync, statSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const MOUNT = 'mount -t ${3:-tmpfs} -o $1 none "$2"';
const inNamespace = (script: string, ...args: string[]) => [
  '--mount',
  'sh',
  '-c',
  script,
  '-',
  ...args,
];

/** Adds tests that need `smallDisk`, or skips them where it cannot be mounted. */
export const withSmallDisks = <T>(tests: { skipIf(isSkipped: boolean, why: string): T }): T =>
  tests.skipIf(
    spawnSync('unshare', inNamespace(MOUNT, 'size=1m', tmpdir())).status !== 0,
    'only root on Linux can mount a file system',
  );

/** The root directory takes one of the `inodes`; 0 means no limit, also as the size. */
export const smallDisk = async (mebibytes: number, inodes = 0, type = 'tmpfs') => {
  const mountPoint = mkdtempSync(join(tmpdir(), 'coterie-small-disk-'));
  const limits = `size=${mebibytes}m,nr_inodes=${inodes}`;
  const args = inNamespace(`${MOUNT} && echo mounted && read _`, limits, mountPoint, type);
  const holder = spawn('unshare', args, { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(holder.stdout, 'data');
  const root = `/proc/${holder.pid}/root${mountPoint}`;
  const filler = join(root, 'filler');
  return {
    root,
    /** Takes all free space but `leftBytes`, as another program would. */
    fill: (leftBytes = 0) => {
      try {
        for (const block = Buffer.alloc(2 ** 20); ;) appendFileSync(filler, block);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
      }
      if (leftBytes > 0) truncateSync(filler, statSync(filler).size - leftBytes);
    },
    free: () => rmSync(filler, { force: true }),
    [Symbol.asyncDispose]: async () => {
      holder.stdin.end();
      await once(holder, 'exit');
      rmSync(mountPoint, { recursive: true });
    },
  };
};
