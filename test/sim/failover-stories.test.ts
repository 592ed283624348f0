/** What clients of typed keys see while an owner stops, freezes, dies and returns (RULES D3, T1, T7). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import { until } from './cluster.ts';
import { KEY, lastOf, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('failover');

/** Sends `line` through the nodes `through` in turn, until `end` is called. */
const load = (world, through, line, everyMs) => {
  const sent = [];
  let timer;
  const next = () => {
    sent.push(send(world, through[sent.length % through.length], requestOf(line)));
    timer = world.clock.schedule(next, everyMs);
  };
  next();
  return () => {
    timer.cancel();
    until(world, 'all answers', () => sent.every(({ reply }) => reply !== undefined));
    return sent;
  };
};

const othersThan = (world, at) => [...world.hosts.keys()].filter((each) => each !== at);

const assertEachNumberOnce = (sent) =>
  assert.deepEqual(
    sent.map(({ reply }) => lastOf(reply)).toSorted((a, b) => a - b),
    sent.map((_, at) => at + 1),
  );

const isReturning = ({ node }) =>
  node.metrics().find(({ name }) => name === 'coterie_returning').values[0].value === 1;

/** Counts the messages to `host` from now on, by type. */
const countMessages = (world, host) => {
  const counts = {};
  world.network.observe = (_, to, frame) => {
    if (to !== host.name) return;
    for (const { type } of decodePeerFrame(frame)) counts[type] = (counts[type] ?? 0) + 1;
  };
  return counts;
};

for (const [seed, nodes] of [
  [1, 3],
  [2, 3],
  [3, 5],
]) {
  stories(`a restart of the first owner fails no INCR and repeats no number (${seed})`, () => {
    const { world, first } = typed({ seed, nodes });
    const owner = world.hosts[first];
    world.network.faults.delayMs = [1, 25];
    const end = load(world, othersThan(world, first), 'incr', 4);
    world.clock.advance(200);
    world.stop(owner, () => world.start(owner));
    until(world, 'its return', () => owner.lives === 2 && !isReturning(owner), 8000, 100);
    world.clock.advance(500);
    const sent = end();
    assertEachNumberOnce(sent);
    assert.ok(sent.some(({ reply }) => reply.node !== owner.id));
    assert.equal(sent.at(-1).reply.node, owner.id);
    assert.ok(sent.every(({ sentMs, atMs }) => atMs - sentMs < 600));
  });
}

stories('a stopping owner passes a key on only once its last round has reached W', () => {
  const { world, first, second } = typed();
  world.hosts[3 - first - second].clock.pause(400);
  const slow = send(world, second, requestOf('incr', { w: 3 }));
  world.clock.advance(20);
  world.stop(world.hosts[first], () => undefined);
  const counts = countMessages(world, world.hosts[second]);
  const next = send(world, second, requestOf('incr'));
  world.clock.advance(300);
  assert.equal(counts.operated, undefined);
  world.clock.advance(1000);
  assertEachNumberOnce([slow, next]);
});

for (const pauseMs of [200, 1200]) {
  stories(`a pause of ${pauseMs} ms keeps one order, and that of each sender`, () => {
    const { world, first } = typed();
    const end = load(world, othersThan(world, first), 'incr', 10);
    world.hosts[first].clock.pause(pauseMs);
    world.clock.advance(pauseMs + 200);
    const sent = end();
    assertEachNumberOnce(sent);
    const ofOne = sent.filter((_, at) => at % 2 === 0).map(({ reply }) => lastOf(reply));
    assert.deepEqual(
      ofOne,
      ofOne.toSorted((a, b) => a - b),
    );
  });
}

stories('a frozen owner leaves only the first operations unknown, and nobody waits 2 s', () => {
  const { world, run, first, second } = typed();
  const frozenMs = world.clock.nowMs;
  world.hosts[first].clock.pause(4000);
  const end = load(world, [second], 'incr', 20);
  world.clock.advance(7000);
  const sent = end();
  const failed = sent.filter(({ reply }) => reply.type === 'failed');
  assert.ok(failed.length > 0 && failed.every(({ sentMs }) => sentMs - frozenMs < 300));
  assert.ok(sent.every(({ sentMs, atMs }) => atMs - sentMs < 2000));
  assertEachNumberOnce(sent.filter((each) => !failed.includes(each)));
  assert.equal(sent.at(-1).reply.node, world.hosts[first].id);
  assert.equal(run(second, 'get', { r: 3 }), `${sent.length - failed.length}`);
});

stories('a held operation goes on as soon as its overdue owner answers', () => {
  for (const silentMs of [300, 400, 500]) {
    const { world, put, first, second } = typed();
    const link = [world.hosts[first].name, world.hosts[second].name];
    world.network.clog(...link);
    put(second, 'a question', { key: keyOfText('other') }, silentMs);
    const held = send(world, second, requestOf('incr'));
    world.clock.advance(10);
    world.network.unclog(...link);
    world.clock.advance(20);
    assert.equal(held.reply?.node, world.hosts[first].id);
  }
});

stories('and as soon as its owner has taken its keys back', () => {
  const { world, first } = typed();
  const owner = world.hosts[first];
  const end = load(world, othersThan(world, first), 'incr', 1);
  world.stop(owner, () => world.start(owner));
  until(world, 'its return', () => owner.lives === 2 && !isReturning(owner), 8000);
  world.clock.advance(100);
  assert.ok(Math.max(...end().map(({ sentMs, atMs }) => atMs - sentMs)) < 40);
});

stories('an operation whose time runs out while it is held is refused', () => {
  const { world, ask, first, second } = typed();
  world.hosts[first].clock.pause(4000);
  send(world, second, requestOf('incr'));
  world.clock.advance(250);
  const { code, details } = ask(second, requestOf('incr', { timeoutMs: 300 }), 400);
  assert.deepEqual([code, details.outcome], ['TIMEOUT', 'refused']);
});

stories(
  'a returning node gets writes, and is read only for a quorum, until it has its hints',
  () => {
    const { world, put, get, first, second } = typed({ config: { hintBatchMax: 1 } });
    const owner = world.hosts[first];
    world.network.faults.delayMs = [10, 10];
    owner.clock.pause(4000);
    world.clock.advance(2000);
    for (let at = 0; at < 200; at++)
      send(world, second, requestOf('incr', { key: keyOfText(`h${at}`) }));
    world.clock.advance(2000);
    const counts = countMessages(world, owner);
    for (let at = 0; at < 30; at++) get(second, 2, 'k', 50);
    put(second, 'v', {}, 100);
    assert.deepEqual([isReturning(owner), counts.read, counts.write], [true, undefined, 1]);
    assert.deepEqual(get(second, 3, 'k', 100).texts, ['v']);
    until(world, 'its return', () => !isReturning(owner), 8000, 100);
    assert.deepEqual(
      world.hosts.flatMap(({ node }) => node.hintGauges()),
      [],
    );
    for (let at = 0; at < 6; at++) get(second, 2, 'k', 500);
    assert.ok(counts.read > 1);
  },
);

stories('a node that has just started does not pass over an owner that it has yet to greet', () => {
  const { world, first, second } = typed();
  world.crash(world.hosts[second]);
  world.hosts[first].clock.pause(400);
  world.start(world.hosts[second]);
  world.clock.advance(200);
  const sent = send(world, second, requestOf('incr'));
  world.clock.advance(1000);
  assert.equal(sent.reply.node, world.hosts[first].id);
});

stories('nodes that all return at once take operations meanwhile', () => {
  const { world } = typed();
  for (const host of world.hosts) world.crash(host);
  for (const host of world.hosts) world.start(host);
  world.clock.advance(500);
  assert.ok(world.hosts.every(isReturning));
  const end = load(world, [0, 1, 2], 'incr', 5);
  world.clock.advance(1500);
  assertEachNumberOnce(end());
  assert.ok(!world.hosts.some(isReturning));
});

/** The first owner applies a SET and is then cut off. Its write has reached one replica or none. */
const lostSet = (reached) => {
  const made = typed();
  const { world, first, second } = made;
  const [owner, third] = [world.hosts[first], 3 - first - second];
  for (const at of reached === 'none' ? [second, third] : [second]) {
    world.network.cut(owner.name, world.hosts[at].name);
  }
  const set = send(world, second, requestOf('set 10 ex 1000', { timeoutMs: 5000 }));
  world.clock.advance(20);
  assert.ok(owner.node.recordOf(KEY));
  const answer = () => {
    world.cutOff([owner]);
    until(world, 'its answer', () => set.reply !== undefined);
    return set.reply.details?.outcome ?? lastOf(set.reply);
  };
  const finalValue = () => {
    world.network.heal();
    world.clock.advance(3000);
    return made.run(second, 'get', { r: 3 });
  };
  return { ...made, answer, finalValue };
};

for (const [later, value] of [
  ['incr', '11'],
  ['set 2', '2'],
  ['del', null],
]) {
  for (const reached of ['none', 'one']) {
    stories(
      `a repeated SET keeps a "${later}" after its first copy, which reached ${reached}`,
      () => {
        const { run, first, answer, finalValue } = lostSet(reached);
        run(first, later, { r: 1, w: 1 }, 300);
        assert.deepEqual([answer(), finalValue()], ['OK', value]);
      },
    );
  }

  stories(`the first copy of a SET keeps a "${later}" after its repeat`, () => {
    const { run, second, answer, finalValue } = lostSet('none');
    assert.equal(answer(), 'OK');
    run(second, later);
    assert.equal(finalValue(), value);
  });
}

stories('a repeated SET that finds later strings is unknown, and changes nothing', () => {
  const { run, first, answer, finalValue } = lostSet('one');
  run(first, 'set 2; set 3', { r: 1 }, 100);
  assert.deepEqual([answer(), finalValue()], ['unknown', '3']);
});

stories('SETs from a node with a slow clock replace what they find, in their order', () => {
  const { world, run, first, second } = typed();
  world.network.faults.duplication = 1;
  world.hosts[second].clock.skewMs = -900;
  run(first, 'set 1', {}, 50);
  const sent = ['set 20', 'incr'].map((line) => send(world, second, requestOf(line)));
  world.clock.advance(100);
  assert.deepEqual(
    [...sent.map(({ reply }) => lastOf(reply)), run(first, 'get')],
    ['OK', 21, '21'],
  );
});

stories('a SET with a condition or a result is not repeated', () => {
  for (const line of ['set 1 nx', 'set 1 get', 'set 1 keepttl']) {
    const { world, run, first, second } = typed();
    world.hosts[first].clock.pause(4000);
    assert.equal(run(second, line, {}, 2000), 'CONNECTION_LOST');
  }
});

stories.run();
