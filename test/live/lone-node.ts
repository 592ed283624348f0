/** One real node with an admin listener, for tests that look at its log, status and metrics. */
import * as assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import type { Status } from '../../src/index.ts';
import { MAIN } from './harness.ts';

export const DEADLINE_MS = 20_000;

export const until = async (what: string, met: () => unknown): Promise<void> => {
  const deadlineMs = performance.now() + DEADLINE_MS;
  while (!(await met())) {
    assert.ok(performance.now() < deadlineMs, `still waiting until ${what}`);
    await sleep(20);
  }
};

/** `stderr`: a file descriptor for its log; by default `logged` reads it. */
export const startLoneNode = async (
  dataDir: string,
  flags: readonly string[] = [],
  stderr: number | 'pipe' = 'pipe',
) => {
  const child = fork(MAIN, ['start', '--id', 'n1', '--data', dataDir, '--listen', ':0', ...flags], {
    stdio: ['ignore', 'ignore', stderr, 'ipc'],
    timeout: 3 * DEADLINE_MS,
    killSignal: 'SIGKILL',
  });
  let log = '';
  child.stderr?.on('data', (text: Buffer) => (log += text.toString()));
  const exited = once(child, 'exit');
  const [started] = await Promise.race([once(child, 'message'), exited]);
  assert.ok(started?.url, `the node did not start: ${log}`);
  const url: string = started.url;
  const client = connect(url, { timeoutMs: DEADLINE_MS });
  const page = (path: string) => fetch(new URL(path, started.inspector));
  return {
    child,
    exited,
    url,
    client,
    page,
    status: async () => (await client.status()) as unknown as Status,
    logged: (event: string) => until(`${event} is logged`, () => log.includes(`"${event}"`)),
    /** The value of the first series that begins with `name`. */
    metric: async (name: string) => {
      const lines = (await (await page('/metrics')).text()).split('\n');
      const series = lines.find((line) => line.startsWith(name));
      return Number(series?.split(' ').at(-1));
    },
    [Symbol.asyncDispose]: async () => {
      await client.close('now');
      child.kill('SIGKILL');
      await exited;
    },
  };
};
