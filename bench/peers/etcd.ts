/** Three etcd servers with default settings. The client asks the leader, which saves etcd a hop. */
import { Etcd3 } from 'etcd3';
import type { IOptions, IStatusResponse } from 'etcd3';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { HOST, ServerProcesses, findProgram, howToGet } from './system.ts';
import type { Servers, System } from './system.ts';

/** Releases before 3.5 refuse to run on ARM without this. */
const ENV = process.arch === 'arm64' ? { ETCD_UNSUPPORTED_ARCH: 'arm64' } : {};

export type EtcdCluster = {
  readonly servers: ServerProcesses;
  readonly clientUrls: readonly string[];
};

export const clientOf = (address: string, options: Partial<IOptions> = {}): Etcd3 =>
  new Etcd3({ hosts: address, grpcOptions: { 'grpc.enable_http_proxy': 0 }, ...options });

const ask = <T>(address: string, question: (client: Etcd3) => Promise<T>): Promise<T> => {
  const client = clientOf(address, { defaultCallOptions: () => ({ deadline: Date.now() + 1000 }) });
  return question(client).finally(() => client.close());
};

const statusOf = (address: string): Promise<IStatusResponse> =>
  ask(address, ({ maintenance }) => maintenance.status());

/** Waits until all servers answer and one of them leads, and returns its address. */
export const leaderOf = ({ servers, clientUrls }: EtcdCluster): Promise<string> =>
  servers.ready(async () => {
    const all = await Promise.all(clientUrls.map(statusOf));
    return clientUrls[all.findIndex(({ header, leader }) => header.member_id === leader)];
  });

export const makeLeader = async (cluster: EtcdCluster, index: number): Promise<void> => {
  await cluster.servers.ready(async () => {
    const targetID = (await statusOf(cluster.clientUrls[index]!)).header.member_id;
    return ask(await leaderOf(cluster), ({ maintenance }) => maintenance.moveLeader({ targetID }));
  });
};

export const launchEtcd = async (): Promise<EtcdCluster> => {
  const urls = (await freePorts(6)).map((port) => `http://${HOST}:${port}`);
  const [clientUrls, peerUrls] = [urls.slice(0, 3), urls.slice(3)];
  const servers = new ServerProcesses(findProgram('etcd')!, ENV);
  peerUrls.forEach((peerUrl, i) =>
    servers.spawn([
      `--name=e${i}`,
      `--data-dir=e${i}`,
      `--listen-client-urls=${clientUrls[i]}`,
      `--advertise-client-urls=${clientUrls[i]}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster=${peerUrls.map((url, j) => `e${j}=${url}`).join(',')}`,
    ]),
  );
  return { servers, clientUrls };
};

const start = async (): Promise<Servers> => {
  const { servers, clientUrls } = await launchEtcd();
  const leader = await leaderOf({ servers, clientUrls });
  return {
    version: `etcd ${servers.release}`,
    addresses: [leader, ...clientUrls.filter((url) => url !== leader)],
    pids: servers.pids,
    stop: () => servers.stop(),
  };
};

export const etcd: System<Etcd3> = {
  name: 'etcd',
  missing: () => (findProgram('etcd') ? undefined : howToGet('etcd', 'etcd-server', 'etcd')),
  start,
  connect: ([leader]) => clientOf(leader!),
  preload: (client, key, value) => client.put(key).value(value).exec(),
};
