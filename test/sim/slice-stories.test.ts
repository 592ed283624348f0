/** What lands between the slices of a long read or change (RULES L6, L7). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { suite } from '../suite.ts';
import { until } from './cluster.ts';
import { KEY, lastOf, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('between slices');

const namesOf = (prefix, count) => Array.from({ length: count }, (_, at) => prefix + at);
const LONG = `sadd ${namesOf('m', 300).join(' ')}`;
const collections = { ...DEFAULT_CONFIG.collections, inlineBytesMax: 500 };

/** The first owner has begun a long change, and needs about `ms` for the rest. */
const whileChanging = (ms, { config, asker = 'first', before = 'sadd old', ...options } = {}) => {
  const made = typed({ ...options, config: { turnStepsMax: 1000, collections, ...config } });
  const { world, run, first } = made;
  const owner = world.hosts[first];
  run(first, before);
  owner.clock.workMs = ms / 100;
  const { waits } = owner.node.turns.counts;
  const sent = send(world, made[asker], requestOf(LONG, { timeoutMs: 20_000 }));
  until(world, 'the first slices', () => owner.node.turns.counts.waits > waits + 3, 5000, 1);
  const finish = () => {
    assert.equal(sent.reply, undefined, 'the change is still under way');
    owner.clock.workMs = 0;
    until(world, 'its answer', () => sent.reply !== undefined, 20_000);
    return lastOf(sent.reply);
  };
  return { ...made, owner, sent, finish };
};

stories('other keys are served, and later operations of the key wait', () => {
  const { world, run, first, finish } = whileChanging(2000);
  const later = send(world, first, requestOf('srem m7; scard'));
  assert.equal(run(first, 'incr', { key: keyOfText('other') }, 300), 1);
  assert.equal(later.reply, undefined);
  assert.equal(finish(), 300);
  world.clock.advance(100);
  assert.equal(lastOf(later.reply), 300);
});

stories(
  'a write that arrives from another node is merged, and the change is not begun anew',
  () => {
    const { world, run, first, second, owner, finish } = whileChanging(8000);
    const mend = world.cutOff([owner]);
    world.clock.advance(2000);
    assert.equal(run(second, 'srem old; sadd theirs', {}, 300), 1);
    mend();
    const dots = () => owner.node.recordOf(KEY).vector.length;
    until(world, 'the hint', () => dots() === 2, 4000);
    assert.equal(finish(), 300);
    assert.equal(owner.node.recordOf(KEY).siblings.length, 2);
    assert.deepEqual(run(first, 'smembers', { r: 3 }), [...namesOf('m', 300), 'theirs'].toSorted());
  },
);

stories('a delete that the same node writes makes the change begin anew', () => {
  const { run, put, first, second, finish } = whileChanging(2000);
  assert.equal(put(first, '', { value: 'tombstone' }, 200).type, 'applied');
  assert.equal(finish(), 300);
  assert.deepEqual(run(second, 'smembers', { r: 3 }), namesOf('m', 300).toSorted());
});

stories('a key that expires meanwhile is changed as one that is gone', () => {
  const { world, run, second, finish } = whileChanging(4000, { before: 'sadd old; pexpire 1500' });
  world.clock.advance(1500);
  assert.equal(finish(), 300);
  assert.deepEqual([run(second, 'scard'), run(second, 'ttl')], [300, -1]);
});

stories('a forwarded change is not written after its begin-by time', () => {
  const { world, run, second, owner, sent } = whileChanging(3000, { asker: 'second' });
  const mend = world.cutOff([owner]);
  until(world, 'its end', () => sent.reply !== undefined, 3000);
  assert.equal(sent.reply.details.outcome, 'unknown');
  assert.equal(run(second, 'del'), 1);
  owner.clock.workMs = 0;
  mend();
  world.clock.advance(10_000);
  assert.equal(run(second, 'scard', { r: 3 }), 0);
});

stories('a change is refused if its node has stood still meanwhile', () => {
  const { world, run, second, owner, finish } = whileChanging(2000);
  owner.clock.pause(3000);
  world.clock.advance(2900);
  assert.equal(finish(), 'TIMEOUT');
  world.clock.advance(3000);
  assert.deepEqual(run(second, 'smembers', { r: 3 }), ['old']);
});

stories('a change that times out in its slices is refused, and never written', () => {
  const { world, run, second, owner, sent } = whileChanging(60_000);
  world.clock.advance(20_100);
  assert.deepEqual([sent.reply.code, sent.reply.details.outcome], ['TIMEOUT', 'refused']);
  owner.clock.workMs = 0;
  world.clock.advance(2000);
  assert.deepEqual(run(second, 'smembers', { r: 3 }), ['old']);
});

stories('a change that times out behind a long one in its round is not written either', () => {
  const { world, run, first } = typed({ config: { turnStepsMax: 20_000, collections } });
  world.hosts[first].clock.workMs = 100;
  const ask = (line, timeoutMs) => send(world, first, requestOf(line, { timeoutMs }));
  const all = [
    ask('sadd first', 3000),
    ask(`smismember ${namesOf('m', 500).join(' ')}; persist`, 3000),
    ask('del', 50),
  ];
  world.clock.advance(3000);
  assert.deepEqual([all[1].reply.type, all[2].reply.details.outcome], ['operated', 'refused']);
  assert.deepEqual(run(first, 'smembers'), ['first']);
});

stories('a forwarded change that takes seconds is given the time', () => {
  for (const [turnStepsMax, count] of [
    [1000, 300],
    [500_000, 30_000],
  ]) {
    const { world, first, second } = typed({ config: { turnStepsMax } });
    world.hosts[first].clock.workMs = count === 300 ? 65 : 45;
    const line = `sadd ${namesOf('m', count).join(' ')}`;
    const sent = send(world, second, requestOf(line, { timeoutMs: 5000 }));
    world.clock.advance(5100);
    assert.equal(lastOf(sent.reply), count);
    assert.ok(sent.atMs - sent.sentMs > 2000, `${sent.atMs - sent.sentMs} ms`);
  }
});

stories('many long changes of one key take a round each, so that some end in time', () => {
  const { world, run, first, second } = typed({ config: { turnStepsMax: 1000, collections } });
  world.hosts[first].clock.workMs = 2;
  const all = namesOf('p', 8).map((prefix) =>
    send(world, second, requestOf(`sadd ${namesOf(prefix, 300).join(' ')}`, { timeoutMs: 6000 })),
  );
  world.clock.advance(6100);
  assert.deepEqual(new Set(all.map(({ reply }) => lastOf(reply))), new Set([300]));
  assert.equal(run(second, 'scard'), 2400);
});

stories(
  'a listing keeps the state that it began with, when no node has its segments any more',
  () => {
    const { world, run, ask, first } = typed({
      config: { collections: { ...collections, cacheBytes: 0 } },
    });
    run(first, LONG);
    const listing = ask(first, requestOf('smembers'), 100);
    assert.ok(listing.results[0].heldBytes > 0);
    run(first, 'del; sadd new');
    world.clock.advance(1000);
    assert.deepEqual(lastOf(listing), namesOf('m', 300).toSorted());
  },
);

stories('the merge of two large states is computed once', () => {
  const { world, run, first, second } = typed({ config: { collections } });
  const scored = (prefix) =>
    `zadd ${namesOf(prefix, 400)
      .map((name, at) => `${at} ${name}`)
      .join(' ')}`;
  run(first, scored('a'));
  const mend = world.cutOff([world.hosts[first]]);
  world.clock.advance(3000);
  assert.deepEqual([run(first, scored('b'), { w: 1 }, 2000), run(second, scored('c'))], [400, 400]);
  mend();
  world.clock.advance(5000);
  const { counts } = world.hosts[first].node.turns;
  const stepsOfRead = () => {
    const before = counts.steps;
    assert.deepEqual(run(first, 'zrange 0 2'), ['a0', 'b0', 'c0']);
    return counts.steps - before;
  };
  const [once, again] = [stepsOfRead(), stepsOfRead()];
  assert.ok(again < once / 20, `${once} steps, and then ${again}`);
});

/** The proposer of a strong key has begun a long change, and needs about 4 s for it. */
const whileProposing = (timeoutMs) => {
  const strong = [{ prefix: KEY, home: 'default' }];
  const made = typed({ strong, config: { turnStepsMax: 1000 } });
  for (const { clock } of made.world.hosts) clock.workMs = 200;
  return { ...made, sent: send(made.world, made.first, requestOf(LONG, { timeoutMs })) };
};

stories('a strong change may take longer than a phase of its round', () => {
  const { world, first, sent } = whileProposing(20_000);
  const later = send(world, first, requestOf('srem m7', { timeoutMs: 20_000 }));
  until(world, 'the answers', () => later.reply !== undefined, 20_000);
  assert.deepEqual([lastOf(sent.reply), lastOf(later.reply)], [300, 1]);
  assert.ok(sent.atMs - sent.sentMs > 2500, `it took ${sent.atMs - sent.sentMs} ms`);
});

stories('a strong change that times out between its slices is not proposed', () => {
  const { world, run, second, sent } = whileProposing(1000);
  world.clock.advance(10_000);
  for (const { clock } of world.hosts) clock.workMs = 0;
  assert.deepEqual([lastOf(sent.reply), run(second, 'scard')], ['TIMEOUT', 0]);
});

stories('many reads of a strong key share its state', () => {
  const { world, run, first, second } = typed({ strong: [{ prefix: KEY, home: 'default' }] });
  run(first, `sadd ${namesOf('m', 3000).join(' ')}`);
  const { counts } = world.hosts[second].node.turns;
  const stepsOfReads = (count) => {
    const { steps } = counts;
    const all = Array.from({ length: count }, () => send(world, second, requestOf('scard')));
    until(world, 'the answers', () => all.every(({ reply }) => reply !== undefined));
    assert.deepEqual(new Set(all.map(({ reply }) => lastOf(reply))), new Set([3000]));
    return counts.steps - steps;
  };
  const [one, many] = [stepsOfReads(1), stepsOfReads(100)];
  assert.ok(many < 6 * one, `${one} steps for one, and ${many} for 100`);
});

stories('a strong read that waits for others does not take their answer', () => {
  const { world, run, first, second } = typed({ strong: [{ prefix: KEY, home: 'default' }] });
  run(first, 'incr');
  const get = () => send(world, second, { type: 'get', key: KEY, strict: false, timeoutMs: 3000 });
  const ways = world.hosts.map(({ name }) => [name, world.hosts[second].name]);
  for (const way of ways) world.network.clog(...way);
  const early = [get(), get()];
  world.clock.advance(10);
  assert.equal(run(first, 'incr', {}, 50), 2);
  const late = get();
  world.clock.advance(10);
  for (const way of ways) world.network.unclog(...way);
  world.clock.advance(100);
  const texts = [...early, late].map(({ reply }) => Buffer.from(reply.values[0]).toString());
  assert.deepEqual(texts, ['1', '1', '2']);
});

stories.run();
