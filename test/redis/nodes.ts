/** Real nodes with Redis ports, in the process of the test. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startNode } from '../../src/index.ts';
import { eventually } from '../eventually.ts';
import { isSettled } from '../release/build.ts';
import { respClient } from './resp-client.ts';

/**
 * On a busy machine, a request must not time out, nor a slow node count as suspect or down. A
 * publisher does not wait for a suspect, so the message behind a large one would be dropped (P4).
 */
const PATIENT = {
  requestTimeoutMs: 60_000,
  helloTimeoutMs: 60_000,
  asideFactor: 0,
  suspicion: {
    unansweredMs: 30_000,
    slowAtLeastMs: 30_000,
    suspectAfterMs: 30_000,
    downAfterMs: 60_000,
  },
};

/** `options` are those of `startNode`. */
export const startNodes = async (count, { config = {}, ...options } = {}) => {
  const dir = mkdtempSync(join(tmpdir(), 'coterie-redis-'));
  const ids = Array.from({ length: count }, (_, at) => `n${at + 1}`);
  const [nodes, connections] = [[], []];
  const end = async () => {
    for (const connection of connections) connection.close();
    await Promise.all(nodes.map((node) => node.stop()));
    rmSync(dir, { recursive: true, force: true });
  };
  try {
    for (const id of ids) {
      const node = await startNode({
        id,
        dataDir: join(dir, id),
        bootstrap: ids.join(),
        seeds: nodes.map(({ url }) => url),
        partitions: 8,
        redis: '127.0.0.1:0',
        logLevel: 'error',
        config: { ...PATIENT, ...config },
        ...options,
      });
      nodes.push(node);
    }
    await eventually('a settled cluster', () => nodes.every((node) => isSettled(node.status())));
  } catch (error) {
    await end();
    throw error;
  }
  const admin = (at, command, args) =>
    nodes[at].client().admin(command, args, { timeoutMs: 60_000 });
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
      for (const peer of ids.filter((id) => id !== ids[at])) {
        await admin(at, 'fault.apply', { fault: { type, peer } });
      }
    },
  };
};

export const FAULTS = { admin: '127.0.0.1:0', faults: 'allowed' };
