/** `coterie cluster` with faults allowed, in which a node can be killed and started by hand. */
import { fork } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '../../src/client/index.ts';
import type { FaultsView } from '../../src/inspector/data/records.ts';
import { MAIN } from './harness.ts';
import { until } from './lone-node.ts';

type Started = { id: string; site: string; pid: number; url: string; inspector: string };

export const startLocalCluster = async (flags: readonly string[] = []) => {
  const data = mkdtempSync(join(tmpdir(), 'coterie-by-hand-'));
  const children: { child: ChildProcess; exited: Promise<unknown[]> }[] = [];
  const run = (args: string[]) => {
    const child = fork(MAIN, [...args, '--log-level', 'error'], {
      stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
    });
    children.push({ child, exited: once(child, 'exit') });
    return children.at(-1)!;
  };
  const parent = run([
    'cluster',
    '--port',
    '0',
    '--data',
    data,
    '--json',
    '--allow-faults',
    ...flags,
  ]);
  const [line] = await Promise.race([once(parent.child.stdout!, 'data'), parent.exited]);
  const nodes: Started[] = JSON.parse(String(line)).nodes;
  const faultsAt = async (index: number) => {
    await using client = connect(nodes[index]!.url);
    return (await client.admin('fault.show', {})) as unknown as FaultsView;
  };
  const untilProcess = (id: string, state: string) =>
    until(`${id} is ${state}`, async () =>
      (await faultsAt(0)).processes.some((each) => each.id === id && each.state === state),
    );
  return {
    data,
    nodes,
    faultsAt,
    untilProcess,
    /** Does to n3 what the README's tour does. */
    restartByHand: async () => {
      const { id, pid, url } = nodes[2]!;
      process.kill(pid, 'SIGKILL');
      await untilProcess(id, 'dead');
      const place = ['--data', join(data, id), '--listen', url.slice(5), '--seed', nodes[0]!.url];
      const { child, exited } = run(['start', '--id', id, '--bootstrap', 'n1,n2,n3', ...place]);
      await Promise.race([once(child, 'message'), exited]);
      return child;
    },
    [Symbol.asyncDispose]: async () => {
      for (const { child } of children) child.kill('SIGTERM');
      await Promise.all(children.map(({ exited }) => exited));
      rmSync(data, { recursive: true, force: true });
    },
  };
};
