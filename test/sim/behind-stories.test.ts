/** Operations at an owner that is behind, or that hears the others late (RULES T1). */
import * as assert from 'node:assert/strict';
import { marksOf } from '../../src/core/base/errors.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { decodePeerFrame, encodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import { until } from './cluster.ts';
import { KEY, lastOf, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('an owner that is behind');

const outcomeOf = (reply) =>
  reply.type === 'failed' ? marksOf(reply.code, reply.details).outcome : 'applied';

/**
 * From its next start on, `host` hears each message after `delayOf(from, message)` ms, or never.
 */
const delayMessages = ({ network, clock }, host, delayOf) => {
  const delayed = (remote, events) => ({
    ...events,
    received: (frame) => {
      for (const message of decodePeerFrame(frame)) {
        const delayMs = delayOf(remote.split(':')[0], message);
        const hear = () => events.received(encodePeerFrame([message])[0]);
        if (delayMs === 0) hear();
        else if (delayMs < Infinity) clock.schedule(hear, delayMs);
      }
    },
  });
  const linksOf = network.linksOf.bind(network);
  network.linksOf = (name) => {
    const links = linksOf(name);
    if (name !== host.name) return links;
    return {
      ...links,
      dial: (to, purpose, events) => links.dial(to, purpose, delayed(to.slice(5), events)),
      listen: (accept) => links.listen((link, why) => delayed(link.remote, accept(link, why))),
    };
  };
};

const REPAIRS = ['deliver', 'fetched', 'write', 'page'];

/**
 * The first owner holds the hash with the field `old`, expired, and no repair reaches it. The
 * others have renewed the hash and added `new`. Their answers to its reads take `answerMs[id]`.
 */
const withStaleOwner = (nodes = 3) => {
  const made = typed({ nodes });
  const { world, run, first } = made;
  const owners = world.hosts[0].node.ringView.ownersOf(KEY);
  const [stale, second, third] = owners.map((id) => world.hostOf(id));
  run(first, 'hset old 1; pexpire 5000');
  world.stop(stale, () => undefined);
  until(world, 'it has stopped', () => stale.node === undefined);
  assert.equal(run(world.hosts.indexOf(second), 'hset new 1; pexpire 3600000'), 1);
  const answerMs = {};
  const link = { repairs: false };
  delayMessages(world, stale, (from, { type }) => {
    if (type === 'answer') return answerMs[from] ?? 0;
    return REPAIRS.includes(type) && !link.repairs ? Infinity : 0;
  });
  world.start(stale);
  world.clock.advance(12_000);
  const answered = (at, line, timeoutMs = 5000) => {
    const sent = send(world, at, requestOf(line, { timeoutMs }));
    until(world, 'an answer', () => sent.reply !== undefined);
    return { ...sent, tookMs: sent.atMs - sent.sentMs };
  };
  const fieldsInTheEnd = () => {
    link.repairs = true;
    for (const id in answerMs) answerMs[id] = 0;
    for (const host of world.hosts) if (host.node === undefined) world.start(host);
    world.clock.advance(8000);
    return run(first, 'hkeys', { r: 3 });
  };
  return { ...made, stale, second, third, answerMs, answered, fieldsInTheEnd };
};

stories('a round waits for a late answer, and keeps what its own copy calls expired', () => {
  const { first, second, third, answerMs, answered, fieldsInTheEnd } = withStaleOwner();
  answerMs[second.id] = answerMs[third.id] = 1300;
  assert.equal(lastOf(answered(first, 'hset last 1; hdel new').reply), 1);
  assert.deepEqual(fieldsInTheEnd(), ['last', 'old']);
});

stories('without an answer all waiting operations are refused, at whichever node was asked', () => {
  const { world, second, third, answerMs, fieldsInTheEnd } = withStaleOwner();
  answerMs[second.id] = answerMs[third.id] = Infinity;
  const sent = Array.from({ length: 9 }, (_, at) => {
    world.clock.advance(400);
    return send(world, at % 3, requestOf(`hset f${at} 1`));
  });
  world.clock.advance(3100);
  assert.deepEqual(new Set(sent.map(({ reply }) => outcomeOf(reply))), new Set(['refused']));
  assert.deepEqual(fieldsInTheEnd(), ['new', 'old']);
});

stories('one slow owner of three costs no write, even one with a short timeout', () => {
  for (const slow of ['second', 'third']) {
    const made = withStaleOwner();
    made.answerMs[made[slow].id] = Infinity;
    const { reply } = made.answered(made.first, 'hset last 1; hlen', 150);
    assert.deepEqual([lastOf(reply), reply.degraded], [3, false]);
  }
});

stories('the copy of a fallback does not stand in for an owner in reach', () => {
  // The fallback still has its hint for the first owner, and so a copy.
  const { first, second, third, answerMs, answered } = withStaleOwner(4);
  answerMs[second.id] = answerMs[third.id] = 700;
  const { reply } = answered(first, 'hset last 1; hlen');
  assert.deepEqual([lastOf(reply), reply.degraded], [3, false]);
});

stories('an owner that is being rebuilt gives what it has, while the third is down', () => {
  const { world, first, second, third, answered, fieldsInTheEnd } = withStaleOwner();
  world.crash(third);
  const restore = second.disk.snapshot();
  world.crash(second);
  restore('copied');
  world.start(second);
  world.clock.advance(14_000);
  assert.notDeepEqual(second.node.incomplete(), []);
  const { reply } = answered(first, 'hset last 1; hlen');
  assert.deepEqual([lastOf(reply), reply.degraded], [3, true]);
  assert.deepEqual(fieldsInTheEnd(), ['last', 'new', 'old']);
});

stories('a round whose other owners go down meanwhile writes nothing that cannot reach W', () => {
  const { world, first, stale, answered, fieldsInTheEnd } = withStaleOwner();
  const heal = world.cutOff([stale]);
  assert.equal(outcomeOf(answered(first, 'hset last 1').reply), 'refused');
  heal();
  assert.deepEqual(fieldsInTheEnd(), ['new', 'old']);
});

stories('with a fallback it stays writable while the other owners are frozen', () => {
  const { first, second, third, answered } = withStaleOwner(4);
  for (const { clock } of [second, third]) clock.pause(20_000);
  const { reply, tookMs } = answered(first, 'hset last 1; hlen');
  assert.deepEqual([lastOf(reply), reply.degraded], [3, true]);
  assert.ok(tookMs < 2500);
});

stories('nor does it go on alone while the owners are down and the fallback is slow', () => {
  const { world, first, second, third, answerMs, answered } = withStaleOwner(4);
  for (const host of [second, third]) world.crash(host);
  world.clock.advance(500);
  for (const { id } of world.hosts) answerMs[id] = 700;
  assert.equal(lastOf(answered(first, 'hset last 1; hlen').reply), 3);
});

stories('one slow fallback of two does not make it unwritable, unless it looks expired', () => {
  const outcomes = [0, 1].map((slow) => {
    const { world, first, stale, second, third, answerMs, answered } = withStaleOwner(5);
    const fallbacks = world.hosts.filter((host) => ![stale, second, third].includes(host));
    for (const host of [second, third]) world.crash(host);
    answerMs[fallbacks[slow].id] = Infinity;
    const { reply } = answered(first, 'hset last 1; hlen');
    assert.equal(lastOf(answered(first, 'set v').reply), 'OK');
    return reply.type === 'failed' ? outcomeOf(reply) : lastOf(reply);
  });
  // Only one of the fallbacks has the renewal.
  assert.deepEqual(outcomes.toSorted(), [3, 'refused']);
});

/**
 * The first two owners of five nodes hold the hash with the field `old`, expired, and no repair
 * reaches them. The third and the fallbacks have renewed it. Their answers take `answerMs[id]`, or
 * 50 ms.
 */
const withTwoStaleOwners = () => {
  const made = typed({ nodes: 5 });
  const { world, run, first } = made;
  const list = world.hosts[0].node.ringView.preferenceOf(KEY).map(({ node }) => world.hostOf(node));
  const [stale, third] = [list.slice(0, 2), list[2]];
  run(first, 'hset old 1; pexpire 8000');
  for (const host of stale) world.stop(host, () => undefined);
  until(world, 'they have stopped', () => stale.every(({ node }) => node === undefined));
  assert.equal(run(world.hosts.indexOf(third), 'hset new 1; pexpire 3600000', {}, 2000), 1);
  const answerMs = Object.fromEntries(stale.map(({ id }) => [id, 0]));
  for (const host of stale) {
    delayMessages(world, host, (from, { type }) => {
      if (type === 'answer') return answerMs[from] ?? 50;
      return REPAIRS.includes(type) && answerMs[from] !== 0 ? Infinity : 0;
    });
    world.start(host);
  }
  world.clock.advance(15_000);
  const second = world.hosts.indexOf(stale[1]);
  return { ...made, second, third, fallback: list[3], answerMs };
};

stories('two stale owners hear the third before they begin an expired key anew', () => {
  // Coordinators take turns in whom they ask, and an owner that forwards saves the read.
  for (const [via, waitMs] of [['second', 0], ...[0, 2000, 4000].map((ms) => ['first', ms])]) {
    const made = withTwoStaleOwners();
    made.world.clock.advance(waitMs);
    assert.deepEqual(made.run(made[via], 'hset last 1; hkeys'), ['last', 'new', 'old']);
  }
});

for (const [how, fail] of [
  ['down', (world, host) => world.crash(host)],
  ['frozen', (_, host) => host.clock.pause(20_000)],
]) {
  stories(`they hear its fallback, however late, if the third owner is ${how}`, () => {
    const { world, run, second, third, fallback, answerMs } = withTwoStaleOwners();
    for (const { id } of world.hosts) answerMs[id] ??= id === fallback.id ? 400 : Infinity;
    fail(world, third);
    assert.equal(run(second, 'hset last 1; hlen', { timeoutMs: 5000 }, 5000), 3);
  });
}

stories('they refuse the write while the third owner is up and does not answer', () => {
  const { ask, second, third, answerMs } = withTwoStaleOwners();
  answerMs[third.id] = Infinity;
  assert.equal(outcomeOf(ask(second, requestOf('hset last 1'))), 'refused');
});

for (const [what, nodes, ttlMs, line, result, waits] of [
  ['an increment of an expired key', 5, 100, 'incr', 1, true],
  ['an increment of a live key', 5, 60_000, 'incr', 2, false],
  ['a plain SET of an expired key', 5, 100, 'set v', 'OK', false],
  ['an increment of an expired key in a site of N nodes', 3, 100, 'incr', 1, false],
]) {
  stories(`${what} ${waits ? 'waits' : 'does not wait'} until a frozen owner is down`, () => {
    const { world, run, first } = typed({ nodes });
    run(first, `incr; pexpire ${ttlMs}`);
    const { ringView } = world.hosts[first].node;
    const frozen = ringView.ownersOf(KEY)[2];
    world.hostOf(frozen).clock.pause(20_000);
    const sent = send(world, first, requestOf(line, { timeoutMs: 5000 }));
    until(world, 'an answer', () => sent.reply !== undefined);
    assert.deepEqual([lastOf(sent.reply), sent.reply.degraded], [result, false]);
    assert.equal(ringView.healthOf(frozen) === 'down', waits);
  });
}

stories('an owner that returns behind a narrow link loses no field of its renewed hashes', () => {
  const { world, first } = typed({ nodes: 4 });
  const host = world.hosts[first];
  const keys = Array.from({ length: 400 }, (_, at) => keyOfText(`h${at}`))
    .filter((key) => host.node.ringView.ownersOf(key)[0] === host.id)
    .slice(0, 40);
  const fill = (name) =>
    `hset ${Array.from({ length: 30 }, (_, at) => `${name}${at} ${'v'.repeat(1000)}`).join(' ')}`;
  const onAll = (at, line) => {
    const sent = keys.map((key) => send(world, at, requestOf(line, { key, timeoutMs: 5000 })));
    until(world, 'all are answered', () => sent.every(({ reply }) => reply !== undefined));
    return sent.map(({ reply }) => reply);
  };
  onAll(first, `${fill('old')}; pexpire 5000`);
  world.stop(host, () => undefined);
  until(world, 'it has stopped', () => host.node === undefined);
  onAll((first + 1) % 4, `${fill('new')}; pexpire 3600000`);
  world.clock.advance(5000);
  world.network.narrow(host.name, { bytesPerMs: 120, delayMs: 0 });
  world.start(host);
  until(world, 'it is ready', () => /node.phase.*ready/.test(world.transcript.slice(-9).join()));
  const readyAt = world.transcript.length;
  const outcomes = onAll(first, 'hset last 1').map(outcomeOf);
  const isDown = (line) => line.includes(`${host.id} warn peer.down`);
  assert.deepEqual(world.transcript.slice(readyAt).filter(isDown), []);
  world.network.heal();
  world.clock.advance(20_000);
  const sizes = { applied: [61], refused: [60], unknown: [60, 61] };
  for (const [at, size] of onAll(first, 'hlen').map(lastOf).entries()) {
    assert.ok(sizes[outcomes[at]].includes(size), `${size} fields after ${outcomes[at]}`);
  }
  assert.ok(outcomes.includes('applied'));
});

stories.run();
