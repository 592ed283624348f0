/** The same data in etcd: a snapshot of it, and the directory of one member made from that. */
import { execFile } from 'node:child_process';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { keyOf } from '../cluster/jobs.ts';
import { clientOf, leaderOf } from '../peers/etcd.ts';
import { HOST, ServerProcesses, findProgram, howToGet } from '../peers/system.ts';
import { childrenCpuSeconds, cpuSoFar } from '../support/processes.ts';
import type { Data } from './data.ts';
import type { Figures } from './trial.ts';

export type EtcdFigures = Readonly<Record<'backup' | 'restore', Figures>> & {
  readonly version: string;
};

/** etcd's default limits of a transaction. */
const TRANSACTION = { puts: 128, bytes: 1e6 };
const IN_FLIGHT = 4;

/** Throws Error if etcd or etcdctl is not on PATH. */
export const etcdPrograms = (): { readonly etcd: string; readonly etcdctl: string } => {
  const [etcd, etcdctl] = [findProgram('etcd'), findProgram('etcdctl')];
  if (etcd !== undefined && etcdctl !== undefined) return { etcd, etcdctl };
  throw new Error(howToGet('etcd or etcdctl', 'etcd-server etcd-client', 'etcd'));
};

const load = async (url: string, data: Data): Promise<void> => {
  const client = clientOf(url);
  const size = Math.min(TRANSACTION.puts, Math.ceil(TRANSACTION.bytes / data.valueBytes));
  let next = 0;
  const putInTurn = async (): Promise<void> => {
    while (next < data.keys) {
      const success = Array.from({ length: Math.min(size, data.keys - next) }, () => {
        const index = next++;
        return { request_put: { key: Buffer.from(keyOf(index)), value: data.valueAt(index) } };
      });
      await client.kv.txn({ success });
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, putInTurn)).finally(() => client.close());
};

export const measureEtcd = async (data: Data): Promise<EtcdFigures> => {
  const { etcd, etcdctl } = etcdPrograms();
  const { keys } = data;
  const [url, peerUrl] = (await freePorts(2)).map((port) => `http://${HOST}:${port}`);
  const member = [
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=default=${peerUrl}`,
  ];
  const servers = new ServerProcesses(etcd);
  const start = async (dir: string): Promise<void> => {
    const urls = [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`];
    const more = [`--listen-peer-urls=${peerUrl}`, `--quota-backend-bytes=${2 ** 36}`];
    servers.spawn([`--data-dir=${dir}`, ...member, ...urls, ...more], 0);
    await leaderOf({ servers, clientUrls: [url!] });
  };
  const snapshot = (...args: readonly string[]): Promise<unknown> =>
    promisify(execFile)(etcdctl, ['snapshot', ...args, `--endpoints=${url}`], {
      cwd: servers.dir,
      env: {},
    });
  const measure = async (work: () => Promise<unknown>): Promise<Figures> => {
    const cpuSeconds = (): number => cpuSoFar(servers.pids).seconds + childrenCpuSeconds();
    const [beganMs, before] = [performance.now(), cpuSeconds()];
    await work();
    const seconds = (performance.now() - beganMs) / 1000;
    const diskBytesPerKey = statSync(join(servers.dir, 'saved')).size / keys;
    return { keys, seconds, cpuSeconds: cpuSeconds() - before, diskBytesPerKey, problems: [] };
  };
  try {
    await start('first');
    await load(url!, data);
    const backup = await measure(() => snapshot('save', 'saved'));
    await servers.end(0, 'SIGKILL');
    const restore = await measure(async () => {
      await snapshot('restore', 'saved', '--data-dir=second', ...member);
      await start('second');
    });
    const client = clientOf(url!);
    const count = await client.getAll().count();
    client.close();
    const problems = count === keys ? [] : [`etcd holds ${count} of ${keys} keys`];
    return { version: `etcd ${servers.release}`, backup, restore: { ...restore, problems } };
  } finally {
    await servers.stop();
  }
};
