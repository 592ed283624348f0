/** A write that depends on a key's value never takes an unread key for an absent one (RULES T1). */
import * as assert from 'node:assert/strict';
import { luaEngine } from '../../src/adapters/lua/lua-engine.ts';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { bytesOfString, keyOfText } from '../../src/core/base/ids.ts';
import { COMMANDS } from '../../src/core/datatypes/commands/table.ts';
import { DEFAULT_SITE } from '../../src/core/ring/sites.ts';
import { parsePrefixDefaults } from '../../src/node/requests/coordinator/prefix-defaults.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { RedisPort, factsOf } from '../../src/redis/redis-port.ts';
import { World } from '../../src/sim/world/world.ts';
import { encoded, replyParser } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';
import { until } from './cluster.ts';
import { KEY, lastOf, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('operations without a complete owner');

const STRONG = [{ prefix: 'lock:', home: DEFAULT_SITE }];

/** Five nodes. `k` is written by `line`, and then all its owners die. */
const withoutOwners = (line, options = {}) => {
  const cluster = typed({ nodes: 5, scripts: luaEngine(), ...options });
  const { world, run } = cluster;
  const owners = world.hosts[0].node.ringView.ownersOf(KEY).map((id) => world.hostOf(id));
  const via = world.hosts.findIndex((host) => !owners.includes(host));
  run(via, line, { w: 3, dw: 3 });
  for (const host of owners) world.crash(host);
  world.clock.advance(3000);
  const restart = () => {
    for (const host of owners) world.start(host);
    world.clock.advance(10_000);
  };
  return { ...cluster, via, restart };
};

const scriptOf = (source) => ({
  commands: [{ name: 'eval', args: [bytesOfString(source)] }],
});

/** What a key holds, how it is read, and the writes that would replace it. */
const REWRITES = [
  [
    ['set 7', 'get', '7'],
    ['set 1 nx', 'set 1 NX px 9000', 'set 1 get', 'set 1 keepttl', 'setnx 1', 'getset 1'],
    ['append 1', 'setrange 0 1', 'incrbyfloat 1', 'incr; set 2 ifeq 1', 'keyversion absent; set 1'],
  ],
  [
    ['hset f 7', 'hget f', '7'],
    ['hsetnx f 1', 'hincrbyfloat f 1'],
  ],
  [
    ['zadd 7 m', 'zscore m', '7'],
    ['zadd nx 1 m', 'zadd ch GT 1 m', 'zadd lt 9 m', 'zadd nx incr 1 m'],
  ],
];

stories('with all owners down, a write that could replace a stored value is refused', () => {
  for (const [[write, read, stored], ...lines] of REWRITES) {
    const { ask, run, via, restart } = withoutOwners(write);
    for (const line of lines.flat()) {
      const { code, details } = ask(via, requestOf(line), 100);
      assert.deepEqual([code, details?.outcome], ['QUORUM_NOT_MET', 'refused'], line);
    }
    restart();
    assert.equal(run(via, read), stored);
  }
});

stories('every write of the command table has been judged', () => {
  const writes = [...COMMANDS].filter(([, spec]) => spec.isWrite && !spec.needsOwner);
  // These replace a value whatever it is, merge with it, or remove only what they have seen.
  const safe = [
    'setex psetex hset hmset',
    'incr decr incrby decrby hincrby zincrby sadd lpush rpush lpushx rpushx',
    'expire pexpire expireat pexpireat persist getex noplain',
    'del unlink getdel hdel srem spop lpop rpop ltrim lrem',
    'zrem zremrangebyrank zremrangebyscore zremrangebylex zpopmin zpopmax',
  ];
  assert.deepEqual(writes.map(([name]) => name).toSorted(), safe.join(' ').split(' ').toSorted());
});

stories('plain SETs, increments, adds, pushes and expiries need no owner', () => {
  const { run, via } = withoutOwners('set 7');
  const answers = [
    ['incr; pexpire 60000 nx', 1],
    ['set nx px 9000', 'OK'],
    ['set 1 xx', 'OK'],
    ['del; sadd m', 1],
    ['del; hset f 1', 1],
    ['del; rpush a', 1],
    ['del; zadd 1 nx', 1],
    ['zincrby 2 nx', '3'],
  ];
  for (const [line, answer] of answers) assert.equal(run(via, line), answer, line);
});

stories('a script is refused only if it leaves its key without a TTL', () => {
  const prefixDefaults = parsePrefixDefaults(['limit:=ttl:60s']);
  const { world, run, via, restart } = withoutOwners('set 7', { prefixDefaults });
  const add = `redis.call('set', KEYS[1], (redis.call('get', KEYS[1]) or 0) + 1)`;
  assert.equal(run(via, '', scriptOf(add)), 'QUORUM_NOT_MET');
  assert.equal(run(via, '', scriptOf(`${add} error('stop')`)), 'QUORUM_NOT_MET');

  const { ringView } = world.hosts[via].node;
  const ownerless = (prefix) =>
    Array.from({ length: 200 }, (_, at) => keyOfText(`${prefix}${at}`)).find((key) =>
      ringView.ownersOf(key).every((id) => world.hostOf(id).node === undefined),
    );
  const limiter = `redis.call('set', KEYS[1], 0, 'EX', 60, 'NX') return redis.call('incr', KEYS[1])`;
  for (const count of [1, 2])
    assert.equal(run(via, '', { ...scriptOf(limiter), key: ownerless('rate:') }), count);
  const look = scriptOf(`return redis.call('exists', KEYS[1])`);
  assert.equal(run(via, '', { ...look, key: ownerless('rate:') }), 1);
  assert.equal(run(via, '', { ...look, key: ownerless('other:') }), 'QUORUM_NOT_MET');
  assert.equal(run(via, '', { ...scriptOf(`${add} return 1`), key: ownerless('limit:') }), 1);
  restart();
  assert.equal(run(via, 'get'), '7');
});

stories('a refused write fails no other operation of its round, or of its Redis pipeline', () => {
  const { world, via } = withoutOwners('set 7');
  const sent = ['incr', 'incr', 'append x', 'incr'].map((line) =>
    send(world, via, requestOf(line)),
  );
  world.clock.advance(500);
  assert.deepEqual(
    sent.map(({ reply }) => lastOf(reply)),
    [1, 2, 'QUORUM_NOT_MET', 3],
  );

  const { id: self, clock, node } = world.hosts[via];
  const port = new RedisPort({
    handler: node.handler,
    node: factsOf(node, { self, clock, digest: nodeDigest }),
    config: DEFAULT_CONFIG,
    clock,
    trace: { log: () => undefined },
  });
  const replies = [];
  const write = replyParser((reply) => replies.push(String(reply).split(' ')[0]));
  const events = port.accept({ write, bufferedBytes: () => 0, setReading: () => {} });
  const commands = ['INCR k', 'SET k 1 NX', 'INCR k', 'MULTI', 'INCR k', 'APPEND k x', 'EXEC'];
  events.received(bytesOfString([...commands, 'INCR k'].map(encoded).join('')));

  until(world, 'all replies', () => replies.length === commands.length + 1);
  assert.deepEqual([...replies.slice(0, 3), replies.at(-1)], [':4', '-REFUSED', ':5', ':6']);
});

/** Three founders with a strong prefix, of which two are wiped while the third is down. */
const wipedFounders = () => {
  const cluster = typed({ strong: STRONG });
  const { world, run } = cluster;
  run(0, 'set old', { w: 3, dw: 3 });
  for (const host of world.hosts) world.crash(host);
  for (const host of world.hosts.slice(0, 2)) {
    world.wipe(host);
    world.start(host);
  }
  world.clock.advance(15_000);
  return cluster;
};

stories('wiped founders wait two seconds for a complete owner, and then refuse', () => {
  const { world, run } = wipedFounders();
  for (const at of [0, 1]) {
    const sent = send(world, at, requestOf('set new nx', { timeoutMs: 10_000 }));
    world.clock.advance(5000);
    assert.equal(lastOf(sent.reply), 'QUORUM_NOT_MET');
    const waitedMs = sent.atMs - sent.sentMs;
    assert.ok(waitedMs >= 2000 && waitedMs < 3500, `${waitedMs} ms`);
  }
  world.start(world.hosts[2]);
  world.clock.advance(15_000);
  assert.equal(run(0, 'get'), 'old');
});

stories('that wait fails no plain write behind it, however short its timeout', () => {
  const { world } = wipedFounders();
  send(world, 0, requestOf('set new nx'));
  const behind = [0, 700, 1200].map((pauseMs) => {
    world.clock.advance(pauseMs);
    send(world, 0, requestOf('set new nx'));
    return send(world, 0, requestOf('sadd m', { timeoutMs: 100 }));
  });
  world.clock.advance(3000);
  assert.deepEqual(
    behind.map(({ reply }) => reply.type),
    ['operated', 'operated', 'operated'],
  );
});

stories('the first SET NX of a new cluster succeeds, with or without a strong prefix', () => {
  for (const strong of [undefined, STRONG]) {
    for (let seed = 1; seed <= 10; seed++) {
      const world = new World({ seed, nodes: seed % 2 ? 3 : 5, digest: nodeDigest, strong });
      for (const host of world.hosts) world.start(host);
      const isLinked = ({ node }) =>
        node.state === 'serving' && node.status().nodes.every((it) => it.health === 'healthy');
      until(world, 'links', () => world.hosts.every(isLinked), 5000, 1);
      const sent = world.hosts.map((_, at) =>
        send(world, at, requestOf('set 1 nx', { key: keyOfText(`k${at}`), timeoutMs: 5000 })),
      );
      world.clock.advance(5000);
      for (const { reply } of sent) assert.equal(lastOf(reply), 'OK', `seed ${seed}`);
    }
  }
});

stories('the first SET NX waits for an owner that is only just starting', () => {
  const world = new World({ seed: 1, nodes: 2, n: 1, digest: nodeDigest, strong: STRONG });
  world.start(world.hosts[0]);
  world.clock.advance(2500);
  const sent = [0, 1, 2, 3, 4, 5].map((at) =>
    send(world, 0, requestOf('set 1 nx', { key: keyOfText(`k${at}`), timeoutMs: 5000 })),
  );
  world.clock.advance(100);
  world.start(world.hosts[1]);
  world.clock.advance(5000);
  for (const { reply } of sent) assert.equal(lastOf(reply), 'OK');
});

stories('every SET NX succeeds during a join with N = 1', () => {
  for (let seed = 1; seed <= 4; seed++) {
    const { world, run } = typed({ seed, nodes: 3, founders: 2, n: 1 });
    // A node with nothing to copy steps in before the others' failure detectors know it.
    for (let at = 0; at < 200 * (seed % 2); at++)
      run(0, 'set old', { key: keyOfText(`old${at}`) }, 10);
    world.usualNetwork = { ...world.usualNetwork, delayMs: [5, 20] };
    const [{ node }, , { id }] = world.hosts;
    node.changeMembership({ type: 'join', node: id, zone: 'default', weight: 1 });
    const sent = [];
    while (sent.length < 300 || node.ringView.moving().length > 0) {
      const key = keyOfText(`k${sent.length}`);
      sent.push(send(world, sent.length % 2, requestOf('set 1 nx', { key })));
      world.clock.advance(1);
    }
    world.clock.advance(3000);
    assert.deepEqual([...new Set(sent.map(({ reply }) => lastOf(reply)))], ['OK']);
  }
});

stories.run();
