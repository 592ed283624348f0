/** A client's write does not begin after its call has timed out (RULES A17). */
import * as assert from 'node:assert/strict';
import { connectOn } from '../../src/client/api/connect.ts';
import { nodeMd5 } from '../../src/client/transport/node-socket.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import { decodeServerReply, encodeServerReply } from '../../src/wire/reply-codec.ts';
import { decodeClientRequest } from '../../src/wire/request-decoder.ts';
import { encodeClientRequest } from '../../src/wire/request-encoder.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { simulated } from '../client/simulated.ts';
import { suite } from '../suite.ts';

const stories = suite('writes that arrive late');
const TIMEOUT_MS = 500;

/**
 * Connects to one node, as a program in Node.js does. Frames take `wire.upMs` and `wire.downMs`, and
 * keep their order. The node never learns that a call was cancelled, as if that frame were still lost.
 */
const clientAt = async ({ world }, host, { hear = (reply) => reply, ...options } = {}) => {
  const clock = new LifeClock(world.clock);
  const wire = { upMs: 1, downMs: 1, sent: [] };
  const inOrder = (way) => {
    let freeAtMs = 0;
    return (task) => {
      freeAtMs = Math.max(freeAtMs + 0.001, world.clock.nowMs + wire[way]);
      world.clock.schedule(task, freeAtMs - world.clock.nowMs);
    };
  };
  const dial = (_, events) => {
    const [up, down] = [inOrder('upMs'), inOrder('downMs')];
    const session = host.node.clientPort.accept({
      remote: 'program',
      send: (frame) => {
        const { id, reply } = decodeServerReply(new Uint8Array(frame));
        down(() => events.received(encodeServerReply(id, hear(reply))));
      },
      greeted: () => undefined,
      bufferedBytes: () => 0,
    });
    down(() => events.opened());
    const send = (frame) => {
      const { request, beginByMs } = decodeClientRequest(frame, DEFAULT_CONFIG);
      wire.sent.push({ beginByMs, ...request });
      if (request.type !== 'cancel') up(() => session.received(frame));
    };
    return { send, close: () => undefined };
  };
  const sockets = { dial, pingEveryMs: 2000 };
  const platform = { sockets, clock, random: world.random('program'), md5: nodeMd5 };
  const settings = { addresses: 'given', timeoutMs: TIMEOUT_MS, ...options };
  const db = connectOn({ coordination: 'server', ...platform }, host.address, settings);
  await db.get('first');
  return { db, wire, clock };
};

const story = (name, body) =>
  stories(name, () =>
    simulated(
      async (cluster) => {
        await cluster.after(5000);
        await body(cluster, cluster.connect(1).client);
      },
      5,
      [],
      [{ prefix: 's:', home: 'default' }],
    ),
  );

const WRITES = {
  put: (db, key) => db.put(key, 'late'),
  putMany: async (db, key) => {
    for await (const { error } of db.putMany([{ key, value: 'late' }])) if (error) throw error;
  },
  set: (db, key) => db.set(key, 'late'),
  increment: (db, key) => db.increment(key),
  's:set': (db, key) => db.set(key, 'late'),
};

story('a write that arrives after its timeout is not applied', async (cluster, other) => {
  for (const [key, write] of Object.entries(WRITES)) {
    const { db, wire } = await clientAt(cluster, cluster.world.hosts[0]);
    wire.upMs = TIMEOUT_MS + 20;
    await assert.rejects(write(db, key), { code: 'TIMEOUT' }, key);
    await cluster.after(1000);
    assert.deepEqual((await other.get(key)).values, [], key);
  }
});

story('nor is one that a node receives in time, and forwards too late', async (cluster, other) => {
  const { world, after } = cluster;
  for (const [key, write] of Object.entries(WRITES)) {
    const owners = world.hosts[0].node.ringView.ownersOf(keyOfText(key));
    const host = world.hosts.find(({ id }) => !owners.includes(id));
    const { db, wire } = await clientAt(cluster, host, { timeoutMs: 1000 });
    wire.upMs = 950;
    const writing = write(db, key);
    await after(940);
    const others = world.hosts.filter((it) => it !== host);
    for (const { name } of others) world.network.clog(host.name, name);
    await assert.rejects(writing, { code: 'TIMEOUT' }, key);
    await after(20);
    for (const { name } of others) world.network.unclog(host.name, name);
    await after(2000);
    assert.deepEqual((await other.get(key)).values, [], key);
  }
});

story('a write on a slow link succeeds', async (cluster) => {
  const { db, wire } = await clientAt(cluster, cluster.world.hosts[0]);
  for (const [upMs, downMs] of [
    [440, 1],
    [1, 440],
    [220, 220],
  ]) {
    Object.assign(wire, { upMs, downMs });
    // The clock is read again over this link.
    await cluster.after(12_000);
    for (const [key, write] of Object.entries(WRITES)) await write(db, `${key} ${upMs}`);
  }
  assert.ok(wire.sent.filter(({ type }) => type === 'ping').length >= 3);
});

story(
  'a client that has misread the clock pings, and sends its write again',
  async (cluster, other) => {
    // As if the client's machine had stood still for five seconds since WELCOME.
    const hear = (reply) =>
      reply.type === 'welcome' ? { ...reply, clockMs: reply.clockMs - 5000 } : reply;
    for (const [key, write] of Object.entries(WRITES)) {
      const { db, wire } = await clientAt(cluster, cluster.world.hosts[0], { hear, retriesMax: 0 });
      wire.sent.length = 0;
      await write(db, key);
      const [first, ping, second, ...more] = wire.sent;
      assert.deepEqual([ping.type, second.type, more], ['ping', first.type, []], key);
      assert.equal((await other.get(key)).text(), key === 'increment' ? '1' : 'late');
    }
  },
);

story('a jump of either wall clock fails no write', async (cluster) => {
  const [host] = cluster.world.hosts;
  const { db, clock, wire } = await clientAt(cluster, host);
  for (const skewMs of [3000, -3000]) {
    for (const each of [clock, host.clock]) {
      each.skewMs = skewMs;
      await cluster.after(2000);
      await db.increment('n');
    }
  }
  // A node takes its forward jump for a sleep, so one write after that may look late.
  assert.ok(wire.sent.filter(({ type }) => type === 'operate').length <= 5);
  assert.equal((await db.get('n')).text(), '4');
});

story("a late write is not applied after its node's machine has slept", async (cluster, other) => {
  const [host] = cluster.world.hosts;
  for (const [key, write] of Object.entries(WRITES)) {
    const { db, wire } = await clientAt(cluster, host);
    host.clock.sleep(1000);
    await cluster.after(2000);
    wire.upMs = TIMEOUT_MS + 20;
    await assert.rejects(write(db, key), { code: 'TIMEOUT' }, key);
    await cluster.after(1000);
    assert.deepEqual((await other.get(key)).values, [], key);
  }
});

story('a node that reports no clock gets no begin-by time', async (cluster) => {
  const hear = (reply) => ({ ...reply, clockMs: undefined });
  const { db, wire } = await clientAt(cluster, cluster.world.hosts[0], { hear });
  await cluster.after(12_000);
  await db.set('k', 'v');
  assert.ok(wire.sent.every(({ type, beginByMs }) => type !== 'ping' && beginByMs === undefined));
});

stories('a begin-by time may be large, but must be a whole number', () => {
  const commands = [{ name: 'incr', args: [] }];
  const request = { type: 'operate', key: keyOfText('k'), commands, timeoutMs: 1 };
  const decoded = (ms) => decodeClientRequest(encodeClientRequest(1, request, ms), DEFAULT_CONFIG);
  assert.equal(decoded(2 ** 40).beginByMs, 2 ** 40);
  assert.match(decoded(-1).error.message, /beginBy/);
});

stories.run();
