/** A node that was away catches up, and the statuses say when it has (RULES C11). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { withKnobs } from '../../src/core/base/knobs.ts';
import { rowKey } from '../../src/core/base/row-keys.ts';
import { verdictOf } from '../../src/inspector/data/verdict.ts';
import { obstaclesAmong } from '../../src/node/clients/admin/safety.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { Streams } from '../../src/node/repair/streaming/streams.ts';
import { rootsAreEqual } from '../../src/sim/checkers/checks.ts';
import { suite } from '../suite.ts';
import { REAPING, clusterOf, codeOf, until } from './cluster.ts';
import { KEY, requestOf } from './typed-cluster.ts';

const stories = suite('catching up');

const NO_HINTS = { ...DEFAULT_CONFIG.replica, hintsMax: 0 };
const keysOf = (count, name = 'k') =>
  Array.from({ length: count }, (_, at) => keyOfText(`${name}${at}`));
const rowsOf = (count) => keysOf(count).map((sort) => rowKey(keyOfText('g'), sort));

/** Routine exchanges are rare, so that they repair nothing here. */
const started = ({ config = {}, ...options } = {}) => {
  const rare = { exchangeIntervalMs: 600_000, replica: NO_HINTS, ...config };
  const made = clusterOf({ seed: 1, nodes: 3, partitions: 2, config: rare, ...options });
  const { world, putOf } = made;
  const statuses = () => world.hosts.flatMap(({ node }) => node?.status() ?? []);
  const obstacles = () => obstaclesAmong(statuses());
  /** Returns how long it took. */
  const untilSafe = (msMax) => {
    const sinceMs = world.clock.nowMs;
    until(world, 'safety', () => obstacles().length === 0, msMax, 50);
    return world.clock.nowMs - sinceMs;
  };
  const putAll = (at, keys, change = {}) => {
    let applied = 0;
    const count = (reply) => (applied += Number(codeOf(reply) === 'applied'));
    for (const [index, key] of keys.entries()) {
      world.ask(world.hosts[at], putOf(at, 'value', { key, ...change }), count);
      if (index % 20 === 0) world.clock.advance(10);
    }
    world.clock.advance(3000);
    assert.equal(applied, keys.length);
  };
  const keepWriting = (everyMs, keyAt, count = 0) => {
    const put = putOf(0, 'again', { key: keyAt(count), mode: 'last-write-wins' });
    world.ask(world.hosts[0], put, () => undefined);
    world.clock.schedule(() => keepWriting(everyMs, keyAt, count + 1), everyMs);
  };
  const heldAt = (at, keys) => keys.filter((key) => world.hosts[at].node.recordOf(key)).length;
  const streamedTo = (at) => world.hosts[at].node.status().streams.records;
  untilSafe();
  return { ...made, statuses, obstacles, untilSafe, putAll, keepWriting, heldAt, streamedTo };
};

const whileAway = ({ world }, at, meanwhile) => {
  world.crash(world.hosts[at]);
  world.clock.advance(1000);
  meanwhile();
  world.start(world.hosts[at]);
};

const whileCutOff = ({ world }, hosts, meanwhile) => {
  const mend = world.cutOff(hosts);
  world.clock.advance(20_000);
  meanwhile();
  mend();
};

for (const [what, keys, streamed] of [
  ['many keys come by stream, once', keysOf(300), 300],
  ['few keys come by the walk', keysOf(6), 0],
  ['the rows of a large group come by stream', rowsOf(1200), 1200],
]) {
  stories(`${what}, and are there when it is safe`, () => {
    const c = started();
    c.putAll(0, keysOf(50, 'old'));
    whileAway(c, 2, () => c.putAll(0, keys));
    c.untilSafe(10_000);
    assert.equal(c.heldAt(2, keys), keys.length);
    assert.deepEqual([0, 1, 2].map(c.streamedTo), [0, 0, streamed]);
  });
}

stories('both sides of a cut get what the other took, and the deletes are purged', () => {
  const c = started({ config: { ...REAPING, replica: { ...REAPING.replica, hintsMax: 0 } } });
  const [doomed, left, right] = ['doomed', 'left', 'right'].map((name) => keysOf(100, name));
  c.putAll(0, doomed);
  whileCutOff(c, [c.world.hosts[2]], () => {
    c.putAll(0, left);
    c.putAll(0, doomed, { value: 'tombstone', mode: 'last-write-wins' });
    c.putAll(2, right, { w: 1 });
  });
  c.untilSafe();
  assert.ok(rootsAreEqual(c.world));
  assert.ok(c.streamedTo(0) >= right.length && c.streamedTo(2) >= left.length);
  until(c.world, 'the purge', () => [0, 1, 2].every((at) => c.heldAt(at, doomed) === 0));
  assert.equal(c.heldAt(2, [...left, ...right]), 200);
});

stories('a stream brings a large collection and a published strong key', () =>
  withKnobs({ 'exchange.manyBranches': 1 }, () => {
    const collections = { ...DEFAULT_CONFIG.collections, inlineBytesMax: 512 };
    const strong = [{ prefix: 's', home: 'default' }];
    const c = started({ config: { collections }, strong, partitions: 1 });
    const members = keysOf(500).join(' ');
    const strongKey = keyOfText('s1');
    c.putAll(0, keysOf(5, 'old'));
    whileAway(c, 2, () => {
      assert.notEqual(c.ask(0, requestOf(`sadd ${members}`)).type, 'failed');
      assert.notEqual(c.ask(0, requestOf('incr', { key: strongKey })).type, 'failed');
    });
    c.untilSafe();
    assert.deepEqual([c.heldAt(2, [KEY, strongKey]), c.streamedTo(2)], [2, 2]);
    const [ours, theirs] = [2, 0].map(
      (at) => c.world.hosts[at].disk.platter.range('segments', { limit: Infinity }).length,
    );
    assert.ok(ours > 1 && ours === theirs, `${ours} of ${theirs} segments`);
  }),
);

stories('hints go first, also those of fallbacks that take longer than a return', () => {
  const c = started({ nodes: 5, config: { replica: DEFAULT_CONFIG.replica, hintBatchMax: 1 } });
  const owner = c.world.hosts[0].node.ringView.ownersOf(KEY)[0];
  const at = c.world.hosts.findIndex(({ id }) => id === owner);
  whileAway(c, at, () => {
    c.putAll((at + 1) % 5, keysOf(400));
    c.world.hosts[at].disk.faults.commitMs = [100, 100];
  });
  assert.ok(c.untilSafe() > 12_000);
  const streams = c.world.transcript.filter((line) => line.includes(' stream.started '));
  const sinceMs = Number(
    c.world.transcript.findLast((it) => it.includes(' starts, ')).split(' ')[0],
  );
  assert.deepEqual(
    streams.filter((line) => Number(line.split(' ')[0]) > sinceMs),
    [],
  );
});

for (const [what, before, keyAt] of [
  ['many keys', [], (count) => keyOfText(`k${count % 500}`)],
  ['a hot key', [], () => KEY],
  ['a large group', rowsOf(1200), (count) => rowKey(keyOfText('g'), keyOfText(`z${count}`))],
]) {
  stories(`a restart becomes safe without a stream amid writes of ${what}`, () => {
    const c = started({ config: { replica: DEFAULT_CONFIG.replica } });
    c.putAll(0, before);
    c.keepWriting(5, keyAt);
    whileAway(c, 2, () => undefined);
    c.untilSafe(8000);
    assert.deepEqual([0, 1, 2].map(c.streamedTo), [0, 0, 0]);
  });
}

stories('a restart among 30 nodes becomes safe within seconds', () => {
  const c = started({ nodes: 30, partitions: 256, config: { replica: DEFAULT_CONFIG.replica } });
  c.keepWriting(20, (count) => keyOfText(`k${count}`));
  whileAway(c, 7, () => undefined);
  c.untilSafe(6000);
});

stories('the node that refused a hint reports the owner until that has compared', () => {
  const c = started();
  const [first, , third] = c.world.hosts;
  const valueOf = (name, label) =>
    first.node
      .metrics()
      .find((metric) => metric.name === name)
      .values.find(({ labels }) => Object.values(labels).includes(label))?.value;
  // It answers pings, so nobody finds it down, and it knows nothing of the write.
  third.disk.faults.freeBytes = DEFAULT_CONFIG.replica.freeBytesMin / 2;
  c.putAll(0, keysOf(1, 'last'));
  c.putAll(0, [KEY]);
  c.world.clock.advance(30_000);
  const [{ node, hasMissedWrites }] = first.node.status().behind;
  assert.deepEqual([node, hasMissedWrites, c.heldAt(2, [KEY])], ['n3', true, 0]);
  assert.equal(valueOf('coterie_hints_refused_total', 'n3'), 1);
  assert.ok(valueOf('coterie_owner_behind_seconds', 'n3') >= 30);
  const { findings } = verdictOf(first.node.status(), c.statuses());
  assert.equal(findings.filter((each) => each.startsWith('n3 is behind')).length, 1);
  assert.deepEqual(c.obstacles(), [], 'a full disk is not waited for');

  third.disk.faults.freeBytes = first.disk.faults.freeBytes;
  until(c.world, 'room', () => !third.node.status().diskFull);
  assert.deepEqual(c.obstacles(), ['n3 has yet to catch up on writes that it missed']);
  c.untilSafe(5000);
  assert.equal(c.heldAt(2, [KEY]), 1);
  assert.equal(valueOf('coterie_owner_behind_seconds', 'n3'), undefined);
});

stories('a node that was frozen, and noticed no loss, catches up before it is safe', () => {
  const c = started();
  const keys = keysOf(100);
  c.world.hosts[2].clock.pause(30_000);
  c.putAll(0, keys.slice(0, 1));
  c.world.clock.advance(20_000);
  c.putAll(0, keys);
  c.untilSafe();
  assert.equal(c.heldAt(2, keys), keys.length);
});

stories(
  'many writes that were lost unnoticed go by stream once a routine exchange meets them',
  () => {
    const config = { exchangeIntervalMs: 30_000, lingerMs: 600_000, looksMax: 5 };
    const { world, putOf, streamedTo } = started({ config, partitions: 1 });
    world.network.faults.loss = 0.1;
    for (const key of keysOf(400)) {
      world.ask(world.hosts[0], putOf(0, 'value', { key }), () => undefined);
      world.clock.advance(10);
    }
    world.network.faults.loss = 0;
    world.clock.advance(3000);
    assert.ok(!rootsAreEqual(world));
    until(world, 'equal roots', () => rootsAreEqual(world));
    assert.ok(streamedTo(1) + streamedTo(2) > 20);
  },
);

const SITES = { nodes: 6, sites: ['eu', 'eu', 'eu', 'us', 'us', 'us'], siteDelayMs: 80 };

stories('a site that was cut off is safe only once all its owners hold everything', () => {
  const streams = { ...DEFAULT_CONFIG.streams, pageBytes: 2000, windowPages: 1 };
  const c = started({ ...SITES, partitions: 1, config: { streams } });
  const last = c.world.hostOf(c.world.hosts[3].node.ringView.ownersOf(KEY).at(-1));
  const [ours, theirs] = [keysOf(100, 'eu'), keysOf(100, 'us')];
  whileCutOff(c, c.world.hosts.slice(3), () => {
    c.putAll(0, ours);
    c.putAll(3, theirs);
    last.disk.faults.commitMs = [400, 400];
  });
  c.untilSafe();
  for (const at of c.world.hosts.keys()) assert.equal(c.heldAt(at, [...ours, ...theirs]), 200);
});

stories('a restart becomes safe while the other site keeps writing a large group', () => {
  const c = started({ ...SITES, config: { replica: DEFAULT_CONFIG.replica } });
  c.putAll(0, rowsOf(600));
  c.keepWriting(20, (count) => rowKey(keyOfText('g'), keyOfText(`z${count}`)));
  whileAway(c, 4, () => undefined);
  c.untilSafe(15_000);
});

stories('a catch-up goes on after the actor of streams has crashed', () => {
  const c = started();
  const keys = keysOf(300);
  const { advance } = Streams.prototype;
  const restore = () => (Streams.prototype.advance = advance);
  c.putAll(0, keysOf(50, 'old'));
  whileAway(c, 2, () => c.putAll(0, keys));
  Streams.prototype.advance = () => {
    restore();
    throw new Error('planted');
  };
  try {
    c.untilSafe(20_000);
    assert.deepEqual([Streams.prototype.advance === advance, c.heldAt(2, keys)], [true, 300]);
  } finally {
    restore();
  }
});

stories.run();
