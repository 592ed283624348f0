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

/** From its next start on, `host` hears each message after `delayOf(from, message)` ms, or never. */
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
 * The first owner holds the hash with the field `old`, expired, and no repair reaches it. The others
 * have renewed the hash and added `new`. Their answers to its reads take `answerMs[id]`.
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

stories('one slow fallback of two does not make it unwritable', () => {
  for (const slow of [0, 1]) {
    const { world, first, stale, second, third, answerMs, answered } = withStaleOwner(5);
    const fallbacks = world.hosts.filter((host) => ![stale, second, third].includes(host));
    for (const host of [second, third]) world.crash(host);
    answerMs[fallbacks[slow].id] = Infinity;
    assert.equal(lastOf(answered(first, 'hset last 1').reply), 1);
  }
});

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
