/** `coterie cluster` with faults allowed, in which a node can be killed and started by hand. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { FaultsView } from '../../src/inspector/data/records.ts';
import { eventually } from '../eventually.ts';
import { launch } from '../launch.ts';
import { connect } from '../nodes.ts';

type Started = { id: string; site: string; pid: number; url: string; inspector: string };

export const startLocalCluster = async (flags: readonly string[] = []) => {
  const data = mkdtempSync(join(tmpdir(), 'coterie-by-hand-'));
  const children: ReturnType<typeof launch>[] = [];
  const run = (args: string[]) => {
    children.push(launch([...args, '--log-level', 'error'], { stdout: 'pipe', stderr: 'inherit' }));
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
  const nodes: Started[] = JSON.parse(await parent.printed()).nodes;
  const faultsAt = async (index: number) => {
    await using client = connect(nodes[index]!.url);
    return (await client.admin('fault.show', {})) as unknown as FaultsView;
  };
  const untilProcess = (id: string, state: string) =>
    eventually(`${id} is ${state}`, async () =>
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
      const { child, listening } = run(['start', '--id', id, '--bootstrap', 'n1,n2,n3', ...place]);
      await listening();
      return child;
    },
    [Symbol.asyncDispose]: async () => {
      await Promise.all(children.map(({ end }) => end()));
      rmSync(data, { recursive: true, force: true });
    },
  };
};
