/** Pub/sub through the Redis port of simulated nodes, while those are in trouble. */
import * as assert from 'node:assert/strict';
import { setImmediate as turn } from 'node:timers/promises';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { parseGrant } from '../../src/core/access/access.ts';
import { bytesOfString } from '../../src/core/base/ids.ts';
import { accessBy, tokenHash } from '../../src/node/clients/client-api/client-access.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { RedisPort, factsOf } from '../../src/redis/redis-port.ts';
import { clusterOf, until } from '../sim/cluster.ts';
import { SHORT_TURNS, metered } from '../sim/metered.ts';
import { suite } from '../suite.ts';
import { encoded, replyParser } from './resp-client.ts';

const pubsub = suite('pub/sub on the Redis port');

const message = (channel, text) => ['*', '$message', `$${channel}`, `$${text}`];
const confirmation = (verb, channel, count) => ['*', `$${verb}`, `$${channel}`, `:${count}`];
const prefixOnly = (reply) =>
  Array.isArray(reply) ? reply.map(prefixOnly) : reply.replace(/^(-\w+) .*/, '$1');

const setUp = (options = {}) => {
  const { world } = clusterOf({ seed: 1, nodes: 3, ...options });
  /** The port also waits for promises, which the virtual clock does not run. */
  const pass = async (ms, stepMs = 5) => {
    for (let left = ms; left > 0; left -= stepMs) {
      await turn();
      world.clock.advance(stepMs);
    }
  };
  /** Each connection has a port of its own. */
  const connect = (at, { tokens, ...config } = {}) => {
    const { id: self, clock, node } = world.hosts[at];
    const logged = [];
    const port = new RedisPort({
      handler: node.handler,
      node: factsOf(node, { self, clock, digest: nodeDigest }),
      config: { ...DEFAULT_CONFIG, ...config },
      clock,
      trace: { log: (_, event, facts) => logged.push({ event, ...facts }) },
      admit: tokens && accessBy(() => tokens, { clock, digest: nodeDigest }),
    });
    const replies = [];
    const client = {
      logged,
      isOpen: true,
      send: (...commands) =>
        clock.setTimeout(() => events.received(bytesOfString(commands.map(encoded).join(''))), 0),
      heard: () => replies.splice(0).map(prefixOnly),
      dropped: () => port.metrics().find(({ name }) => name.includes('dropped')).values[0].value,
    };
    const close = () => (client.isOpen = false);
    const parse = replyParser((reply) => replies.push(reply));
    /** The output collects here while the client does not read. */
    let unread;
    const write = (bytes) => (unread === undefined ? parse(bytes) : unread.push(bytes));
    client.stopReading = () => (unread = []);
    client.read = () => {
      for (const bytes of unread) parse(bytes);
      unread = undefined;
      events.sent();
    };
    const events = port.accept({
      remote: 'client:1',
      write: (bytes) => write(bytes.slice()),
      writeShared: (parts) => parts.forEach(write),
      bufferedBytes: () => (unread ?? []).reduce((sum, { length }) => sum + length, 0),
      setReading: () => undefined,
      end: close,
      terminate: close,
    });
    return client;
  };
  const subscriber = async (at, channel = 'c') => {
    const client = connect(at);
    client.send(`SUBSCRIBE ${channel}`);
    await pass(20);
    assert.deepEqual(client.heard(), [confirmation('subscribe', channel, 1)]);
    return client;
  };
  return { world, pass, connect, subscriber };
};

const ALL_WAYS = ['PUBLISH c 1', 'SPUBLISH c 2', 'MULTI', 'PUBLISH c 3', 'EXEC'];
const repliesTo = (count) => [count, ':0', '+OK', '+QUEUED', ['*', count]];

pubsub('messages that waited through a stall are sent late, and writes are refused', async () => {
  const { world, pass, connect, subscriber } = setUp();
  const [listener, client] = [await subscriber(1), connect(0)];
  world.hosts[0].clock.pause(2500);
  client.send(...ALL_WAYS, 'MULTI', 'SET k v', 'PUBLISH c 4', 'EXEC');
  await pass(2700, 20);
  assert.deepEqual(client.heard(), [...repliesTo(':1'), '+OK', '+QUEUED', '+QUEUED', '-REFUSED']);
  assert.deepEqual(listener.heard(), [message('c', 1), message('c', 3)]);
});

pubsub('a publisher that was not read during a stall stays connected until it writes', async () => {
  const { world, pass, connect } = setUp();
  const client = connect(0, { requestsPerSecondMax: 10 });
  world.hosts[0].clock.pause(2500);
  client.send(...Array(19).fill('PUBLISH c x'));
  client.send(`PUBLISH c ${'x'.repeat(40_000)}`);
  await pass(4500, 20);
  assert.deepEqual([client.heard(), client.isOpen], [Array(20).fill(':0'), true]);
  client.send('SET k old');
  await pass(200, 20);
  assert.deepEqual([client.heard(), client.isOpen], [['-REFUSED'], false]);
});

const FOUR = { nodes: 4 };
const TWO_SITES = { nodes: 4, sites: ['eu', 'eu', 'eu', 'us'], siteN: { us: 1 } };
const change = (event) => (world) => {
  assert.equal(world.hosts[0].node.changeMembership(event), undefined);
  until(world, 'the change', () => !world.hosts[3].node.takesOperations);
};

/** A trouble with `isGone` is permanent. */
const TROUBLES = [
  { name: 'is overloaded', options: { ...FOUR, config: { coordinatorsMax: 0 } } },
  { name: 'has not joined', options: { ...FOUR, founders: 3 } },
  { name: 'has left', options: FOUR, cause: change({ type: 'leave', node: 'n4' }), isGone: true },
  {
    name: 'was removed',
    options: FOUR,
    cause: change({ type: 'remove', node: 'n4' }),
    isGone: true,
  },
  {
    name: 'is in a leaving site',
    options: TWO_SITES,
    cause: change({ type: 'leave-site', site: 'us' }),
    isGone: true,
  },
  {
    name: 'stops',
    options: FOUR,
    cause: (world) => {
      world.network.clog(world.hosts[0].name, world.hosts[3].name);
      world.stop(world.hosts[3], () => undefined);
    },
    isGone: true,
  },
];

for (const { name, options, cause, isGone = false } of TROUBLES) {
  pubsub(`a node that ${name} counts a message as dropped, and closes a subscriber`, async () => {
    const { world, pass, connect } = setUp(options);
    cause?.(world);
    const [publisher, listener] = [0, 1].map(() => connect(3, { requestTimeoutMs: 50 }));
    publisher.send(...ALL_WAYS);
    listener.send('PING', 'SUBSCRIBE c', 'PSUBSCRIBE d', 'PING');
    await pass(300);
    assert.deepEqual(publisher.heard(), repliesTo(':0'));
    assert.deepEqual([publisher.dropped(), publisher.isOpen], [3, !isGone]);
    assert.deepEqual([listener.heard(), listener.isOpen], [['+PONG'], false]);
    assert.equal(listener.logged[0].reason, 'unserved');
    assert.equal(world.hosts[3].node.topics.subscriptions, 0);
  });
}

pubsub('a timeout drops a message and closes a subscriber, but fails no UNSUBSCRIBE', async () => {
  const { world, pass, connect, subscriber } = setUp({ config: { peerBufferBytesMax: 2 ** 20 } });
  await subscriber(1);
  const [publisher, listener, leaver] = [0, 1, 2].map(() => connect(0, { requestTimeoutMs: 50 }));
  world.network.clog(world.hosts[0].name, world.hosts[1].name);
  publisher.send(`PUBLISH c ${'x'.repeat(200_000)}`, 'PUBLISH c y');
  listener.send('SUBSCRIBE d');
  leaver.send('UNSUBSCRIBE d');
  await pass(100);
  assert.deepEqual([publisher.heard(), publisher.dropped()], [[':1', ':0'], 1]);
  assert.deepEqual([listener.heard(), listener.isOpen], [[], false]);
  assert.match(listener.logged[0].why, /has not acknowledged/);
  assert.deepEqual(leaver.heard(), [confirmation('unsubscribe', 'd', 0)]);
});

pubsub('pipelined SUBSCRIBEs share rounds, and are confirmed in order', async () => {
  const { pass, connect } = setUp();
  const names = Array.from({ length: 2000 }, (_, at) => `c${at}`);
  const client = connect(0);
  client.send(...names.map((name) => `SUBSCRIBE ${name}`), 'PUNSUBSCRIBE p', 'PING');
  await pass(50);
  assert.deepEqual(client.heard(), [
    ...names.map((name, at) => confirmation('subscribe', name, at + 1)),
    confirmation('punsubscribe', 'p', 2000),
    ['*', '$pong', '$'],
  ]);
});

pubsub('messages and later commands keep their places among waiting confirmations', async () => {
  const { world, pass, connect } = setUp();
  const [client, publisher] = [connect(0), connect(0)];
  const way = [world.hosts[0].name, world.hosts[1].name];
  world.network.clog(...way);
  for (const [who, ...commands] of [
    [client, 'SUBSCRIBE c'],
    [publisher, 'PUBLISH c 1'],
    [client, 'SUBSCRIBE d'],
    [publisher, 'PUBLISH d 2'],
    [client, 'UNSUBSCRIBE c d', 'PUBLISH c 3'],
  ]) {
    who.send(...commands);
    await pass(10);
  }
  assert.deepEqual(client.heard(), []);
  world.network.unclog(...way);
  await pass(50);
  assert.deepEqual(client.heard(), [
    confirmation('subscribe', 'c', 1),
    message('c', 1),
    confirmation('subscribe', 'd', 2),
    message('d', 2),
    confirmation('unsubscribe', 'c', 1),
    confirmation('unsubscribe', 'd', 0),
    ':0',
  ]);
});

pubsub('a subscriber gets no message once its token has expired', async () => {
  const { world, pass, connect } = setUp();
  const expiresAtMs = world.hosts[0].clock.wallMs() + 100;
  const hash = tokenHash(nodeDigest, 't');
  const tokens = [{ name: 't', hash, grants: [parseGrant('read')], expiresAtMs }];
  const [client, publisher] = [connect(0, { tokens }), connect(0)];
  client.send('AUTH t', 'SUBSCRIBE c');
  for (const text of ['early', 'late']) {
    await pass(60);
    publisher.send(`PUBLISH c ${text}`);
  }
  await pass(10);
  assert.deepEqual([client.heard().slice(2), client.isOpen], [[message('c', 'early')], false]);
});

const MiB = 2 ** 20;
const namesOf = (length, prefix) => Array.from({ length }, (_, at) => `${prefix}${at}`);

const crowdAt = async ({ connect, pass }, at, length) => {
  const crowd = Array.from({ length }, () => connect(at));
  for (const client of crowd) client.send('SUBSCRIBE c');
  await pass(50);
  for (const client of crowd) assert.equal(client.heard().length, 1);
  return crowd;
};

pubsub('subscribers that do not read share one copy of a message, and hold up nobody', async () => {
  const cluster = setUp(SHORT_TURNS);
  const { world, pass, connect } = cluster;
  const crowd = await crowdAt(cluster, 0, 600);
  const unread = crowd.map((client) => client.stopReading());
  const check = metered(world.hosts[0]);
  const [publisher, texts] = [connect(0), ['a', 'b'].map((letter) => letter.repeat(MiB))];
  publisher.send(...texts.map((text) => ['PUBLISH', 'c', text]));
  await pass(300, 50);
  assert.deepEqual(publisher.heard(), [':600', ':600']);
  const buffers = new Set(unread.flat().map(({ buffer }) => buffer));
  const held = [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0);
  // The message that is being written is in both numbers.
  assert.ok(held + world.hosts[0].node.mailboxes.bytes - MiB < 4 * MiB);
  const { heldBytes } = world.hosts[0].node.budget;
  assert.ok(heldBytes > 2 * MiB && heldBytes < 3 * MiB, `${heldBytes} bytes are counted`);
  assert.ok(crowd.every(({ isOpen }) => isOpen));
  check(600 * 1000);

  crowd[0].send('PING');
  await pass(10);
  crowd[0].read();
  await pass(100);
  assert.deepEqual(crowd[0].heard(), [
    message('c', texts[0]),
    ['*', '$pong', '$'],
    message('c', texts[1]),
  ]);
});

for (const [from, where] of ['the same', 'another'].entries()) {
  pubsub(`a publisher at ${where} node waits for the work on its messages`, async () => {
    const config = { ...SHORT_TURNS.config, clientBufferBytesMax: MiB, peerBufferBytesMax: MiB };
    const cluster = setUp({ config });
    const crowd = await crowdAt(cluster, 0, 10);
    const check = metered(cluster.world.hosts[0]);
    const texts = namesOf(300, 'x'.repeat(5000));
    const publisher = cluster.connect(from);
    publisher.send(...texts.map((text) => `PUBLISH c ${text}`));
    await cluster.pass(400, 2);
    assert.deepEqual(publisher.heard(), Array(300).fill(':10'));
    const messages = texts.map((text) => message('c', text));
    for (const client of crowd) assert.deepEqual(client.heard(), messages);
    assert.equal(cluster.world.hosts[0].node.mailboxes.bytes, 0);
    check(300 * 10 * 300);
  });

  pubsub(`messages from ${where} node meet many patterns in slices, and in order`, async () => {
    const { world, pass, connect } = setUp(SHORT_TURNS);
    const [listener, publisher] = [connect(0), connect(from)];
    listener.send(['PSUBSCRIBE', ...namesOf(1000, '*y').map((name) => `${name}*`), 'x*']);
    await pass(200);
    assert.equal(listener.heard().length, 1001);
    const check = metered(world.hosts[0]);
    const channels = namesOf(10, 'x'.repeat(200)).flatMap((name) => [name, 'x']);
    publisher.send(...channels.map((channel) => `PUBLISH ${channel} m`));
    await pass(300, 2);
    assert.deepEqual(
      listener.heard().map((words) => words[3].slice(1)),
      channels,
    );
    check(10 * 1000 * 200);
  });
}

pubsub('a subscriber that is too far behind is cut off, and its messages are freed', async () => {
  const { world, pass, connect, subscriber } = setUp({ config: { clientBufferBytesMax: MiB } });
  const [slow, fast] = [await subscriber(0), await subscriber(0)];
  slow.stopReading();
  connect(0).send(...Array(15).fill(`PUBLISH c ${'x'.repeat(100_000)}`));
  await pass(100);
  assert.deepEqual([slow.isOpen, slow.logged[0].reason], [false, 'unread']);
  assert.deepEqual([fast.heard().length, world.hosts[0].node.mailboxes.bytes], [15, 0]);
});

for (const bytes of [100, 1000]) {
  pubsub(`an unread message of ${bytes} bytes keeps no larger buffer alive`, async () => {
    const { pass, connect, subscriber } = setUp();
    const outputs = [await subscriber(0), await subscriber(1)].map((it) => it.stopReading());
    connect(0).send(`PUBLISH c ${'m'.repeat(bytes)}`, `ECHO ${'e'.repeat(20_000)}`);
    await pass(50);
    for (const parts of outputs) {
      const heldBytes = parts.reduce((sum, { buffer }) => sum + buffer.byteLength, 0);
      assert.ok(heldBytes > bytes && heldBytes < 2 * bytes, `${heldBytes} bytes are held`);
    }
  });
}

pubsub('many names are subscribed and unsubscribed in slices, within the limits', async () => {
  const watches = { ...DEFAULT_CONFIG.watches, perNodeMax: 5000 };
  const { world, pass, connect } = setUp({ config: { ...SHORT_TURNS.config, watches } });
  const [client, rival, names] = [connect(0), connect(0), namesOf(3000, 'c')];
  const check = metered(world.hosts[0]);
  client.send(['SUBSCRIBE', ...names]);
  rival.send(['SUBSCRIBE', ...names]);
  await pass(500);
  const confirmed = names.map((name, at) => confirmation('subscribe', name, at + 1));
  assert.deepEqual([client.heard(), rival.heard()], [confirmed, ['-REFUSED']]);
  client.send('UNSUBSCRIBE', 'PUBLISH c0 m', ['SUBSCRIBE', ...names], 'RESET', 'SUBSCRIBE c2999');
  await pass(1000);
  assert.deepEqual(client.heard(), [
    ...names.map((name, at) => confirmation('unsubscribe', name, 2999 - at)),
    ':0',
    ...confirmed,
    '+RESET',
    confirmation('subscribe', 'c2999', 1),
  ]);
  assert.equal(world.hosts[0].node.topics.subscriptions, 1);
  check(4 * 3000 * 100);
});

pubsub('small buffers lower the largest message, but not below the largest value', async () => {
  const { pass, connect } = setUp();
  for (const [config, bytesMax] of [
    [{ peerBufferBytesMax: 6 * MiB }, 1.5 * MiB],
    [{ clientBufferBytesMax: MiB }, MiB],
  ]) {
    const client = connect(0, config);
    client.send(...[bytesMax, bytesMax + 1].map((bytes) => `PUBLISH c ${'x'.repeat(bytes)}`));
    await pass(50);
    assert.deepEqual(client.heard(), [':0', '-TOOLARGE']);
  }
});

pubsub('pipelined lists of many channels are made in slices', async () => {
  const { world, pass, connect } = setUp(SHORT_TURNS);
  const [client, names] = [connect(0), namesOf(3000, 'c')];
  connect(1).send(['SUBSCRIBE', ...names]);
  await pass(200);
  const check = metered(world.hosts[0]);
  client.send(...Array(5).fill('PUBSUB CHANNELS'), 'PUBSUB CHANNELS c299?', 'PUBSUB NUMPAT');
  client.send(['PUBSUB', 'NUMSUB', ...names]);
  await pass(300);
  const sizes = client.heard().map((reply) => (Array.isArray(reply) ? reply.length - 1 : reply));
  assert.deepEqual(sizes, [...Array(5).fill(3000), 10, ':0', 6000]);
  check(6 * 3000 * 100);
});

pubsub('no message overtakes a confirmation that waits for its turn to be written', async () => {
  const { pass, connect } = setUp({ config: { turnStepsMax: 200 } });
  const [client, publisher, names] = [connect(0), connect(0), namesOf(20, 'c')];
  client.send(...names.map((name) => `SUBSCRIBE ${name}`));
  publisher.send(...Array(200).fill('PUBLISH c19 m'));
  await pass(2000, 2);
  const count = publisher.heard().filter((reply) => reply === ':1').length;
  assert.ok(count > 0);
  assert.deepEqual(client.heard(), [
    ...names.map((name, at) => confirmation('subscribe', name, at + 1)),
    ...Array(count).fill(message('c19', 'm')),
  ]);
});

pubsub.run();
