/** Clients that read slowly over real sockets (RULES A20). */
import * as assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { sentBytesOf } from '../../src/adapters/sent-bytes.ts';
import { WsConnection } from '../../src/adapters/ws-connection.ts';
import { eventually } from '../eventually.ts';
import { startNodes } from '../redis/nodes.ts';
import { encoded } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';

const slow = suite('slow readers');

const HEARTBEAT_MS = 100;
const VALUE = 'v'.repeat(100_000);

/** Reads until `bytes` have come or the connection is closed, and returns how many have. */
const read = async (socket, bytes) => {
  let count = 0;
  for await (const { length } of socket.iterator({ destroyOnReturn: false }))
    if ((count += length) >= bytes) break;
  return count;
};

slow('get all replies and messages, though they have paused for many heartbeats', async () => {
  await using cluster = await startNodes(1, { config: { links: { heartbeatMs: HEARTBEAT_MS } } });
  const { hostname, port } = new URL(cluster.nodes[0].redisUrl);
  const [writer, reader, subscriber] = [
    cluster.connect(),
    connect(port, hostname),
    connect(port, hostname),
  ];
  subscriber.write(encoded('SUBSCRIBE c'));
  await read(subscriber, 1);
  await writer.pipeline([
    ['SET', 'k', VALUE],
    ...Array.from({ length: 150 }, () => ['PUBLISH', 'c', VALUE]),
  ]);
  reader.write(encoded('GET k').repeat(200));
  await sleep(15 * HEARTBEAT_MS);
  const due = [
    200 * `$100000\r\n${VALUE}\r\n`.length,
    150 * encoded(['message', 'c', VALUE]).length,
  ];
  assert.deepEqual([await read(reader, due[0]), await read(subscriber, due[1])], due);
  for (const socket of [reader, subscriber]) socket.destroy();
});

const withPartialWrites = slow.onUnix('Windows reports only whole writes to a socket');

withPartialWrites('show their progress within one large write', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect(server.address().port, '127.0.0.1');
  const [socket] = await once(server, 'connection');
  try {
    socket.write(Buffer.alloc(128 << 20));
    const bytes = await read(client, 8 << 20);
    await eventually('progress', () => sentBytesOf(socket) >= bytes);
    assert.ok(sentBytesOf(socket) < socket.writableLength);
  } finally {
    for (const each of [socket, client]) each.destroy();
    server.close();
  }
});

slow('outlast the heartbeats of the client port for as long as they take bytes', () => {
  let isCut = false;
  const ws = {
    readyState: 1,
    bufferedAmount: 1000,
    on() {},
    ping() {},
    terminate: () => (isCut = true),
  };
  const socket = { bytesWritten: 1000, writableLength: 1000 };
  const connection = new WsConnection(ws, 'client:1', 10);
  connection.writeTo({ socket, end: 'accepted', pace: 'by-turn' });
  for (let beats = 0; beats < 20; beats++) {
    socket.writableLength -= 1;
    connection.beat();
  }
  assert.equal(isCut, false);
  connection.beat();
  assert.equal(isCut, true);
});

slow('a job that closes without reading has all its commands run', async () => {
  await using cluster = await startNodes(1);
  const { hostname, port } = new URL(cluster.nodes[0].redisUrl);
  const job = connect(port, hostname).on('error', () => undefined);
  job.write((encoded('INCR n') + encoded('PUBLISH c m')).repeat(5), () => job.destroy());
  const client = cluster.connect();
  await eventually('five increments', async () => (await client.call('GET n')) === '$5');
});

slow.run();
