/**
 * Frames and bytes between nodes for one operation, counted, so that the machine does not matter:
 * 3, 5, 7 and 9 whole nodes in this process, operations one after the other, each through the next
 * node.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { systemClock } from '../../src/adapters/system-clock.ts';
import { systemRandom } from '../../src/adapters/system-random.ts';
import type { Client } from '../../src/client/api/client.ts';
import { clientOver } from '../../src/client/direct-transport.ts';
import { nodeId } from '../../src/core/base/ids.ts';
import { DEFAULT_CONFIG as CONFIG } from '../../src/node/config/config.ts';
import type { Node } from '../../src/node/node.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import type { PeerMessage } from '../../src/wire/peer-messages.ts';
import { keyOf } from '../cluster/jobs.ts';
import { temporaryFolder } from '../support/folder.ts';
import { counting, startHere, until } from '../support/node-here.ts';
import type { NodeHere, Traffic } from '../support/node-here.ts';
import { rounded } from '../support/numbers.ts';

export type Frames = {
  readonly nodes: number;
  readonly operation: 'get' | 'put';
  /** Only those between nodes that carry a part of it. */
  readonly frames: number;
  readonly bytes: number;
  /** Per second, of all nodes at rest. */
  readonly restFrames: number;
};

const PARTITIONS = 256;
const KEYS = 400;
const OPERATIONS = 1200;
const REST_MS = 4000;
const COPIES = 3;
const VALUE = new Uint8Array(100);
/** The messages of gets and puts. Subtracting the traffic at rest would not do: busy peers ping less. */
const OF_REQUESTS = new Set<PeerMessage['type']>([
  'read',
  'answer',
  'write',
  'written',
  'sync',
  'refused',
  'forward',
  'forwarded',
]);

type Counts = { readonly requests: Traffic; readonly other: Traffic };

export const framesOf = async (size: number): Promise<readonly Frames[]> => {
  const folder = temporaryFolder('frames');
  const founders = Array.from({ length: size }, (_, i) => nodeId(`n${i + 1}`));
  const counts: Counts = { requests: { frames: 0, bytes: 0 }, other: { frames: 0, bytes: 0 } };
  const here: NodeHere[] = [];
  try {
    for (const self of founders) {
      const dir = join(folder.path, self);
      mkdirSync(dir);
      const seeds = here.map(({ url }) => url);
      here.push(
        await startHere({
          ...{ dir, self, founders, partitions: PARTITIONS, n: COPIES, seeds, config: CONFIG },
          send: (frame, connection) => {
            const isOfRequest = decodePeerFrame(frame).some(({ type }) => OF_REQUESTS.has(type));
            counting(isOfRequest ? counts.requests : counts.other)(frame, connection);
          },
        }),
      );
    }
    await until('all are healthy and whole', () => here.every(({ node }) => isWhole(node)));
    return await counted(here, counts);
  } finally {
    await Promise.all(here.map(({ node }) => new Promise<void>((done) => node.stop(done))));
    folder.remove();
  }
};

const isWhole = (node: Node): boolean => {
  const { nodes, incomplete } = node.status();
  return incomplete === 0 && nodes.every(({ health }) => health === 'healthy');
};

const counted = async (here: readonly NodeHere[], counts: Counts): Promise<readonly Frames[]> => {
  const ports = { clock: systemClock, random: systemRandom };
  // In the same process, without a socket: all that is counted is between nodes.
  const clients = here.map(({ node }) => clientOver(node.handler, ports));
  // Another key each time, so that each node meets each partition as often as any other.
  const each = async (operate: (client: Client, key: string) => Promise<unknown>) => {
    for (let i = 0; i < OPERATIONS; i++) {
      await operate(clients[i % clients.length]!, keyOf((i * 7) % KEYS));
    }
  };
  // With a context, as usual: a put whose last writer wins would read the key first.
  const contexts = new Map<string, Uint8Array>();
  const put = async (client: Client, key: string): Promise<void> => {
    contexts.set(key, (await client.put(key, VALUE, { context: contexts.get(key) })).context);
  };
  await each(put);
  const rest = await spent(counts.other, () => pause(REST_MS));
  const restFrames = rounded((rest.frames * 1000) / rest.ms, 1);
  const found: Frames[] = [];
  for (const operation of ['get', 'put'] as const) {
    const took = await spent(counts.requests, () =>
      each(operation === 'get' ? (client, key) => client.get(key) : put),
    );
    found.push({
      ...{ nodes: here.length, operation, restFrames },
      frames: rounded(took.frames / OPERATIONS, 2),
      bytes: Math.round(took.bytes / OPERATIONS),
    });
  }
  for (const client of clients) await client.close();
  return found;
};

const spent = async (
  traffic: Traffic,
  task: () => Promise<unknown>,
): Promise<Traffic & { readonly ms: number }> => {
  const before = { ...traffic };
  const beganMs = performance.now();
  await task();
  const { frames, bytes } = traffic;
  return {
    ...{ frames: frames - before.frames, bytes: bytes - before.bytes },
    ms: performance.now() - beganMs,
  };
};

export const frameRows = (found: readonly Frames[]): object[] =>
  found
    .filter(({ operation }) => operation === 'get')
    .map((get) => {
      const put = found.find(({ nodes, operation }) => nodes === get.nodes && operation === 'put')!;
      return {
        nodes: get.nodes,
        'frames of a get': get.frames,
        'bytes ': get.bytes,
        'frames of a put': put.frames,
        bytes: put.bytes,
        'frames a second at rest, of a node': rounded(get.restFrames / get.nodes, 1),
      };
    });
