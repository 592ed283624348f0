/** A write that waited in a socket or at a frozen node must not undo later ones (RULES A17). */
import * as assert from 'node:assert/strict';
import { Deadline } from '../../src/core/base/deadline.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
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

stories('an operation that comes late is not sent again with less time than it had', () => {
  const { world, ask, run, first, second } = typed();
  world.hosts[first].clock.pause(1280);
  const { details } = ask(second, requestOf('incr', { timeoutMs: 1500 }), 1300);
  assert.deepEqual(details, { outcome: 'refused', retryable: false });
  assert.equal(run(second, 'get', { r: 3 }), null);
});

stories('an operation whose read takes longer than its begin-by time is still applied', () => {
  const { world, run, first, second } = typed();
  world.hosts[3 - first - second].clock.pause(900);
  assert.equal(run(second, 'incr', { r: 3 }, 1000), 1);
});

/** The first owner is so slow that it needs about 400 ms for each of six ZADDs. */
const sixZadds = (asker, timeoutMs) => {
  const { world, run, ...at } = typed({ config: { turnStepsMax: 1000 } });
  const { clock } = world.hosts[at.first];
  clock.workMs = 10;
  const keys = Array.from({ length: 60 }, (_, index) => keyOfText(`z${index}`))
    .filter((key) => world.hosts[0].node.ringView.ownersOf(key)[0] === world.hosts[at.first].id)
    .slice(0, 6);
  const members = Array.from({ length: 100 }, (_, index) => `${index} m${index}`).join(' ');
  const sent = keys.map((key) =>
    send(world, at[asker], requestOf(`zadd ${members}`, { key, timeoutMs })),
  );
  world.clock.advance(timeoutMs + 2000);
  clock.workMs = 0;
  return sent.map(({ reply }, index) => ({
    reply,
    size: run(at.first, 'zcard', { key: keys[index], r: 3 }),
  }));
};

stories('six large ZADDs with just enough time are applied at their owner', () => {
  assert.deepEqual(
    sixZadds('first', 2800).map(({ size }) => size),
    Array(6).fill(100),
  );
});

stories('through another node, each of six large ZADDs is applied or told to send less', () => {
  for (const timeoutMs of [1000, 2000, 2800]) {
    const all = sixZadds('second', timeoutMs);
    for (const { reply, size } of all) {
      assert.deepEqual(
        [reply.details?.outcome, size],
        reply.type === 'failed' ? ['refused', 0] : [undefined, 100],
      );
      if (reply.type === 'failed') assert.match(reply.message, /send less at once/);
    }
    assert.ok(all.some(({ size }) => size === 0));
  }
});

stories('a repeated SET that comes late is unknown, since its first copy was lost', () => {
  const { world, first, second } = typed();
  const third = 3 - first - second;
  const [, next] = world.hosts[0].node.ringView.ownersOf(KEY);
  const asker = world.hosts[second].id === next ? third : second;
  world.hosts[first].clock.pause(100);
  const sent = send(world, asker, requestOf('set 1', { timeoutMs: 2000 }));
  world.clock.advance(10);
  world.crash(world.hosts[first]);
  world.clock.advance(980);
  world.hostOf(next).clock.pause(850);
  world.clock.advance(950);
  assert.deepEqual([sent.reply.code, sent.reply.details.outcome], ['CONNECTION_LOST', 'unknown']);
});

stories('a write with too little time left is refused, and a read is still served', () => {
  for (const options of [{}, STRONG]) {
    const { world, run, putOf, first, second } = typed(options);
    for (const at of [first, second]) {
      const { handler, stalls } = world.hosts[at].node;
      const deadline = new Deadline(stalls, 1000);
      world.clock.advance(920);
      const outcomes = [];
      [requestOf('set 1'), putOf(at, 'v'), requestOf('get')].forEach((request, index) =>
        handler.handle(
          request,
          (reply) => (outcomes[index] = reply.details?.outcome ?? reply.type),
          deadline,
        ),
      );
      world.clock.advance(100);
      assert.deepEqual(outcomes, ['refused', 'refused', 'operated']);
    }
    assert.equal(run(first, 'get'), null);
  }
});

stories('a wall clock that jumps ahead ends neither a read nor a write that has begun', () => {
  const { world, putOf, first } = typed();
  for (const host of world.hosts) if (host !== world.hosts[first]) host.clock.pause(50);
  const requests = [
    requestOf('get', { key: keyOfText('other') }),
    putOf(first, 'v'),
    requestOf('incr'),
  ];
  const sent = requests.map((request) => send(world, first, request));
  world.clock.advance(10);
  world.hosts[first].clock.skewMs += 10_000;
  world.clock.advance(200);
  assert.deepEqual(
    sent.map(({ reply }) => reply.details?.outcome ?? reply.type),
    ['operated', 'applied', 'refused'],
  );
});

stories('nodes that have not heard each other for minutes forward writes at once', () => {
  for (const options of [{}, STRONG]) {
    const config = { neighbours: 2, linkIdleMs: 100, exchangeIntervalMs: 3_600_000 };
    const { world, run, put } = typed({ nodes: 7, config, ...options });
    world.clock.advance(40_000);
    for (const at of world.hosts.keys())
      assert.equal(run(at, 'incr', { timeoutMs: 500 }, 100), at + 1);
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
