/** Runs one test file with uvu, in a process of its own, and judges how it ended. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { basename, dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stripVTControlCharacters } from 'node:util';
import type { NodeSettings } from './node-settings.ts';

const UVU = fileURLToPath(new URL('../bin.js', import.meta.resolve('uvu')));

/** After SIGTERM, a suite has this long to say which of its tests hangs. */
const GRACE_MS = 2000;

export type FileResult = {
  readonly passed: number;
  /** At least 1 if there is a problem, even when no test can be blamed for it. */
  readonly failed: number;
  readonly skipped: number;
  readonly problem: string | undefined;
  readonly output: string;
};

const runningPids = new Set<number>();

/** Signals a test process and everything that it started. */
const signalGroup = (pid: number, signal: NodeJS.Signals): void => {
  try {
    process.kill(process.platform === 'win32' ? pid : -pid, signal);
  } catch {
    // All of them have ended already.
  }
};

process.on('exit', () => {
  for (const pid of runningPids) signalGroup(pid, 'SIGKILL');
});

/** The exit code is not enough: uvu exits with 0 when a file has no test or its `before` throws. */
const judge = (output: string, badEnd: string | undefined): FileResult => {
  const sums = [...output.matchAll(/Total: +(\d+)\s+Passed: +(\d+)\s+Skipped: +(\d+)/g)].at(-1);
  const [total = 0, passed = 0, skipped = 0] = sums?.slice(1).map(Number) ?? [];
  let problem = badEnd;
  if (passed < total) problem = `${total - passed} of ${total} tests failed`;
  else if (total + skipped === 0) problem ??= 'ran no test';
  const failed = problem === undefined ? 0 : Math.max(1, total - passed);
  return { passed, failed, skipped, problem, output };
};

export const runFile = async (
  path: string,
  secondsMax: number,
  { flags, env }: NodeSettings,
): Promise<FileResult> => {
  const pattern = `^${basename(path).replaceAll(/\W/g, '\\$&')}$`;
  const child = spawn(process.execPath, [...flags, UVU, dirname(path), pattern], {
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: process.platform !== 'win32',
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  }
  await once(child, 'spawn');
  const pid = child.pid!;
  runningPids.add(pid);

  let badEnd: string | undefined;
  let timer = setTimeout(() => {
    badEnd = `did not end within ${secondsMax} s`;
    child.kill('SIGTERM');
    timer = setTimeout(() => signalGroup(pid, 'SIGKILL'), GRACE_MS);
  }, secondsMax * 1000);
  const closed = once(child, 'close');
  const [code, signal] = await once(child, 'exit');
  clearTimeout(timer);
  if (code !== 0) badEnd ??= `ended with ${signal ?? `exit code ${code}`}`;

  // Processes that the file left behind would keep its pipes open, even from another group.
  signalGroup(pid, 'SIGKILL');
  runningPids.delete(pid);
  timer = setTimeout(() => {
    child.stdout.destroy();
    child.stderr.destroy();
  }, GRACE_MS);
  await closed;
  clearTimeout(timer);
  return judge(stripVTControlCharacters(output), badEnd);
};
