/** WATCH guards a transaction, on ordinary and strong keys (RULES T13). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { bytesOfString } from '../../src/core/base/ids.ts';
import { DEFAULT_SITE } from '../../src/core/ring/sites.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { RedisPort, factsOf } from '../../src/redis/redis-port.ts';
import { World } from '../../src/sim/world/world.ts';
import { encoded, replyParser } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';
import { until } from './cluster.ts';
import { KEY, typed } from './typed-cluster.ts';

const stories = suite('WATCH of Redis clients');
const [NIL, COMMITTED] = ['*-1', ['*', '+OK']];
const WRITE = ['MULTI', 'SET k mine', 'EXEC'];
const KINDS = { ordinary: {}, strong: { strong: [{ prefix: KEY, home: DEFAULT_SITE }] } };

/** `send` returns at once, and `call` with the reply to its last command. */
const connect = (world, at) => {
  const { id, node, clock } = world.hosts[at];
  const port = new RedisPort({
    handler: node.handler,
    node: factsOf(node, { self: id, clock, digest: nodeDigest }),
    config: DEFAULT_CONFIG,
    clock,
    trace: { log: (level, event) => assert.notEqual(level, 'error', event) },
  });
  const replies = [];
  const events = port.accept({
    remote: 'client:1',
    local: { host: 'node', port: 6379 },
    write: replyParser((reply) => replies.push(reply)),
    bufferedBytes: () => 0,
    setReading: () => undefined,
  });
  let sent = 0;
  const sendAll = (...commands) => {
    sent += commands.length;
    clock.setTimeout(() => events.received(bytesOfString(commands.map(encoded).join(''))), 0);
  };
  const call = (...commands) => {
    sendAll(...commands);
    until(world, 'the replies', () => replies.length === sent);
    return replies.at(-1);
  };
  return { send: sendAll, call };
};

for (const [kind, options] of Object.entries(KINDS)) {
  stories(`${kind} key: EXEC commits unless it was written, deleted or expired`, () => {
    const { world, put } = typed(options);
    const [client, other] = [connect(world, 0), connect(world, 1)];
    const execAfter = (change) => {
      client.call('WATCH k', 'GET k');
      change();
      return client.call(...WRITE);
    };
    const wait = () => world.clock.advance(1500);
    assert.deepEqual(execAfter(wait), COMMITTED);
    for (const commands of [['SET k mine'], ['PEXPIRE k 99000'], ['DEL k'], ['SET k 1', 'DEL k']]) {
      assert.equal(
        execAfter(() => commands.forEach((command) => other.call(command))),
        NIL,
        String(commands),
      );
    }
    assert.equal(
      execAfter(() => put(2, 'plain')),
      NIL,
    );
    assert.deepEqual(
      execAfter(() => other.call('SETNX k 1', 'GET k')),
      COMMITTED,
    );
    other.call('SET k lock PX 1000');
    assert.equal(execAfter(wait), NIL);
    assert.deepEqual(execAfter(wait), COMMITTED);
  });

  stories(`${kind} key: the retry after a forgotten WATCH is guarded by its own key`, () => {
    const { world } = typed(options);
    const [client, other] = [connect(world, 0), connect(world, 1)];
    client.call('WATCH forgotten', 'GET forgotten');
    assert.deepEqual([client.call('WATCH k', ...WRITE), other.call('GET k')], [NIL, 'nil']);
    client.call('WATCH k');
    other.call('SET k theirs');
    assert.equal(client.call(...WRITE), NIL);
    client.call('WATCH k');
    other.call('SET forgotten 1');
    assert.deepEqual(client.call(...WRITE), COMMITTED);
  });

  stories(`${kind} key: of transactions that race, exactly one commits`, () => {
    const { world } = typed(options);
    const clients = [0, 0, 1, 1, 2, 2].map((at) => connect(world, at));
    for (let round = 1; round <= 5; round++) {
      for (const client of clients) client.call('WATCH k', 'GET k');
      for (const client of clients) client.send('MULTI', 'INCR other', 'INCR k', 'EXEC');
      const commits = clients.map((client) => client.call()).filter((reply) => reply !== NIL);
      assert.deepEqual(commits, [['*', `:${round}`, `:${round}`]]);
    }
  });
}

stories('a guard sees a write that only the applying node holds', () => {
  const { world, run, first, second } = typed();
  const client = connect(world, second);
  client.call('WATCH k', 'GET k');
  const others = world.hosts.toSpliced(first, 1);
  for (const { name } of others) world.network.cut(world.hosts[first].name, name);
  assert.equal(run(first, 'set theirs', { r: 1, w: 1 }, 20), 'OK');
  client.send('MULTI', 'SET other 1', 'EXEC');
  world.clock.advance(100);
  world.network.heal();
  assert.match(String(client.call()), /^(\*-1|-REFUSED)/);
});

stories('a strong key without a majority commits nothing, though WATCH is ignored', () => {
  const { world } = typed(KINDS.strong);
  const client = connect(world, 0);
  for (const { name } of world.hosts.slice(1)) world.network.cut(world.hosts[0].name, name);
  assert.match(client.call('WATCH k'), /^-REFUSED/);
  world.network.heal();
  world.clock.advance(10_000);
  assert.deepEqual([client.call(...WRITE), client.call('GET k')], [NIL, 'nil']);
});

stories('a WATCH at a node that is still starting guards its transaction', () => {
  const world = new World({ seed: 1, nodes: 1, digest: nodeDigest });
  world.start(world.hosts[0]);
  assert.equal(connect(world, 0).call('WATCH k', 'SET k 1', ...WRITE), NIL);
});

stories.run();
