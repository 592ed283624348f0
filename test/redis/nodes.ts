/** Real nodes with Redis ports, in the process of the test. */
import { eventually } from '../eventually.ts';
import { startCluster } from '../nodes.ts';
import { respClient } from './resp-client.ts';

/** `options` are those of `startCluster`. */
export const startNodes = async (count, options = {}) => {
  const cluster = await startCluster(count, (id, at) => ({
    redis: '127.0.0.1:0',
    logLevel: 'error',
    ...(typeof options === 'function' ? options(id, at) : options),
  }));
  const { nodes } = cluster;
  const connections = [];
  const end = () => {
    for (const connection of connections) connection.close();
    return cluster.end();
  };
  const admin = (at, command, args) => nodes[at].client().admin(command, args);
  return {
    nodes,
    end,
    [Symbol.asyncDispose]: end,
    /** A connection to the node with this index, which `end` closes. */
    connect: (at = 0, tls = undefined) => {
      connections.push(respClient(nodes[at % count].redisUrl, tls));
      return connections.at(-1);
    },
    makeStrong: async (text) => {
      const prefix = new TextEncoder().encode(text);
      for (const at of nodes.keys()) {
        const isStrong = async () => (await admin(at, 'strong.add', { prefix })).state === 'strong';
        await eventually('a strong prefix', isStrong);
      }
    },
    /** Cuts or heals all links of one node. It needs the options `FAULTS`. */
    setLinks: async (at, type) => {
      for (const { id: peer } of nodes.toSpliced(at, 1)) {
        await admin(at, 'fault.apply', { fault: { type, peer } });
      }
    },
  };
};

export const FAULTS = { admin: '127.0.0.1:0', faults: 'allowed' };
