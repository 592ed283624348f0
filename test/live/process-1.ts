/** Runs `coterie` as process 1 of a namespace, as in a container. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { MAIN } from '../launch.ts';

const AS_FIRST = ['prlimit', '--core=0', 'unshare', '--pid', '--kill-child'];

export const MAY_BE_FIRST = spawnSync(AS_FIRST[0], [...AS_FIRST.slice(1), 'true']).status === 0;

/** Without `isFirst` it starts an ordinary process. */
export const startCommand = (args, isFirst, cwd) => {
  const [command, ...words] = [...(isFirst ? AS_FIRST : []), process.execPath, MAIN, ...args];
  const child = spawn(command, words, { cwd, stdio: ['ignore', 'pipe', 'pipe'] });
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (log += text));
  const closed = once(child, 'close');
  const children = `/proc/${child.pid}/task/${child.pid}/children`;
  const signal = (name) =>
    process.kill(isFirst ? parseInt(readFileSync(children, 'utf8')) : child.pid, name);
  return {
    log: () => log,
    signal,
    /** Signals within half a second count as one, so this sends `name` until the command ends. */
    insist: (name) => {
      const timer = setInterval(() => {
        try {
          signal(name);
        } catch {
          // It has just ended.
        }
      }, 200);
      child.once('exit', () => clearInterval(timer));
    },
    /** Resolves to the exit code and the signal. */
    ended: () =>
      Promise.race([closed, once(child, 'close', { signal: AbortSignal.timeout(30_000) })]),
    [Symbol.dispose]: () => child.kill('SIGKILL'),
  };
};
