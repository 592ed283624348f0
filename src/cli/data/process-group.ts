/** Runs a program in a process group of its own, so that a signal reaches its children too. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandFailure } from '../shared/exit.ts';

export type ProcessGroup = {
  /** The program's exit code, or as in a shell 128 plus the number of the signal that ended it. */
  readonly exited: Promise<number>;
  /** Sends SIGTERM to the group, and SIGKILL to what is left of it after `graceMs`. */
  end(graceMs: number): Promise<void>;
};

const FORWARDED = [
  'SIGHUP',
  'SIGINT',
  'SIGQUIT',
  'SIGTERM',
  'SIGUSR1',
  'SIGUSR2',
  'SIGWINCH',
] as const;
const POLL_MS = 10;
/** The exit codes of a shell. */
const [NOT_EXECUTABLE, NOT_FOUND] = [126, 127];
/** Reads the group's id, and kills the group when its input ends, which it does if this process dies. */
const WATCHDOG = 'read group || exit; read rest; kill -s KILL -- "-$group"';

/** The caller must call `end`. Rejects with a CommandFailure if the program cannot be started. */
export const startProcessGroup = async (
  [file, ...args]: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<ProcessGroup> => {
  const watchdog = spawn('/bin/sh', ['-c', WATCHDOG], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  await once(watchdog, 'spawn');
  let group: number | undefined;
  /** Returns whether a process got the signal. */
  const signal = (name: NodeJS.Signals | 0): boolean => {
    try {
      return group !== undefined && process.kill(-group, name);
    } catch {
      return false;
    }
  };
  const end = async (graceMs: number): Promise<void> => {
    const deadlineMs = performance.now() + graceMs;
    signal('SIGTERM');
    while (performance.now() < deadlineMs && signal(0)) await sleep(POLL_MS);
    signal('SIGKILL');
    group = undefined;
    watchdog.kill('SIGKILL');
  };
  for (const name of FORWARDED) process.on(name, () => signal(name));
  // Ctrl-Z would stop only this process, and leave the program running unwatched.
  process.on('SIGTSTP', () => undefined);
  try {
    const child = spawn(file!, args, { detached: true, stdio: 'inherit', env });
    group = child.pid;
    if (group !== undefined) watchdog.stdin.write(`${group}\n`);
    await once(child, 'spawn');
    const exited = new Promise<number>((resolve) => {
      child.once('exit', (code, name) => resolve(code ?? 128 + constants.signals[name!]));
    });
    return { exited, end };
  } catch (error) {
    await end(0);
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') throw new CommandFailure(`${file}: no such program`, NOT_FOUND);
    throw new CommandFailure(`cannot run ${file}: ${message}`, NOT_EXECUTABLE);
  }
};
