/** Starts `coterie` as a child process: a node, a local cluster or any other command. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

export const MAIN = fileURLToPath(new URL('../src/cli/main.js', import.meta.url));

/** Holds a promise for each launched node that does not listen yet. */
const starting = new Set();

/**
 * A loop that puts load on a cluster awaits this in each round. It then slows down while a node loads
 * its code, and runs at full speed while one stops or rejoins.
 */
export const yieldToStartingNodes = async () => {
  if (starting.size > 0) await Promise.race([Promise.allSettled(starting), sleep(250)]);
};

/** `main` selects another build, and `options` go to `fork`. The caller must end the process. */
export const launch = (
  args,
  { main = MAIN, stdin = 'ignore', stdout = 'ignore', stderr = 'pipe', ...options } = {},
) => {
  const child = fork(main, args, { stdio: [stdin, stdout, stderr, 'ipc'], ...options });
  let log = '';
  child.stderr?.on('data', (text) => (log += text));
  const exited = once(child, 'close');
  const beforeExit = async (emitter, event) => {
    const failure = exited.then(([code, signal]) => {
      throw new Error(`coterie ${args.join(' ')} exited with ${code ?? signal}: ${log}`);
    });
    return (await Promise.race([once(emitter, event), failure]))[0];
  };
  return {
    child,
    /** Resolves to the exit code and the signal. */
    exited,
    log: () => log,
    /** Resolves to the addresses that the process reports once it listens. */
    listening: () => {
      const addresses = beforeExit(child, 'message');
      starting.add(addresses);
      return addresses.finally(() => starting.delete(addresses));
    },
    /** Resolves to the next output. It needs `stdout: 'pipe'`. */
    printed: async () => String(await beforeExit(child.stdout, 'data')),
    /** Sends the signal, and resolves to the exit code. */
    end: async (signal = 'SIGTERM') => {
      child.kill(signal);
      return (await exited)[0];
    },
  };
};
