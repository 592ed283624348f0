/** Clients whose clocks are hours off, at real nodes. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectOn } from '../../src/client/api/connect.ts';
import type { Sockets } from '../../src/client/transport/node-connection.ts';
import {
  nodeClock,
  nodeMd5,
  nodeRandom,
  nodeSockets,
} from '../../src/client/transport/node-socket.ts';
import { decodeServerReply } from '../../src/wire/reply-codec.ts';
import { eventually } from '../eventually.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { LiveCluster, cli } from './harness.ts';

const clocks = suite('clients with wrong clocks');

/** Breaks the connection instead of handing over the first `applied` it would bring. */
const losingOne = (): Sockets => {
  let state: 'whole' | 'lost' = 'whole';
  return {
    dial: (address, events) => {
      const socket = nodeSockets.dial(address, {
        opened: () => events.opened(),
        closed: (code, reason) => events.closed(code, reason),
        received: (frame) => {
          const decoded = decodeServerReply(frame);
          const isApplied = decoded.type === 'reply' && decoded.reply.type === 'applied';
          if (state === 'lost' || !isApplied) return events.received(frame);
          state = 'lost';
          socket.close(1000, '');
        },
      });
      return socket;
    },
  };
};

clocks('retry, end and win as all others do', async () => {
  const cluster = await LiveCluster.start(3);
  const right = connect(cluster.urls);
  try {
    for (const offMs of [-7_200_000, 7_200_000]) {
      const clock = { ...nodeClock, wallMs: () => Date.now() + offMs };
      const parts = { clock, random: nodeRandom, md5: nodeMd5, sockets: losingOne() };
      const wrong = connectOn({ ...parts, coordination: 'server' }, cluster.urls, {});
      try {
        const key = `cart ${offMs}`;
        const newest = { lastWriteWins: true } as const;
        await right.put(key, 'milk', newest);
        await wrong.put(key, 'eggs', { ...newest, ttlMs: 60_000 });
        assert.deepEqual((await right.get(key, { r: 3 })).texts(), ['eggs']);
        await right.put(key, 'bread', newest);
        assert.deepEqual((await wrong.get(key, { r: 3 })).texts(), ['bread']);
      } finally {
        await wrong.close();
      }
    }
  } finally {
    await right.close();
    await cluster.end();
  }
});

clocks('inside a node write by the time of the other nodes', async () => {
  const cluster = await LiveCluster.start(3);
  const { now } = Date;
  try {
    await cluster.stop('n3');
    Date.now = () => now() + 10_800_000;
    await using node = await startNode({
      id: 'n3',
      dataDir: cluster.dataDir('n3'),
      seeds: cluster.urls,
    });
    const client = node.client();
    await eventually('it learns the time', () => client.nowMs() <= now() + 60_000, {
      withinMs: 30_000,
    });
    // Asked at another node.
    const { stdout } = await cli(['status', '--every-node'], cluster.urlOf('n1'));
    assert.match(stdout, /note: the clock of n3 is 3 h ahead of most others/);
    const newest = { lastWriteWins: true } as const;
    await client.put('cart', 'eggs', newest);
    await using other = connect(cluster.urlOf('n1'));
    await other.put('cart', 'bread', newest);
    assert.deepEqual((await client.get('cart', { r: 3 })).texts(), ['bread']);
  } finally {
    Date.now = now;
    await cluster.end();
  }
});

clocks('learn of it when the clocks of the nodes are set right', async () => {
  const { now } = Date;
  const dataDir = mkdtempSync(join(tmpdir(), 'coterie-clocks-'));
  const right = { ...nodeClock, wallMs: () => now() };
  try {
    Date.now = () => now() - 7_200_000;
    await using node = await startNode({ dataDir });
    const parts = { clock: right, random: nodeRandom, md5: nodeMd5, sockets: nodeSockets };
    await using client = connectOn({ ...parts, coordination: 'server' }, [node.url], {});
    await client.put('cart', 'milk');
    assert.ok(client.nowMs() < now() - 7_000_000, 'the time of the nodes counts');
    Date.now = now;
    await eventually('it learns the time', () => client.nowMs() >= now() - 60_000, {
      withinMs: 30_000,
    });
    await client.put('session', 'eggs', { ttlMs: 60_000 });
    assert.deepEqual((await client.get('session')).texts(), ['eggs']);
  } finally {
    Date.now = now;
    rmSync(dataDir, { recursive: true, force: true });
  }
});

clocks.run();
