/**
 * `--awake`: keeps the processors from halting. A virtual one that halts goes back to the host, and
 * if that is busy, whoever needs it next waits for milliseconds. A half-idle cluster then measures
 * the host. So a loop that gives way to everything else runs on each processor, much as with the
 * kernel's `idle=poll`. Not under a CPU quota, which the loops would use up. Linux only.
 */
import { spawn, spawnSync } from 'node:child_process';
import { Command } from 'commander';
import { processors } from './processes.ts';

/** Ends by itself with the process that started it, however that ends. */
const LOOP = ['sh', '-c', `while kill -0 ${process.pid}; do :; done`];
const LAST_IN_LINE = ['--idle', '0'];

let loops: readonly number[] = [];

export const isKeptAwake = (): boolean => loops.length > 0;

/** Returns the pids of the loops; none where taskset(1) or chrt(1) is missing. */
export const keepAwake = (): readonly number[] => {
  if (isKeptAwake() || spawnSync('chrt', [...LAST_IN_LINE, 'true']).status !== 0) return loops;
  loops = (processors() ?? []).map((processor) => {
    const args = ['-c', String(processor), 'chrt', ...LAST_IN_LINE, ...LOOP];
    const loop = spawn('taskset', args, { stdio: 'ignore' });
    loop.unref();
    return loop.pid!;
  });
  return loops;
};

/** The command line of a benchmark that takes `--awake`. */
export const wakefulCommand = (name: string): Command => {
  const command = new Command(name);
  return command
    .option('--awake', 'keep idle processors from halting, if a busy host is slow to wake them')
    .on('option:awake', () => {
      if (keepAwake().length === 0) command.error('--awake needs taskset and chrt (util-linux)');
    });
};
