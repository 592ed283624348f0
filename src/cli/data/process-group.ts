/** Runs a program in a process group of its own, so that a signal reaches its children too. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { onStopSignals } from '../shared/signals.ts';

export type ProcessGroup = {
  /** The program's exit code, or as in a shell 128 plus the number of the signal that ended it. */
  readonly exited: Promise<number>;
  /** Sends SIGTERM to the group, and SIGKILL to what is left of it after `graceMs`. */
  end(graceMs: number): Promise<void>;
};

const FORWARDED = ['SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2', 'SIGWINCH'] as const;
const POLL_MS = 10;
/** Reads the group's id, and kills the group when its input ends, which it does if this process dies. */
const WATCHDOG = 'read group || exit; read rest; kill -s KILL -- "-$group"';
/** Gives the watchdog that id before it becomes the program, which therefore never runs unwatched. */
const LAUNCHER = 'echo $$ >&3 && exec "$@" 3>&-';

/** The caller must call `end`. A program that cannot be started exits with 126 or 127. */
export const startProcessGroup = async (
  words: readonly string[],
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
  onStopSignals(signal, signal);
  for (const name of FORWARDED) process.on(name, () => signal(name));
  // Ctrl-Z would stop only this process, and leave the program running unwatched.
  process.on('SIGTSTP', () => undefined);
  try {
    const child = spawn('/bin/sh', ['-c', LAUNCHER, 'coterie', ...words], {
      detached: true,
      stdio: ['inherit', 'inherit', 'inherit', watchdog.stdin],
      env,
    });
    group = child.pid;
    await once(child, 'spawn');
    const exited = new Promise<number>((resolve) => {
      child.once('exit', (code, name) => resolve(code ?? 128 + constants.signals[name!]));
    });
    return { exited, end };
  } catch (error) {
    await end(0);
    throw error;
  }
};
