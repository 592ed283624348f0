/** Keys with many writers, and housekeeping between frequent restarts (RULES T3, T4, A9). */
import * as assert from 'node:assert/strict';
import { deployed } from '../../bench/age/deploys.ts';
import {
  SUM,
  bundleOf,
  fieldNames,
  oldCounter,
  oldHash,
  oldSiblings,
} from '../../bench/age/old-states.ts';
import { bytesOfKey, keyOfText } from '../../src/core/base/ids.ts';
import { withKnobs } from '../../src/core/base/knobs.ts';
import { EncodedCounter } from '../../src/core/datatypes/encoded-counter.ts';
import { LEAVES } from '../../src/core/merkle/merkle.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { MergedStates } from '../../src/node/storage/collections/merged-states.ts';
import { Audit } from '../../src/node/storage/indexes/audit.ts';
import { ExpirySweep } from '../../src/node/storage/store/expiry-sweep.ts';
import { RecordStore } from '../../src/node/storage/store/record-store.ts';
import { EPOCH_MS } from '../../src/sim/runtime/clock.ts';
import { suite } from '../suite.ts';
import { NO_LOG, REAPING, clusterOf, codeOf, until } from './cluster.ts';
import { SHORT_TURNS, metered } from './metered.ts';
import { KEY, send, typed } from './typed-cluster.ts';

const age = suite('clusters that restart often');

const holding = (state, options) => {
  const c = typed(options);
  const rows = [[bytesOfKey(KEY), bundleOf(state, c.world.hosts[0].clock.wallMs())]];
  for (const at of [0, 1, 2]) {
    const request = { type: 'admin', command: 'restore.write', args: { rows }, timeoutMs: 3000 };
    assert.notEqual(c.ask(at, request, 500).type, 'failed');
  }
  return c;
};

const NAMES = fieldNames(200);
const WRITERS = 600;

age('commands on an old hash count its runs, and go in slices', () => {
  const { world, run, ask, first } = holding(oldHash(WRITERS, NAMES.length), SHORT_TURNS);
  const inSlices = (task) => {
    const check = metered(world.hosts[first]);
    const result = task();
    check(2 * WRITERS * NAMES.length);
    return result;
  };
  const sliced = (line) => inSlices(() => run(first, line));
  const totals = NAMES.map(() => String(SUM * WRITERS));
  assert.deepEqual(sliced('hvals'), totals);
  assert.deepEqual(sliced(`hmget ${NAMES.join(' ')}`), totals);
  assert.deepEqual(sliced('hkeys'), NAMES.toSorted());
  assert.deepEqual(sliced('hrandfield 200'), NAMES.toSorted());
  assert.equal(sliced('hscan 0').flat().length, 1 + 2 * NAMES.length);
  withKnobs({ 'viewer.heldBytes': 1000, 'delete.removedRuns': 400 }, () => {
    const get = { type: 'get', key: KEY, typed: true, strict: false, timeoutMs: 3000 };
    assert.equal(inSlices(() => ask(first, get, 500)).type, 'value');
    assert.equal(sliced(`hset ${NAMES.join(' 0 ')} 0`), 0);
    assert.equal(sliced('del'), 1);
  });
});

age('a DEL of an old hash beside HINCRBY leaves only the increments that it did not see', () => {
  const { world, run, first, second } = holding(oldHash(WRITERS, NAMES.length));
  const all = (by) => NAMES.map((name) => `hincrby ${name} ${by}`).join('; ');
  run(first, all(1000), { w: 3 });
  const apart = world.hosts[first];
  const others = world.hosts.filter((host) => host !== apart);
  for (const other of others) world.network.cut(apart.name, other.name);
  for (const other of others) world.network.cut(other.name, apart.name);
  world.clock.advance(10_000);
  assert.equal(run(second, 'del'), 1);
  assert.ok(world.hosts[second].node.recordOf(KEY).siblings[0].value.length < 200_000);
  assert.equal(run(first, all(1), { r: 1, w: 1, dw: 1 }), SUM * WRITERS + 1001);
  world.network.heal();
  world.clock.advance(20_000);
  assert.deepEqual(
    run(second, 'hvals', { r: 3 }),
    NAMES.map(() => '1'),
  );
});

/** Returns how often `task` calls a method, in all and at most within one turn of `host`. */
const callsOf = (owner, name, host, task) => {
  const [method, byTurn] = [owner[name], new Map()];
  let all = 0;
  owner[name] = function (...args) {
    const { turns } = host.node.turns.counts;
    byTurn.set(turns, (byTurn.get(turns) ?? 0) + 1);
    all += 1;
    return method.apply(this, args);
  };
  try {
    task();
  } finally {
    owner[name] = method;
  }
  return { all, most: Math.max(...byTurn.values()) };
};

const LOW_LIMITS = { 'delete.loadedAtOnceBytes': 1000, 'script.unloadedSteps': 20_000 };
const loadingAhead = (story) => () => withKnobs(LOW_LIMITS, story);
/** What it costs at least to load the old hash. */
const LOAD_STEPS = 3 * WRITERS * NAMES.length;

age(
  'a plain delete merges the siblings of an old hash once, in slices',
  loadingAhead(() => {
    const { world, run, put, first } = holding(oldSiblings(WRITERS, NAMES.length), SHORT_TURNS);
    const { all, most } = callsOf(EncodedCounter.prototype, 'merged', world.hosts[first], () =>
      assert.equal(codeOf(put(first, '', { key: KEY, value: 'tombstone' }, 500)), 'applied'),
    );
    assert.equal(all, NAMES.length);
    assert.ok(most < all / 10, `${most} at once`);
    assert.equal(run(first, 'hlen'), 0);
  }),
);

age(
  'a node that begins to stop refuses the delete for which it is loading',
  loadingAhead(() => {
    const { world, run, put, first, second } = holding(oldHash(WRITERS, NAMES.length), SHORT_TURNS);
    const { node } = world.hosts[first];
    node.turns.later = (task) => {
      delete node.turns.later;
      node.turns.later(task);
      node.stop(() => undefined);
    };
    assert.equal(codeOf(put(first, '', { key: KEY, value: 'tombstone' }, 500)), 'GOING_AWAY');
    assert.equal(run(second, 'hlen'), NAMES.length);
  }),
);

for (const [looks, outcome] of [
  ['often', 'applied'],
  ['late', 'TIMEOUT'],
]) {
  age(
    `a delete that another node has applied meanwhile spares later writes, if it looks ${looks}`,
    loadingAhead(() => {
      const { world, run, putOf, first, second } = holding(
        oldHash(WRITERS, NAMES.length),
        SHORT_TURNS,
      );
      const { turns } = world.hosts[first].node;
      const held = [];
      turns.run = (...args) => {
        delete turns.run;
        const later = (task) => held.push(task);
        turns.later = later;
        turns.run(...args);
        const [loading] = held;
        const { later: usual } = Object.getPrototypeOf(turns);
        turns.later = (task) => (task === loading ? later(task) : usual.call(turns, task));
      };
      const request = putOf(first, '', { key: KEY, value: 'tombstone', timeoutMs: 60_000 });
      const slow = send(world, first, request);
      world.clock.advance(10);
      const [from, to] = [world.hosts[second].name, world.hosts[first].name];
      world.network.cut(from, to);
      const other = send(world, second, { ...request, attempt: 2, timeoutMs: 3000 });
      world.clock.advance(2500);
      world.network.heal();
      world.clock.advance(8000);
      assert.deepEqual([codeOf(other.reply), slow.reply], ['applied', undefined]);
      if (looks === 'often') held.pop()();
      for (let count = 1; count <= 40; count++)
        assert.equal(run(second, 'hincrby new 1', { w: 3 }), count);
      delete turns.later;
      held.pop()?.();
      world.clock.advance(1000);
      assert.deepEqual([run(second, 'hget new'), codeOf(slow.reply)], ['40', outcome]);
    }),
  );
}

age(
  'an expired old hash is loaded in slices, and then removed',
  loadingAhead(() => {
    const { world, run, first } = holding(oldHash(WRITERS, NAMES.length), SHORT_TURNS);
    const host = world.hosts[first];
    run(first, 'pexpire 2000');
    const check = metered(host);
    until(
      world,
      'the removal',
      () => host.node.recordOf(KEY).siblings[0].expiresAt === 0,
      120_000,
      500,
    );
    check(LOAD_STEPS);
  }),
);

age('two large merges do not evict each other, and a third adds no memory', () => {
  const { world, first } = holding(oldSiblings(WRITERS, 10));
  const { node, clock } = world.hosts[first];
  const merges = new MergedStates(1);
  const stateOf = (key, laterMs) =>
    merges.stateOf(key, node.recordOf(KEY), clock.wallMs() + laterMs, node.segmentsOf(KEY));
  const earliest = stateOf('a', 0);
  const { bytes } = merges;
  for (const key of ['b', 'c', 'b']) stateOf(key, 1);
  assert.ok(stateOf('a', 2) === earliest);
  assert.equal(merges.bytes, 2 * bytes);
  stateOf('c', 61_000);
  assert.equal(merges.bytes, bytes);
});

age('the scrub checks an old hash in steps, beside writes and up to its last segment', () =>
  withKnobs({ 'audit.segmentBytes': 100_000 }, () => {
    const config = { scrubIntervalMs: 2000, scrubPaceMs: 100 };
    const { world, run, first } = holding(oldHash(WRITERS, NAMES.length), {
      config,
      writeLog: NO_LOG,
    });
    const { node, disk } = world.hosts[first];
    const { look } = Audit.prototype;
    let unfinished = 0;
    Audit.prototype.look = function (...args) {
      const found = look.apply(this, args);
      unfinished += Number(found.isWithinLeaf);
      return found;
    };
    try {
      const rounds = node.status().scrub.rounds + 2;
      const isThrough = () =>
        run(first, 'hincrby f0 1') > 0 && node.status().scrub.rounds >= rounds;
      until(world, 'two rounds', isThrough, 60_000, 500);
    } finally {
      Audit.prototype.look = look;
    }
    assert.ok(unfinished >= 10, `${unfinished} steps`);
    assert.equal(node.status().scrub.miscounted + node.status().damaged, 0);
    const last = disk.platter.range('segments', { limit: Infinity }).at(-1).key;
    disk.damage('segments', (name) => name.join() === last.join(), 'flip');
    until(world, 'it is found', () => node.status().damaged > 0, 20_000, 200);
  }),
);

const notesOf = ({ node }) => node.status().notes.join('\n');

age('the status notes a key with over 1,000 writers once it is written, also after a DEL', () => {
  for (const writers of [999, 1000]) {
    const { world, run, first } = holding(oldCounter(writers));
    run(first, 'get');
    assert.doesNotMatch(notesOf(world.hosts[first]), /writers/);
    run(first, 'del; incr');
    assert.equal(
      /the key k has 100\d writers.*new key/.test(notesOf(world.hosts[first])),
      writers === 1000,
    );
  }
});

age('each deploy that kills the nodes adds two writers, and no increment is lost', () => {
  const found = [...deployed(2, 'kill')].map(({ writers, count }) => [writers, count]);
  assert.deepEqual(found, [
    [3, 7],
    [5, 13],
  ]);
});

age('clean deploys add no writer', () => {
  const writers = [...deployed(3, 'stop')].map((it) => it.writers);
  assert.deepEqual(writers, [2, 2, 2]);
});

/** The default times of reaping, with a second for each minute. */
const SCALED = {
  replica: { ...DEFAULT_CONFIG.replica, retryHorizonMs: 60_000, writtenAtAheadMs: 10_000 },
  reap: { ...DEFAULT_CONFIG.reap, scanIntervalMs: 60_000, intervalMs: 1000, fenceDelayMs: 500 },
};
const savingOften = (story) => () => withKnobs({ 'savedNumber.intervalMs': 1000 }, story);

const restart = (world, hosts) => {
  for (const host of hosts) world.crash(host);
  for (const host of hosts) world.start(host);
};

const withDeadKey = () => {
  const { world, run, first, second } = typed({ config: SCALED });
  run(0, 'set a');
  run(0, 'del', { w: 3, dw: 3 });
  const isPurged = () => world.hosts.every(({ node }) => node.recordOf(KEY) === undefined);
  return { world, isPurged, leader: world.hosts[first], other: world.hosts[second] };
};

for (const who of ['one node', 'all nodes']) {
  age(`a purge comes soon after the rest time from a restart of ${who}, and never before`, () => {
    const { world, isPurged, leader, other } = withDeadKey();
    world.clock.advance(20_000);
    restart(world, who === 'one node' ? [other] : world.hosts);
    world.clock.advance(69_000);
    assert.ok(world.hosts.every(({ node }) => node.recordOf(KEY) !== undefined));
    assert.equal(leader.node.status().reaping.blockedBy, undefined);
    until(world, 'the purge', isPurged, 8000, 500);
  });

  age(
    `the status says so while restarts of ${who} prevent purging`,
    savingOften(() => {
      const { world, isPurged, leader, other } = withDeadKey();
      for (let hour = 0; hour < 3; hour++) {
        restart(world, who === 'one node' ? [other] : world.hosts);
        world.clock.advance(60_000);
      }
      for (const host of world.hosts) {
        assert.match(
          notesOf(host),
          /restarts prevent purging, and n\d holds 1 deleted or expired key\./,
        );
        assert.equal(host.node.status().reaping.deadKeys.count, 1);
      }
      world.clock.advance(20_000);
      assert.ok(isPurged());
      assert.equal(leader.node.status().reaping.blockedBy, undefined);
      restart(world, [leader]);
      world.clock.advance(3000);
      assert.equal(leader.node.status().reaping.blockedBy, undefined);
    }),
  );
}

const VALUE = 'some value';
const KEYS = fieldNames(60).map(keyOfText);

const filled = (config, change = {}) => {
  const c = clusterOf({ seed: 1, nodes: 3, config, writeLog: NO_LOG });
  for (const key of KEYS)
    assert.equal(codeOf(c.put(0, VALUE, { key, w: 3, ...change }, 100)), 'applied');
  c.world.clock.advance(3000);
  return c;
};

age('the scrub goes on where a restart cut it short', () =>
  withKnobs({ 'savedNumber.intervalMs': 500, 'scrub.sliceRows': 2 }, () => {
    const { world } = filled({ scrubIntervalMs: 1000, scrubPaceMs: 1000 });
    const [host] = world.hosts;
    const { look } = Audit.prototype;
    const seen = new Set();
    let looks = 0;
    for (const other of world.hosts.slice(1)) world.crash(other);
    Audit.prototype.look = function (partition, leaf, ...rest) {
      const found = look.call(this, partition, leaf, ...rest);
      for (let at = leaf; at < found.next; at++, looks++) seen.add(partition * LEAVES + at);
      return found;
    };
    try {
      const all = host.node.ringView.inForce.partitions * LEAVES;
      for (let starts = 0; seen.size < all; starts++) {
        assert.ok(looks < 1.5 * all && starts < 30, `${seen.size} of ${all} in ${looks} looks`);
        restart(world, [host]);
        world.clock.advance(10_000);
        assert.equal(host.node.status().scrub.rounds, 0);
      }
    } finally {
      Audit.prototype.look = look;
    }
  }),
);

age('sweeps that restarts cut short begin at different partitions, and free every value', () =>
  withKnobs({ 'due.stepRows': 1 }, () => {
    const { world } = filled(SCALED, { expiresAt: EPOCH_MS + 20_000 });
    const [host] = world.hosts;
    const left = () =>
      host.disk.platter
        .range('records', { limit: 1000 })
        .filter(({ value }) => Buffer.from(value).includes(VALUE))
        .map(({ key }) => key.join());
    assert.equal(left().length, KEYS.length);
    world.crash(host);
    world.clock.advance(20_000);
    const firstPartitions = new Set();
    for (let starts = 0; left().length > 0; starts++) {
      const before = left();
      assert.ok(starts < 20, `${before.length} values are left`);
      // A simulated sweep takes no time, so it is held up after ten values.
      const { step } = ExpirySweep.prototype;
      ExpirySweep.prototype.step = function (terms) {
        return this.dropped < 10 ? step.call(this, terms) : 'rest';
      };
      const { dueRows } = RecordStore.prototype;
      RecordStore.prototype.dueRows = function (dues, partitions) {
        if (dues.join() === 'expiry') firstPartitions.add(partitions[0]);
        return dueRows.call(this, dues, partitions);
      };
      try {
        world.start(host);
        world.clock.advance(5000);
      } finally {
        ExpirySweep.prototype.step = step;
        RecordStore.prototype.dueRows = dueRows;
      }
      assert.ok(left().length < before.length);
      world.crash(host);
    }
    assert.ok(firstPartitions.size > world.hosts.length);
  }),
);

age(
  'an expired strong key is swept and reaped between restarts that beat the scan interval',
  () => {
    const config = { ...REAPING, reap: DEFAULT_CONFIG.reap };
    const { world, run } = typed({ config, strong: [{ prefix: KEY, home: 'default' }] });
    const rows = () =>
      world.hosts.flatMap(({ disk }) =>
        disk.platter.range('strong', { from: Uint8Array.of(1), limit: 9 }),
      );
    run(0, 'set a px 2000', {}, 3000);
    assert.equal(rows().length, 3);
    for (const host of [...world.hosts, ...world.hosts, ...world.hosts]) {
      restart(world, [host]);
      world.clock.advance(8000);
    }
    assert.equal(rows().length, 0);
  },
);

age('the leavers are computed once for each ring', () => {
  const { ringView } = clusterOf({ seed: 1, nodes: 3 }).world.hosts[0].node;
  assert.equal(ringView.leavers(), ringView.leavers());
});

age.run();
