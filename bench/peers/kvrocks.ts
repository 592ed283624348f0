/** Starts a Kvrocks primary, which syncs each write to its disk, with two replicas. */
import { join } from 'node:path';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { HOST, ServerProcesses, findProgram } from './system.ts';
import type { Servers } from './system.ts';
import { connectionTo } from './valkey.ts';

const hasTwoReplicas = async (address: string): Promise<true | undefined> => {
  const primary = connectionTo(address);
  try {
    return (await primary.info('replication')).includes('connected_slaves:2') || undefined;
  } finally {
    primary.disconnect();
  }
};

const start = async (): Promise<Servers> => {
  const ports = await freePorts(3);
  const servers = new ServerProcesses(findProgram('kvrocks')!);
  ports.forEach((port, i) => {
    const role =
      i === 0 ? ['--rocksdb.write_options.sync', 'yes'] : ['--slaveof', `${HOST} ${ports[0]}`];
    const dir = join(servers.dir, `k${i}`);
    servers.spawn(['--bind', HOST, '--port', `${port}`, '--dir', dir, ...role]);
  });
  const addresses = ports.map((port) => `redis://${HOST}:${port}`);
  await servers.ready(() => hasTwoReplicas(addresses[0]!));
  const { pids, release } = servers;
  return { version: `Kvrocks ${release}`, addresses, pids, stop: () => servers.stop() };
};

export const kvrocks = {
  missing: (): string | undefined =>
    findProgram('kvrocks')
      ? undefined
      : 'kvrocks is not on PATH. Run `micromamba create -p ~/peers -c conda-forge kvrocks`, and add ~/peers/bin to PATH.',
  start,
};
