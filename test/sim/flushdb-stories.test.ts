/** A flush deletes every older key, and spares those that are written anew meanwhile (RULES T14). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { bytesOfString, keyOfText } from '../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { RedisPort, factsOf } from '../../src/redis/redis-port.ts';
import { simulated } from '../client/simulated.ts';
import { encoded, replyParser } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';

const stories = suite('writes during a flush');

const namesOf = (prefix, length) => Array.from({ length }, (_, at) => `${prefix}${at}`);

/** Returns a function that sends commands, and resolves to the last reply. */
const redisAt = (world, at, handle = (send) => send()) => {
  const { id, node, clock } = world.hosts[at];
  const port = new RedisPort({
    handler: { handle: (...args) => handle(() => node.handler.handle(...args), args[0]) },
    node: factsOf(node, { self: id, clock, digest: nodeDigest }),
    config: DEFAULT_CONFIG,
    clock,
    trace: { log: (level, event) => assert.notEqual(level, 'error', event) },
  });
  const waiting = [];
  const events = port.accept({
    remote: 'client:1',
    local: { host: 'node', port: 6379 },
    write: replyParser((reply) => waiting.shift()(reply)),
    bufferedBytes: () => 0,
    setReading: () => undefined,
  });
  return async (...commands) => {
    const replies = commands.map(() => new Promise((resolve) => waiting.push(resolve)));
    clock.setTimeout(() => events.received(bytesOfString(commands.map(encoded).join(''))), 0);
    return (await Promise.all(replies)).at(-1);
  };
};

/** Starts a flush whose walk waits. The result lets it continue, and resolves to its reply. */
const heldFlush = async ({ world, after }, at = 0) => {
  let held = [];
  const redis = redisAt(world, at, (send) => (held === undefined ? send() : held.push(send)));
  const reply = redis('FLUSHDB');
  await after(20);
  return () => {
    const sends = held;
    held = undefined;
    for (const send of sends) send();
    return reply;
  };
};

const keysAt = async (redis) =>
  (await redis('KEYS *'))
    .slice(1)
    .map((name) => name.slice(1))
    .toSorted();

const story = (name, body, nodes = 3) =>
  stories(name, () =>
    simulated(async (cluster) => {
      await cluster.after(5000);
      await body(cluster, redisAt(cluster.world, 1));
    }, nodes),
  );

story(
  'keys that are set during a flush stay, at every node, and all others go',
  async (cluster, redis) => {
    const [old, replaced, added] = ['old', 'replaced', 'added'].map((it) => namesOf(it, 20));
    await redis(...[...old, ...replaced].map((key) => `SET ${key} before`));
    const finish = await heldFlush(cluster);
    await redis(...[...replaced, ...added].map((key) => `SET ${key} after`));
    assert.equal(await finish(), '+OK');
    assert.deepEqual(await keysAt(redis), [...added, ...replaced].toSorted());
    assert.equal(await redis('FLUSHDB'), '+OK');
    assert.deepEqual(await keysAt(redis), []);
    await cluster.after(20);
    assert.ok(cluster.world.hosts.every(({ node }) => !node.flushes.isAnyOpen));
  },
  5,
);

story('only a write that leaves nothing of the old key is spared', async (cluster, redis) => {
  const { client } = cluster.connect(2);
  // The key's name, what it holds before the flush, and the commands during the flush.
  const spared = [
    ['counter', '', 'INCR k', 'INCR k', 'EXPIRE k 100'],
    ['lock', '', 'SET k v NX PX 100000'],
    ['expired', 'SET k v PX 1', 'RPUSH k a'],
    ['hash', 'HSET k old 1', 'SETEX k 100 v'],
    ['swapped', 'SET k old', 'GETSET k v'],
    ['refilled', 'SADD k old', 'MULTI', 'DEL k', 'SADD k new', 'EXEC'],
    ['plain', 'put', 'SET k v'],
  ];
  const deleted = [
    ['members', 'SADD k old', 'SADD k new'],
    ['appended', 'SET k old', 'APPEND k new'],
    ['appended-plain', 'put', 'APPEND k new'],
    ['modified', 'SET k old', 'SET k new XX', 'SET k newer IFEQ new'],
    ['renewed', 'SET k old', 'EXPIRE k 100'],
    ['taken', 'SET k old', 'SET k new NX'],
    ['failed', 'SET k 1', 'MULTI', 'SET k new EX 0', 'INCR k', 'EXEC'],
  ];
  const on = (key) => (line) => line.replace(' k', ` ${key}`);
  for (const [key, before] of [...spared, ...deleted]) {
    if (before === 'put') await Promise.all([client.put(key, 'old'), client.put(key, 'older')]);
    else if (before !== '') await redis(on(key)(before));
  }
  const finish = await heldFlush(cluster);
  for (const [key, , ...lines] of [...spared, ...deleted]) await redis(...lines.map(on(key)));
  assert.equal(await finish(), '+OK');
  assert.deepEqual(await keysAt(redis), spared.map(([key]) => key).toSorted());
  assert.deepEqual(await redis('SMEMBERS refilled'), ['*', '$new']);
  assert.equal((await client.get('plain')).text(), 'v');
});

story('a key that one flush spares is deleted by a later one beside it', async (cluster, redis) => {
  const first = await heldFlush(cluster);
  await redis('SET between v');
  const second = await heldFlush(cluster, 2);
  await redis('SET later v');
  assert.deepEqual(await Promise.all([first(), second()]), ['+OK', '+OK']);
  assert.deepEqual(await keysAt(redis), ['later']);
});

story('a set is spared that reaches its key just before the delete', async (cluster, redis) => {
  const keys = namesOf('k', 30);
  await redis(...keys.map((key) => `SET ${key} before`));
  const { handler } = cluster.world.hosts[0].node;
  const commands = [{ name: 'set', args: [bytesOfString('after')] }];
  const flusher = redisAt(cluster.world, 0, (send, request) => {
    // The second set and the delete queue behind the first.
    for (let sets = 0; request.type === 'operate' && sets < 2; sets++) {
      const append = [{ name: 'append', args: commands[0].args }];
      const set = { ...request, flush: undefined, commands: sets === 0 ? append : commands };
      handler.handle(set, () => undefined);
    }
    send();
  });
  assert.equal(await flusher('FLUSHDB'), '+OK');
  assert.deepEqual(await keysAt(redis), keys.toSorted());
});

story('a flush succeeds only once a quorum has the keys that it spares', async (cluster, redis) => {
  const { world } = cluster;
  await redis('SET k before');
  const [owner] = world.hosts[0].node.ringView.ownersOf(keyOfText('k'));
  const host = world.hosts.find(({ id }) => id === owner);
  const finish = await heldFlush(cluster, world.hosts.indexOf(host));
  await redis('SET k after');
  // The links break between the delete's read and its write.
  const { flushes } = host.node;
  const spares = flushes.spares.bind(flushes);
  flushes.spares = (...args) => (world.cutOff([host]), spares(...args));
  assert.match(await finish(), /^-UNKNOWN/);
});

story('a flush whose node has crashed is forgotten', async (cluster) => {
  const { world, after } = cluster;
  await heldFlush(cluster);
  world.crash(world.hosts[0]);
  const { flushes } = world.hosts[1].node;
  assert.ok(flushes.isAnyOpen);
  await after(63_000);
  assert.ok(!flushes.isAnyOpen);
});

story('a flush succeeds beside SETs that two full disks have refused', async (cluster, redis) => {
  const keys = namesOf('k', 30);
  await redis(...keys.map((key) => `SET ${key} before`));
  const finish = await heldFlush(cluster);
  for (const { disk } of cluster.world.hosts.slice(1)) disk.faults.freeBytes = 32 * 2 ** 20;
  await cluster.after(3000);
  assert.match(await redis(...keys.map((key) => `SET ${key} after`)), /^-/);
  assert.equal(await finish(), '+OK');
  assert.ok(!(await redis(`MGET ${keys.join(' ')}`)).includes('$before'));
});

stories.run();
