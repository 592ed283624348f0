/** Three etcd servers with default settings. The client asks the leader, which saves etcd a hop. */
import { Etcd3 } from 'etcd3';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { HOST, ServerProcesses, findProgram, howToGet } from './system.ts';
import type { Servers, System } from './system.ts';

/** Releases before 3.5 refuse to run on ARM without this. */
const ENV = process.arch === 'arm64' ? { ETCD_UNSUPPORTED_ARCH: 'arm64' } : {};

const clientOf = (address: string): Etcd3 =>
  new Etcd3({ hosts: address, grpcOptions: { 'grpc.enable_http_proxy': 0 } });

const isLeader = async (address: string): Promise<boolean> => {
  const client = clientOf(address);
  try {
    const { header, leader } = await client.maintenance.status({ deadline: Date.now() + 1000 });
    return header.member_id === leader;
  } finally {
    client.close();
  }
};

const start = async (): Promise<Servers> => {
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
  const leader = await servers.ready(
    async () => clientUrls[(await Promise.all(clientUrls.map(isLeader))).indexOf(true)],
  );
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
