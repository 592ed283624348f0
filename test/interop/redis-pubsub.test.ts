/**
 * Pub/sub on three nodes: the same replies as from Redis 7.2, and published packages, unchanged.
 *
 * Needs the package registry, and redis-server on the PATH.
 */
import * as assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { constantFrom, sample } from 'fast-check';
import { Redis } from 'ioredis';
import { eventually } from '../eventually.ts';
import { startNodes } from '../redis/nodes.ts';
import { CLOSED, encoded, respClient } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';
import { startRedis } from './redis-server.ts';

const pubsub = suite('pub/sub with real Redis and its packages');
const PACKAGES = [
  'redis@6.4.0',
  'socket.io@4.8.4',
  'socket.io-client@4.8.4',
  '@socket.io/redis-adapter@8.3.0',
  'graphql@17.2.0',
  'graphql-subscriptions@3.1.0',
  'graphql-redis-subscriptions@2.7.0',
];

const folder = mkdtempSync(join(tmpdir(), 'coterie-redis-pubsub-'));
const required = createRequire(join(folder, 'package.json'));
const closers = [];
let cluster;
let redis;

pubsub.before(async () => {
  writeFileSync(join(folder, 'package.json'), '{"private": true}');
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'];
  await promisify(execFile)('npm', ['install', ...flags, ...PACKAGES], { cwd: folder });
  redis = await startRedis();
  cluster = await startNodes(3);
});

pubsub.after.each(async () => {
  while (closers.length > 0) await closers.pop()();
});

pubsub.after(async () => {
  redis?.end();
  await cluster?.end();
  rmSync(folder, { recursive: true, force: true });
});

/** All that the server says up to the reply to a PING. */
const untilPong = async (connection, commands) => {
  connection.write([...commands, 'PING end'].map(encoded).join(''));
  const replies = [];
  while (![replies.at(-1)].flat().includes('$end')) {
    replies.push(await connection.next());
    assert.notEqual(replies.at(-1), CLOSED);
  }
  return replies;
};

/** Redis promises no order of the names in a reply, if the command gave none. */
const comparable = (step, replies) =>
  /UNSUBSCRIBE$|CHANNELS/i.test(step) ? replies.flat().toSorted() : replies;

/** No channel matches two of the patterns, whose messages would come in any order. */
const OF_SUBSCRIBER = [
  ...['', 'S', 'P'].flatMap((letter) =>
    ['', ' a', ' b* b* a', ' \xff\r\n', ' [c-d]?'].flatMap((names) => [
      `${letter}SUBSCRIBE${names}`,
      `${letter}UNSUBSCRIBE${names}`,
    ]),
  ),
  'SUBSCRIBE ',
  'PING',
  'PING a b',
  'GET none',
  'GET',
  'PUBLISH none x',
];
const OF_PUBLISHER = [
  ...['a x', 'a ', ' x', 'b* x', 'bb \0\r\n', 'cc x', '\xff\r\n x', 'a', 'a b c'].flatMap(
    (args) => [`PUBLISH ${args}`, `SPUBLISH ${args}`],
  ),
  ...['CHANNELS', 'shardchannels', 'NUMSUB', 'SHARDNUMSUB', 'NUMPAT'].flatMap((name) =>
    ['', ' b*', ' a b*'].map((args) => `PUBSUB ${name}${args}`),
  ),
  'PUBSUB',
  'MULTI,PUBLISH a 1,SET k v,PUBSUB NUMSUB a,SPUBLISH a 2,EXEC',
  'MULTI,PUBLISH a 1,EXEC',
  'MULTI,PUBLISH a 1,PUBLISH a,EXEC',
  'MULTI,PUBLISH a 1,DISCARD',
];

const transcriptOf = async (urls, protocol, steps) => {
  using subscriber = respClient(urls[0]);
  using publisher = respClient(urls.at(-1));
  for (const each of [subscriber, publisher]) await each.call(`HELLO ${protocol}`);
  const transcript = [];
  for (const step of steps) {
    const isPublisher = OF_PUBLISHER.includes(step);
    const replies = await untilPong(isPublisher ? publisher : subscriber, step.split(','));
    const counts = step.includes('PUBLISH') ? replies.flat().filter((each) => each[0] === ':') : [];
    const messages = [];
    for (const count of counts) {
      for (let left = Number(count.slice(1)); left > 0; left--)
        messages.push(await subscriber.next());
    }
    transcript.push([step, comparable(step, replies), messages]);
  }
  return transcript;
};

for (const protocol of [2, 3]) {
  pubsub(`the same replies and messages as from Redis, in RESP${protocol}`, async () => {
    const all = [...OF_SUBSCRIBER, ...OF_PUBLISHER];
    const random = await sample(constantFrom(...all), { seed: protocol, numRuns: 500 });
    const steps = [...all, ...random, 'SUBSCRIBE a', 'RESET', 'GET none', 'UNSUBSCRIBE a'];
    const expected = await transcriptOf([redis.url], protocol, steps);
    const found = await transcriptOf(
      cluster.nodes.map(({ redisUrl }) => redisUrl),
      protocol,
      steps,
    );
    for (const at of steps.keys()) assert.deepEqual(found[at], expected[at]);
    assert.ok(expected.filter(([, , messages]) => messages.length > 0).length > 20);
  });
}

const ioredis = (url) => {
  const client = new Redis(url);
  closers.push(() => client.quit());
  return client;
};

const nodeRedis = (url) => {
  const client = required('redis').createClient({ url });
  closers.push(() => client.close());
  return client.connect();
};

/** A server of socket.io at a node, with one client in the room `room`. */
const chatAt = async ({ redisUrl }, connect, adapter, room) => {
  const [pubClient, subClient] = [await connect(redisUrl), await connect(redisUrl)];
  const http = createServer().listen(0, '127.0.0.1');
  const io = new (required('socket.io').Server)(http, {
    adapter: required('@socket.io/redis-adapter')[adapter](pubClient, subClient),
  });
  io.on('connection', (socket) => socket.join(room));
  await once(http, 'listening');
  const client = required('socket.io-client').io(`http://127.0.0.1:${http.address().port}`, {
    transports: ['websocket'],
  });
  closers.push(
    () => io.close(),
    () => client.close(),
  );
  const heard = [];
  client.on('say', (text) => heard.push(text));
  await new Promise((resolve) => client.once('connect', resolve));
  // Its reply follows the confirmations of the adapter's subscriptions.
  await subClient.ping();
  return { io, client, heard };
};

for (const [connect, adapter] of [
  [ioredis, 'createAdapter'],
  [nodeRedis, 'createAdapter'],
  [nodeRedis, 'createShardedAdapter'],
]) {
  pubsub(`socket.io on two nodes, with ${adapter} and ${connect.name}`, async () => {
    const red = await chatAt(cluster.nodes[0], connect, adapter, 'red');
    const blue = await chatAt(cluster.nodes[1], connect, adapter, 'blue');
    red.io.to('blue').emit('say', 'blue');
    red.io.to('red').emit('say', 'red');
    red.io.emit('say', 'all');
    await eventually('the broadcast', () =>
      [red, blue].every(({ heard }) => heard.includes('all')),
    );
    assert.deepEqual([red.heard.join(), blue.heard.join()], ['red,all', 'blue,all']);
    const ids = (await blue.io.fetchSockets()).map(({ id }) => id);
    assert.deepEqual(ids.toSorted(), [red.client.id, blue.client.id].toSorted());
  });
}

pubsub('graphql-redis-subscriptions, with a channel and a pattern', async () => {
  const { buildSchema, parse, subscribe } = required('graphql');
  const { RedisPubSub } = required('graphql-redis-subscriptions');
  const [here, there] = cluster.nodes.map(
    ({ redisUrl }) =>
      new RedisPubSub({ publisher: ioredis(redisUrl), subscriber: ioredis(redisUrl) }),
  );
  const results = await subscribe({
    schema: buildSchema('type Query { id: ID } type Subscription { changed: Int }'),
    document: parse('subscription { changed }'),
    rootValue: { changed: () => here.asyncIterator('item.7') },
  });
  const result = results.next();
  const matched = [];
  await here.subscribe('item.*', (payload) => matched.push(payload), { pattern: true });
  await there.publish('item.7', { changed: 7 });
  assert.equal((await result).value.data.changed, 7);
  await eventually('the message of the pattern', () => matched.length > 0);
  assert.deepEqual(matched, [{ changed: 7 }]);
  await results.return();
});

pubsub.run();
