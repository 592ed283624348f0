/** The three nodes of a soak: their settings, and their rolling restarts. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { CLI, Nodes } from '../cluster/nodes.ts';

export const NODES = 3;

/** Tombstones live for under a minute. Each of these times still outlasts a native request. */
const SHORT_LIVED_TOMBSTONES: Readonly<Record<string, string>> = {
  COTERIE_REPLICA_RETRY_HORIZON_MS: '20s',
  COTERIE_REPLICA_WRITTEN_AT_AHEAD_MS: '1s',
  COTERIE_REAP_SCAN_INTERVAL_MS: '15s',
  COTERIE_REAP_INTERVAL_MS: '5s',
  COTERIE_REAP_FENCE_DELAY_MS: '5s',
};

export const startCluster = async (dir: string, limitMiB: number): Promise<Nodes> =>
  Nodes.start({
    nodes: NODES,
    dir,
    redisPorts: await freePorts(NODES),
    settings: SHORT_LIVED_TOMBSTONES,
    hasSentinel: true,
    flags: ['--defaults=cache:=evict', `--replica-evict-bytes=${limitMiB}MiB`, '--strong=strong:'],
  });

/** Rejects with the command's reasons if the cluster cannot spare a node within five minutes. */
export const untilSafe = async ({ addresses }: Nodes): Promise<void> => {
  const args = [CLI, 'status', '--wait', '5m', '--url', addresses[0]!];
  await promisify(execFile)(process.execPath, args);
};

/** Restarts each node in turn, as the manual says. */
export const restartAll = async (nodes: Nodes): Promise<void> => {
  for (let index = 0; index < NODES; index++) {
    await untilSafe(nodes);
    const exitCode = await nodes.end(index);
    if (exitCode !== 0) throw new Error(`n${index + 1} ended its shutdown with ${exitCode}`);
    nodes.launch(index);
    await nodes.listening(index);
  }
};
