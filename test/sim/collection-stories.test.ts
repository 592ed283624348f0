/** Collections in segments, at simulated nodes (RULES L). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { rowKey } from '../../src/core/base/row-keys.ts';
import { countIn } from '../../src/core/datatypes/collections.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import { REAPING, codeOf, until } from './cluster.ts';
import { SHORT_TURNS, metered } from './metered.ts';
import { KEY, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('large collections');

const MEMBERS = 1000;
const FILL = `sadd ${Array.from({ length: MEMBERS }, (_, at) => `m${at}`).join(' ')}`;
const TERMS = { strict: false, timeoutMs: 3000 };

/** Four nodes, of which `stranger` does not own the key. `sent` lists the messages with segments. */
const setUp = (limits = {}, config = {}, options = {}) => {
  const collections = { ...DEFAULT_CONFIG.collections, inlineBytesMax: 512, ...limits };
  const made = typed({ nodes: 4, config: { collections, ...config }, ...options });
  const { world } = made;
  const ids = world.hosts[0].node.ringView.ownersOf(KEY);
  const owners = ids.map((owner) => world.hosts.findIndex(({ id }) => id === owner));
  const stranger = world.hosts.findIndex(({ id }) => !ids.includes(id));
  const sent = [];
  world.observe(({ type, frame }) => {
    if (type === 'frame')
      sent.push(...decodePeerFrame(frame).filter((it) => it.type === 'segments'));
  });
  const storedAt = (at) => world.hosts[at].disk.platter.range('segments', { limit: Infinity });
  return { ...made, owners, stranger, sent, storedAt };
};

/** Watches the key at a node. The result grows by the size of each state, or the code of a failure. */
const watchedSizes = (world, at) => {
  const sizes = [];
  let watch;
  const hear = (reply) => {
    const content = reply.rows?.[0].content;
    sizes.push(reply.code ?? (content === undefined ? 0 : countIn(content)));
    if (reply.type !== 'failed') (watch ??= reply.watch).next(hear);
  };
  world.ask(world.hosts[at], { type: 'watch', key: KEY, degraded: true, ...TERMS }, hear);
  world.clock.advance(300);
  return sizes;
};

stories('one member moves one segment, to each replica and to a reader that is no owner', () => {
  const { run, first, stranger, sent, storedAt } = setUp();
  const moved = () => sent.splice(0).map(({ segments }) => segments.length);
  assert.equal(run(first, FILL), MEMBERS);
  assert.ok(storedAt(first).length > 40);
  moved();
  assert.deepEqual([run(stranger, 'srem m1'), moved()], [1, [1, 1]]);
  assert.deepEqual([run(stranger, 'scard'), moved()], [MEMBERS - 1, []]);
  assert.deepEqual([run(stranger, 'sismember m2'), moved()], [1, [1]]);
  assert.equal(run(stranger, 'smembers').length, MEMBERS - 1);
  assert.deepEqual(storedAt(stranger), []);
});

stories('a reader fetches again what left its cache while it waited for a slow owner', () => {
  const { world, run, first, owners, stranger } = setUp({ cacheBytes: 0 });
  run(first, FILL);
  for (const slow of owners) {
    world.network.fartherMs = (from) => (from === world.hosts[slow].name ? 20 : 0);
    assert.equal(run(stranger, 'smembers', { r: 3 }, 2000).length, MEMBERS);
  }
});

stories('an owner that was away gets them in pieces, even without room in the caches', () => {
  const { world, run, first, owners, stranger, sent, storedAt } = setUp({ cacheBytes: 0 });
  const away = world.hosts[owners[2]];
  world.crash(away);
  world.clock.advance(3000);
  run(first, FILL);
  assert.deepEqual(storedAt(stranger), storedAt(first));
  sent.length = 0;
  world.start(away);
  until(world, 'the fallback has handed them over', () => storedAt(stranger).length === 0);
  assert.deepEqual(storedAt(owners[2]), storedAt(first));
  assert.ok(sent.length > 2);
});

stories('a delete of either kind frees them, and a plain put is refused', () => {
  const { run, put, first, owners, storedAt } = setUp();
  for (const remove of [
    () => run(first, 'del'),
    () => put(first, '', { value: 'tombstone' }, 500),
  ]) {
    assert.equal(run(first, FILL), MEMBERS);
    assert.equal(codeOf(put(first, 'text', {}, 500)), 'WRONG_TYPE');
    remove();
    assert.deepEqual(owners.flatMap(storedAt), []);
  }
});

stories('so does the sweep, once the key has expired', () => {
  const reap = { ...DEFAULT_CONFIG.reap, intervalMs: 1000 };
  const { world, run, first, owners, storedAt } = setUp({}, { reap });
  run(first, `${FILL}; pexpire 2000`);
  assert.ok(storedAt(first).length > 0);
  until(world, 'they are gone', () => owners.flatMap(storedAt).length === 0, 60_000, 500);
});

stories('an expired map with two writers goes from full disks, and an owner that was away', () => {
  const { world, run, owners, storedAt } = setUp({ cacheBytes: 0 }, { reap: REAPING.reap });
  const [away, ...present] = owners;
  run(away, `${FILL.replace('sadd', 'hset')}; hincrby n 5`);
  world.crash(world.hosts[away]);
  world.clock.advance(3000);
  assert.equal(run(present[0], 'pexpire 2000; hincrby n 1'), 6);
  for (const at of present) world.hosts[at].disk.fillUp(DEFAULT_CONFIG.replica.freeBytesMin / 2);
  until(world, 'they are gone', () => present.flatMap(storedAt).length === 0, 20_000, 500);
  assert.ok(storedAt(away).length > 0);
  world.start(world.hosts[away]);
  const all = [...world.hosts.keys()];
  until(world, 'no node has any', () => all.flatMap(storedAt).length === 0, 20_000, 500);
  assert.equal(run(away, 'hlen'), 0);
});

stories('a step of the sweep removes only a few megabytes of them', () => {
  const { world, run } = typed({ nodes: 1, config: { reap: REAPING.reap } });
  const [{ node, clock }] = world.hosts;
  const fill = [...'abcde'].map((name) => `hset ${name} ${'v'.repeat(900_000)}`).join('; ');
  const expiry = `pexpireat ${Math.floor(clock.wallMs()) + 3000}`;
  for (const name of 'ab') run(0, `${fill}; ${expiry}`, { key: keyOfText(name) });
  const removed = () => node.status().reaping.expired;
  for (let left = 10_000; left > 0 && removed() === 0; left--) world.clock.step();
  assert.equal(removed(), 1);
  until(world, 'both are removed', () => removed() === 2);
});

stories('an owner that is still fetching them leaves a removal to the next owner', () => {
  const { world, run, first, owners, storedAt } = setUp({ inlineBytesMax: 16 });
  world.crash(world.hosts[first]);
  world.clock.advance(3000);
  assert.equal(run(owners[1], FILL), MEMBERS);
  world.network.faults = { ...world.network.faults, delayMs: [150, 150] };
  world.start(world.hosts[first]);
  // It counts as returning for ten seconds at most (D3).
  world.clock.advance(14_000);
  assert.equal(storedAt(first).length, 0);
  assert.equal(run(first, 'srem m1', {}, 3100), 1);
  assert.equal(run(owners[1], 'scard', {}, 3100), MEMBERS - 1);
});

for (const [finder, how, line] of [
  ['a read', 'flip', 'smembers'],
  ['a write', 'lose', FILL],
  ['the scrub', 'flip', undefined],
]) {
  stories(`${finder} finds a damaged segment, and the other owners replace it`, () => {
    const scrub = line === undefined ? { scrubIntervalMs: 2000, scrubPaceMs: 0 } : {};
    const { world, run, first, owners, storedAt } = setUp({ cacheBytes: 0 }, scrub);
    const { disk, node } = world.hosts[first];
    run(first, FILL);
    const [{ key: name }] = storedAt(first);
    disk.damage('segments', (key) => key.join() === name.join(), how);
    if (line !== undefined) run(first, line, {}, 3500);
    until(world, 'it is found', () => node.status().damaged > 0, 60_000, 200);
    until(world, 'the partition is refilled', () => node.incomplete().length === 0);
    assert.deepEqual(storedAt(first), storedAt(owners[1]));
    assert.equal(run(first, 'smembers').length, MEMBERS);
  });
}

stories('a watch at a node that is no owner shows whole states, and is not reset', () => {
  const { world, run, first, stranger } = setUp();
  const sizes = watchedSizes(world, stranger);
  // These changes are notified while the first state waits for its segments.
  world.ask(world.hosts[first], requestOf(FILL), () => undefined);
  for (let at = 0; at < 20; at++) {
    world.ask(world.hosts[first], requestOf(`srem m${at}; sadd n${at}`), () => undefined);
    world.clock.advance(1);
  }
  run(first, 'sadd last', {}, 3000);
  assert.deepEqual([...new Set(sizes)], [0, MEMBERS, MEMBERS + 1]);
});

stories('a get and a range show them at any node', () => {
  const { world, ask, run, first } = setUp();
  const group = keyOfText('g');
  for (const key of [KEY, rowKey(group, 'a')]) run(first, FILL, { key });
  const range = { type: 'range', group, range: { from: '', reverse: false }, limit: 10, ...TERMS };
  for (const at of world.hosts.keys()) {
    const got = ask(at, { type: 'get', key: KEY, typed: true, ...TERMS }, 500);
    const sizes = [got, ...ask(at, range, 500).rows].map(({ content }) => content.members.length);
    assert.deepEqual(sizes, [MEMBERS, MEMBERS]);
  }
});

stories('a collection that was stored whole gets its segments at its next change', () => {
  const { world, run, first, storedAt } = setUp();
  const limits = world.hosts[first].config.collections;
  const { inlineBytesMax } = limits;
  limits.inlineBytesMax = Infinity;
  assert.deepEqual([run(first, FILL), storedAt(first)], [MEMBERS, []]);
  limits.inlineBytesMax = inlineBytesMax;
  assert.equal(run(first, 'sadd more; scard'), MEMBERS + 1);
  assert.ok(storedAt(first).length > 0);
});

for (const { type, add, entryOf, pop, size } of [
  {
    type: 'sorted set',
    add: 'zadd',
    entryOf: (at) => `${at} m${at}`,
    pop: 'zpopmin',
    size: 'zcard',
  },
  { type: 'list', add: 'rpush', entryOf: (at) => `m${at}`, pop: 'lpop', size: 'llen' },
]) {
  const fill = (count) => [add, ...Array.from({ length: count }, (_, at) => entryOf(at))].join(' ');

  for (const count of [3, MEMBERS]) {
    stories(
      `a ${type} of ${count} is watched at a node that is no owner, expires and is freed`,
      () => {
        const { world, run, first, owners, stranger, storedAt } = setUp({}, REAPING);
        const sizes = watchedSizes(world, stranger);
        run(first, fill(count));
        run(stranger, `${pop}; pexpire 2000`);
        assert.equal(storedAt(first).length > 0, count === MEMBERS);
        const hasReaped = (at) => world.hosts[at].node.status().reaping.reaped > 0;
        until(world, 'the record is gone', () => owners.every(hasReaped), 60_000, 500);
        assert.deepEqual(owners.flatMap(storedAt), []);
        assert.deepEqual(
          sizes.filter((each, at) => each !== sizes[at - 1]),
          [0, count, count - 1, 0],
        );
      },
    );
  }

  stories(`a ${type} takes no entry beyond its limits`, () => {
    const { run, first } = setUp({ membersMax: 100, bytesMax: 1000 }, { valueBytesMax: 1000 });
    const addOne = (bytes) => run(first, `${add} ${entryOf(0)}${'x'.repeat(bytes)}`);
    run(first, fill(100));
    assert.match(addOne(1), new RegExp(`^TOOLARGE the ${type} .* the limit of 100 `));
    run(first, pop);
    assert.match(addOne(900), /^TOOLARGE .* or 1000 bytes/);
    assert.match(addOne(1000), /^TOOLARGE one \w+ must have at most 1000 bytes/);
    assert.equal(run(first, size), 99);
  });
}

for (const [fill, entryOf] of Object.entries({
  sadd: (at) => `m${at}`,
  hset: (at) => `m${at} v`,
  zadd: (at) => `${at} m${at}`,
  rpush: (at) => `m${at}`,
})) {
  stories(`after ${fill}, gets and a watch show in slices the state that they began with`, () => {
    const { world, run, first } = setUp(
      { inlineBytesMax: 4096, cacheBytes: 0 },
      SHORT_TURNS.config,
    );
    const { node } = world.hosts[first];
    const count = 3000;
    run(first, `${fill} ${Array.from({ length: count }, (_, at) => entryOf(at)).join(' ')}`);
    const check = metered(world.hosts[first]);
    // What has to wait for a later turn waits here, until the key has been deleted.
    const [later, waiting] = [node.turns.later.bind(node.turns), []];
    node.turns.later = (task) => waiting.push(task);
    const gets = [1, 2, 3].map(() =>
      send(world, first, { type: 'get', key: KEY, typed: true, ...TERMS }),
    );
    const sizes = watchedSizes(world, first);
    assert.deepEqual([sizes, gets[0].reply], [[], undefined]);
    node.turns.later = later;
    assert.equal(run(first, 'del'), 1);
    waiting.forEach(later);
    world.clock.advance(500);
    assert.deepEqual(sizes, [count, 0]);
    const contents = [...new Set(gets.map(({ reply }) => reply.content))];
    assert.deepEqual(contents.map(countIn), [count]);
    check(2 * count * 100);
  });
}

stories.run();
