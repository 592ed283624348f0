/** A node closes its Redis connections when it stops being writable, and only then (RULES D7). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { bytesOfString } from '../../src/core/base/ids.ts';
import { withKnobs } from '../../src/core/base/knobs.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { RedisPort, factsOf } from '../../src/redis/redis-port.ts';
import { encoded, replyParser } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';
import { codeOf, until } from './cluster.ts';
import { count, pauses, slowDisk } from './slow-nodes.ts';
import { send, typed } from './typed-cluster.ts';

const stories = suite('failover of Sentinel clients');
const WHERE = 'SENTINEL GET-MASTER-ADDR-BY-NAME coterie';
const HERE = ['*', '$node', '$6379'];

/** Starts three nodes, and a Redis port at the first owner of the key `k`. */
const setUp = ({ isOn = true, replyMs = 0 } = {}) => {
  const made = typed({ config: { replica: { ...DEFAULT_CONFIG.replica, freeBytesMin: 400_000 } } });
  const { world, first } = made;
  const host = world.hosts[first];
  const peers = world.hosts.toSpliced(first, 1);
  const { id, node, clock } = host;
  const logged = [];
  const begun = [];
  const handle = (request, reply, deadline) => {
    if (!begun.includes(request.commands)) begun.push(request.commands);
    const replyLate = (answer) => clock.setTimeout(() => reply(answer), replyMs);
    node.handler.handle(request, replyLate, deadline);
  };
  const port = new RedisPort({
    handler: { ...node.handler, handle },
    node: factsOf(node, { self: id, clock, digest: nodeDigest }),
    config: DEFAULT_CONFIG,
    clock,
    trace: { log: (_, event) => logged.push(event) },
    sentinel: isOn ? {} : undefined,
  });
  node.extend(port.stop);
  node.extend(port.failover);
  const connect = () => {
    const client = { state: 'open', replies: [] };
    const close = (state) => () => {
      client.state = state;
      clock.setTimeout(() => events.closed(), 1);
    };
    const events = port.accept({
      remote: 'client:1',
      local: { host: 'node', port: 6379 },
      write: replyParser((reply) => client.state === 'open' && client.replies.push(reply)),
      bufferedBytes: () => 0,
      setReading: () => undefined,
      end: close('ended'),
      terminate: close('cut'),
    });
    /** Sends the commands, and returns all replies that have come after 20 ms. */
    client.send = (...commands) => {
      clock.setTimeout(() => events.received(bytesOfString(commands.map(encoded).join(''))), 0);
      world.clock.advance(20);
      return client.replies;
    };
    return client;
  };
  const cutOff = (others = peers) => {
    for (const { name } of others) {
      world.network.cut(host.name, name);
      world.network.cut(name, host.name);
    }
  };
  const untilWritable = (is) => until(world, `writable: ${is}`, () => node.takesOperations === is);
  const heal = () => {
    world.network.heal();
    untilWritable(true);
  };
  const failovers = () =>
    port.metrics().find(({ name }) => name === 'coterie_redis_failovers_total').values[0].value;
  return { ...made, host, peers, begun, logged, connect, cutOff, heal, untilWritable, failovers };
};

stories('each network partition closes the connections once', () => {
  const { world, logged, connect, cutOff, heal, failovers } = setUp();
  for (const round of [1, 2]) {
    const client = connect();
    assert.deepEqual(client.send(WHERE), [HERE]);
    cutOff();
    until(world, 'the close', () => client.state === 'ended', 6000);
    world.clock.advance(1000);
    const monitor = connect();
    world.clock.advance(10_000);
    assert.deepEqual([monitor.send('PING'), failovers()], [['+PONG'], round]);
    heal();
  }
  assert.deepEqual(logged, ['redis.failover', 'redis.failover']);
});

stories('a node that is not writable names no master, and runs nothing after the question', () => {
  const { connect, cutOff, untilWritable } = setUp();
  cutOff();
  untilWritable(false);
  for (const question of [WHERE, 'SENTINEL MASTER coterie']) {
    assert.deepEqual(connect().send('SENTINEL REPLICAS coterie'), [['*']]);
    const client = connect();
    assert.deepEqual(client.send('PING', 'SENTINEL MASTERS', question, 'PING'), ['+PONG', ['*']]);
    assert.equal(client.state, 'ended');
  }
});

const closeBusyClients = () => {
  const { world, begun, second, run, connect, cutOff, heal, failovers } = setUp({ replyMs: 300 });
  const [busy, queuing] = [connect(), connect()];
  queuing.send('MULTI', 'ECHO a');
  busy.send('INCR k');
  cutOff();
  // The command that was sent last may arrive behind the end of the input.
  let received = 0;
  for (; failovers() === 0 && received < 500; received++) busy.send('INCR k');
  assert.ok(busy.replies.length < received, `none is pending: ${busy.replies.at(-1)}`);
  for (let i = 0; i < 500 && busy.state === 'open'; i++) busy.send('INCR k');
  assert.equal(busy.state, 'ended');
  assert.ok(busy.replies.length >= Math.max(received, begun.flat().length));
  assert.deepEqual(queuing.send('ECHO b', 'EXEC', 'PING').at(-1), ['*', '$a', '$b']);
  assert.equal(queuing.state, 'ended');
  heal();
  world.clock.advance(20_000);
  const replied = (pattern) => busy.replies.filter((reply) => pattern.test(reply)).length;
  const total = Number(run(second, 'get'));
  assert.ok(total >= replied(/^:/) && total <= replied(/^:|^-UNKNOWN/), `${total}`);
};

stories('the close loses no reply of a busy client, and splits no transaction', () => {
  closeBusyClients();
  withKnobs({ 'redis.failoverGraceMs': 0, 'redis.pauseWaitMs': 0 }, closeBusyClients);
});

for (const [name, fault] of Object.entries({
  overload: ({ world, host, first, putOf }) => {
    const end = pauses(60, () => 100)(world, host);
    const sent = Array.from({ length: 120 }, (_, round) => {
      world.clock.advance(33);
      const retry = { key: `hot ${round}`, attempt: 2 };
      return Array.from({ length: 12 }, () => send(world, first, putOf(first, 'v', retry)));
    });
    const shed = sent.flat().filter(({ reply }) => reply?.code === 'OVERLOADED');
    assert.ok(shed.at(-1).atMs - shed[0].atMs > 2000, 'it sheds load for seconds');
    end();
  },
  'a short stall': ({ world, host }) => {
    for (const ms of [500, 1400, 3000]) {
      count(world, 500);
      host.clock.pause(ms);
      world.clock.advance(ms + 2000);
    }
  },
  'a short stall of all peers': ({ peers, connect, untilWritable }) => {
    for (const { clock } of peers) clock.pause(2400);
    connect().send('INCR k');
    untilWritable(false);
  },
  'stepping aside': ({ world, host }) => {
    slowDisk(80)(world, host);
    count(world, 12_000);
    assert.ok(host.node.isAside);
  },
  'a full disk': ({ world, put, first }) => {
    for (const { disk } of world.hosts) disk.fillUp(300_000);
    // A node measures its free space when it commits.
    put(first, 'v');
    assert.equal(codeOf(put(first, 'v')), 'INSUFFICIENT_STORAGE');
  },
  'the loss of one peer': ({ peers, cutOff }) => cutOff([peers[0]]),
})) {
  stories(`no client is moved by ${name}`, () => {
    const made = setUp();
    const client = made.connect();
    fault(made);
    made.world.clock.advance(8000);
    assert.deepEqual([made.failovers(), client.state, client.send(WHERE)], [0, 'open', [HERE]]);
  });
}

stories('without the setting, a network partition closes nothing', () => {
  const { world, connect, cutOff, untilWritable } = setUp({ isOn: false });
  const client = connect();
  cutOff();
  untilWritable(false);
  world.clock.advance(10_000);
  assert.deepEqual(client.send('PING'), ['+PONG']);
});

stories.run();
