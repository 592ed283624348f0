/** A write that waited in a socket or at a frozen node must not undo later ones (RULES A17). */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { codeOf, until } from './cluster.ts';
import { KEY, lastOf, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('late writes');

const STRONG = { strong: [{ prefix: KEY, home: 'default' }] };

for (const freeze of ['pause', 'sleep']) {
  for (const [late, later, read, expected] of [
    ['getset 1', 'set 2; del', 'get', null],
    ['hset f old', 'hset f new', 'hget f', 'new'],
    ['sadd m', 'sadd m; srem m', 'smembers', []],
  ]) {
    stories(`"${late}" that was given up in its owner's ${freeze} does not undo "${later}"`, () => {
      const { world, run, first, second } = typed();
      world.hosts[first].clock[freeze](6000);
      assert.equal(run(second, late, {}, 3100), 'CONNECTION_LOST');
      run(second, later);
      world.clock.advance(10_000);
      assert.deepEqual(run(second, read, { r: 3 }), expected);
    });
  }

  stories(`a ${freeze} between the read and the write of a round drops its late operation`, () => {
    for (const asker of ['first', 'second']) {
      const { world, run, ...at } = typed();
      const owner = world.hosts[at.first];
      send(world, at[asker], requestOf('set 1', { r: 3 }));
      until(world, 'the read', () => owner.node.coordinators === 2, 100, 0.01);
      owner.clock[freeze](6000);
      world.clock.advance(3100);
      run(at.second, 'set 2; del');
      world.clock.advance(10_000);
      assert.equal(run(at.second, 'get', { r: 3 }), null);
    }
  });

  stories(`a strong write that timed out during its proposer's ${freeze} is not applied`, () => {
    for (const frozen of [0, 1, 2]) {
      const { world, run } = typed(STRONG);
      const asker = (frozen + 1) % 3;
      assert.equal(run(asker, 'set 0'), 'OK');
      world.hosts[frozen].clock[freeze](6000);
      run(asker, 'set 1', { timeoutMs: 1000 }, 2500);
      assert.equal(run(asker, 'set 2; del', {}, 3000), 1);
      world.clock.advance(10_000);
      assert.equal(run(asker, 'get'), null);
    }
  });

  stories(`after a ${freeze} a node refuses the writes that waited, but not the reads`, () => {
    const { world, run, putOf, second } = typed();
    world.hosts[second].clock[freeze](2500);
    const waited = [requestOf('set 1'), putOf(second, 'v'), requestOf('get')].map((request) =>
      send(world, second, request),
    );
    world.clock.advance(3200);
    assert.deepEqual(
      waited.map(({ reply }) => reply.details?.outcome ?? reply.type),
      ['refused', 'refused', 'operated'],
    );
    assert.equal(run(second, 'incr'), 1);
  });
}

stories('a forwarded delete that timed out does not take what was added later', () => {
  const { world, run, put, first } = typed({ nodes: 4 });
  const owners = world.hosts[0].node.ringView.ownersOf(KEY);
  const asker = world.hosts.findIndex(({ id }) => !owners.includes(id));
  for (const owner of owners) world.network.clog(world.hosts[asker].name, world.hostOf(owner).name);
  assert.equal(codeOf(put(asker, '', { value: 'tombstone' }, 3100)), 'TIMEOUT');
  run(first, 'sadd a');
  world.network.heal();
  world.clock.advance(5000);
  assert.deepEqual(run(first, 'smembers'), ['a']);
});

stories('an operation that comes late is sent again, and counts once', () => {
  const { world, run, first, second } = typed();
  world.network.faults.duplication = 1;
  world.hosts[first].clock.pause(1200);
  assert.equal(run(second, 'incr', {}, 1300), 1);
  world.clock.advance(3000);
  assert.equal(run(second, 'get'), '1');
});

stories('an operation whose read takes longer than its begin-by time is still applied', () => {
  const { world, run, first, second } = typed();
  world.hosts[3 - first - second].clock.pause(900);
  assert.equal(run(second, 'incr', { r: 3 }, 1000), 1);
});

stories('nodes that have not heard each other for minutes forward writes at once', () => {
  for (const options of [{}, STRONG]) {
    const config = { neighbours: 2, linkIdleMs: 100, exchangeIntervalMs: 3_600_000 };
    const { world, run, put } = typed({ nodes: 7, config, ...options });
    world.clock.advance(40_000);
    for (const at of world.hosts.keys()) assert.equal(run(at, 'incr', {}, 100), at + 1);
    world.clock.advance(40_000);
    for (const at of world.hosts.keys()) {
      assert.equal(codeOf(put(at, '', { value: 'tombstone' }, 100)), 'applied');
    }
  }
});

stories('after a lost link, "unknown" and the next owner wait for the begin-by time', () => {
  const { world, first, second } = typed();
  const sentMs = world.clock.nowMs;
  world.hosts[first].clock.pause(100);
  const lost = send(world, second, requestOf('getset 1'));
  world.clock.advance(10);
  world.crash(world.hosts[first]);
  world.clock.advance(200);
  const next = send(world, second, requestOf('set 2'));
  world.clock.advance(2000);
  assert.deepEqual([lastOf(lost.reply), lastOf(next.reply)], ['CONNECTION_LOST', 'OK']);
  assert.ok(Math.min(lost.atMs, next.atMs) >= sentMs + 1000);
});

stories.run();
