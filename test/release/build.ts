/** A built copy of coterie, today's or a release's, used only as its users would. */
import { execFile, fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { setTimeout as sleep } from 'node:timers/promises';

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

/** The commits that count as released. Each has a folder beside this file's source. */
export const RELEASES = ['f69e112', '515f42c3'];

/** Commits that raised the data format and are no release. Only data directories are kept of them. */
export const FORMAT_COMMITS = ['3fd167ed'];

export const keptOf = (release) => join(ROOT, 'test/release', release);

export const buildAt = (root) => {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const main = join(root, manifest.bin.coterie);
  return {
    root,
    manifest,
    /** Imports an entry such as `./client`, or a path below the root. */
    load: (entry) => {
      const { node, default: usual = entry } = manifest.exports[entry] ?? {};
      return import(pathToFileURL(join(root, node ?? usual)).href);
    },
    cli: (args, env = {}) =>
      new Promise((resolve) => {
        const options = { env: { ...process.env, ...env } };
        execFile(process.execPath, [main, ...args], options, (error, stdout, stderr) =>
          resolve({ code: error?.code ?? 0, stdout, stderr }),
        );
      }),
    /** Runs `coterie start`, and resolves when the node listens. */
    start: async (args) => {
      const child = fork(main, ['start', '--admin', 'off', ...args], { stdio: 'pipe' });
      let log = '';
      child.stdout.resume();
      child.stderr.on('data', (text) => (log += text));
      const exit = once(child, 'close');
      const early = exit.then(([code]) => assertFails(`the node exited with ${code}: ${log}`));
      const [{ url, redis }] = await Promise.race([once(child, 'message'), early]);
      const end = async (signal = 'SIGTERM') => {
        child.kill(signal);
        return (await exit)[0];
      };
      return { url, redis, log: () => log, end };
    },
  };
};

const assertFails = (message) => {
  throw new Error(message);
};

/** Polls until `met` resolves to true. Fails after a minute. */
export const eventually = async (what, met) => {
  const deadlineMs = performance.now() + 60_000;
  while (!(await met())) {
    if (performance.now() > deadlineMs) assertFails(`waited in vain: ${what}`);
    await sleep(25);
  }
};

/** Whether a status shows every node healthy, and the answering one complete. */
export const isSettled = ({ nodes, incomplete }) =>
  incomplete === 0 && nodes.length > 0 && nodes.every(({ health }) => health === 'healthy');
