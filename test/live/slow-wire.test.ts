/** Large values over a wire that takes seconds for them: slow is not gone. */
import * as assert from 'node:assert/strict';
import { createConnection, createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import { connect } from '../nodes.ts';
import { suite } from '../suite.ts';
import { LiveCluster } from './harness.ts';

const wires = suite('slow wires');

const CHUNK_BYTES = 10_000;
const CHUNK_MS = 50;
const VALUE = new Uint8Array(1024 * 1024).fill(7);

/** 1.6 Mbit a second each way. */
const carry = (from: Socket, to: Socket): void => {
  const waiting: Buffer[] = [];
  const timer = setInterval(() => {
    const chunk = waiting[0];
    if (chunk === undefined) return void from.resume();
    to.write(chunk.subarray(0, CHUNK_BYTES));
    if (chunk.length > CHUNK_BYTES) waiting[0] = chunk.subarray(CHUNK_BYTES);
    else waiting.shift();
  }, CHUNK_MS);
  from.on('data', (data) => {
    waiting.push(data);
    from.pause();
  });
  from.on('error', () => undefined);
  from.on('close', () => {
    clearInterval(timer);
    to.destroy();
  });
};

type Wire = { readonly server: Server; readonly url: string; readonly cut: readonly Socket[] };

const slowWireTo = async (url: string): Promise<Wire> => {
  const { hostname, port } = new URL(url);
  const cut: Socket[] = [];
  const server = createServer((client) => {
    client.on('close', () => cut.push(client));
    const node = createConnection(Number(port), hostname);
    carry(client, node);
    carry(node, client);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return { server, cut, url: `ws://127.0.0.1:${(server.address() as AddressInfo).port}` };
};

wires('a value that takes three heartbeats arrives, both ways', async () => {
  const cluster = await LiveCluster.start(1);
  const wire = await slowWireTo(cluster.urls[0]!);
  const near = connect(cluster.urls);
  const far = [connect(wire.url), connect(wire.url)] as const;
  const options = { timeoutMs: 20_000 };
  try {
    await near.put('down', VALUE);
    const [found] = await Promise.all([
      far[0].get('down', options),
      far[1].put('up', VALUE, options),
    ]);
    assert.equal(found.values[0]!.length, VALUE.length);
    assert.equal((await near.get('up')).values[0]!.length, VALUE.length);
    // Cut off, they would have gone on by the address that the node had told them.
    assert.equal(wire.cut.length, 0);
  } finally {
    await Promise.all([near, ...far].map((client) => client.close('now')));
    wire.server.close();
    await cluster.end();
  }
});

wires.run();
