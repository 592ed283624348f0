/** Ranges over replicas that differ, and the background work on a large group (RULES G). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { rowKey } from '../../src/core/base/row-keys.ts';
import { leafOf } from '../../src/core/merkle/merkle.ts';
import { encodeRecord } from '../../src/core/record/record-bytes.ts';
import { contextOf, write } from '../../src/core/record/record.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { checkTrees, rootsAreEqual } from '../../src/sim/checkers/checks.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { recordOf } from '../node/storage/store/store-bench.ts';
import { suite } from '../suite.ts';
import { NO_LOG, REAPING, clusterOf, codeOf } from './cluster.ts';

const stories = suite('groups in a cluster');

const GROUP = keyOfText('g');
const NEVER_MS = 86_400_000;
const LARGE = 4500;
/** Far fewer than the group has. */
const ROWS_A_STEP_MAX = 2600;

/** So long that the middle of a row's name, which `flip-key` damages, is in its sort key. */
const sortAt = (at) => String(at).padStart(30, '0');
const upTo = (count) => Array.from({ length: count }, (_, at) => at);

const LIVE = recordOf(1);
const { record: DELETED } = write(LIVE, contextOf(LIVE), {
  actor: LIVE.vector[0].actor,
  putId: 'd'.repeat(16),
  value: 'tombstone',
  writtenAt: 2,
  nowMs: 2,
  mode: 'causal',
});

const started = ({ config = {}, ...options } = {}) => {
  const streams = { ...DEFAULT_CONFIG.streams, pageBytes: 65_536 };
  const c = clusterOf({
    seed: 1,
    nodes: 3,
    partitions: 2,
    writeLog: NO_LOG,
    config: { streams, ...config },
    ...options,
  });
  const { world } = c;
  /** Rows read from disk in the present task. */
  let read = 0;
  for (const host of world.hosts) {
    const open = host.disk.open.bind(host.disk);
    host.disk.open = (...given) => {
      const storage = open(...given);
      const range = (table, bounds) => {
        const entries = storage.range(table, bounds);
        if (table === 'records') read += entries.length;
        return entries;
      };
      return { ...storage, range };
    };
    world.crash(host);
    world.start(host);
  }
  /** Lets time pass until `met`, and fails if one task reads too much. */
  const until = (what, met) => {
    const endMs = world.clock.nowMs + 120_000;
    for (let lookMs = 0; ;) {
      if (world.clock.nowMs >= lookMs && met()) return;
      if (world.clock.nowMs >= lookMs) lookMs = world.clock.nowMs + 250;
      assert.ok(world.clock.nowMs < endMs, `waited in vain: ${what}`);
      read = 0;
      world.clock.step();
      assert.ok(read <= ROWS_A_STEP_MAX, `${read} rows in one step, until ${what}`);
    }
  };
  world.clock.advance(5000);
  /** Gives one node these rows, as a hint would. */
  const give = (at, numbers, record = LIVE) => {
    const bytes = encodeRecord(record, 'with-values');
    const entries = numbers.map((n) => ({ key: rowKey(GROUP, sortAt(n)), record: bytes }));
    const message = { type: 'deliver', batch: 1, round: 0, entries };
    world.hosts[(at + 1) % 3].node.sendTo(world.hosts[at].id, message);
  };
  const page = (at, limit, range = {}, r = 2) => {
    const whole = { from: '', reverse: false, ...range };
    const request = { type: 'range', group: GROUP, range: whole, limit, r, timeoutMs: 3000 };
    return c.ask(at, { ...request, strict: false, degraded: false }, 300);
  };
  const holds = (at, n) => world.hosts[at].node.recordOf(rowKey(GROUP, sortAt(n)));
  return { ...c, until, give, page, holds };
};

const numbersIn = ({ rows }) => rows.map(({ sort }) => Number(sort));

const isWhole = ({ hosts }) => hosts.every(({ node }) => node.incomplete().length === 0);

stories(
  'deletes that one replica has neither shorten a page nor hide rows, and are passed on',
  () => {
    const { world, give, page, holds } = started({ config: { exchangeIntervalMs: NEVER_MS } });
    give(0, upTo(12), DELETED);
    give(1, [...upTo(14), 20]);
    give(2, [13, 15, 16]);
    world.clock.advance(200);
    const first = page(0, 4, {}, 3);
    assert.deepEqual(numbersIn(first), [12, 13, 15, 16]);
    const second = page(1, 4, { from: first.next }, 3);
    assert.deepEqual([numbersIn(second), second.next], [[20], undefined]);
    assert.deepEqual(numbersIn(page(2, 9, { reverse: true }, 1)), [20, 16, 15, 13, 12]);
    assert.equal(holds(1, 3).siblings[0].value, 'tombstone');
  },
);

stories('a long run of deletes ends a page early, and is purged in steps', () => {
  const { world, give, page, until, holds } = started({ config: REAPING });
  const dead = 2700;
  for (const at of upTo(3)) {
    give(at, upTo(dead), DELETED);
    give(at, [dead]);
  }
  world.clock.advance(300);
  const pages = [page(0, 1)];
  while (pages.at(-1).next !== undefined) pages.push(page(0, 1, { from: pages.at(-1).next }));
  assert.deepEqual(pages.map(numbersIn), [[], [dead]]);
  until('the deletes are purged', () => upTo(3).every((at) => holds(at, dead - 1) === undefined));
  assert.deepEqual(numbersIn(page(0, 1)), [dead]);
});

stories('anti-entropy repairs single rows of a large group without listing the others', () => {
  const { world, give, until, holds } = started();
  let listed = 0;
  world.observe((event) => {
    if (event.type !== 'frame') return;
    for (const { type, entries } of decodePeerFrame(event.frame)) {
      if (type === 'span' || type === 'records') listed = Math.max(listed, entries.length);
    }
  });
  for (const at of upTo(3)) give(at, upTo(LARGE).toSpliced(at === 2 ? 4000 : LARGE, 1));
  give(1, [7], DELETED);
  until('all are equal', () => holds(2, 4000) && upTo(3).every((at) => isDeleted(holds(at, 7))));
  assert.ok(rootsAreEqual(world));
  assert.ok(listed > 0 && listed < 600, `${listed} keys in one answer`);
});

stories('a large leaf of plain keys is compared in spans', () => {
  const { world, until } = started({});
  const { ringView } = world.hosts[0].node;
  const isInFirstLeaf = (key) => {
    const { partition, position } = ringView.placeOf(key);
    return partition === 0 && leafOf(position, 2) === 0;
  };
  const keys = upTo(60_000)
    .map((at) => keyOfText(`k${at}`))
    .filter(isInFirstLeaf);
  const record = encodeRecord(recordOf(1, new Uint8Array(1_000_000)), 'with-values');
  const types = new Set();
  world.observe((event) => {
    if (event.type === 'frame')
      for (const { type } of decodePeerFrame(event.frame)) types.add(type);
  });
  world.hosts.forEach(({ id }, at) => {
    const entries = keys.slice(at === 2 ? 1 : 0, 20).map((key) => ({ key, record }));
    world.hosts[(at + 1) % 3].node.sendTo(id, { type: 'deliver', batch: 1, round: 0, entries });
  });
  until('the repair', () => world.hosts[2].node.recordOf(keys[0]) !== undefined);
  assert.ok(types.has('span'));
});

stories('a replica that lacks a large group gets it by anti-entropy', () => {
  const { world, give, until } = started();
  give(0, upTo(LARGE));
  give(1, [LARGE + 1]);
  const repairedBy = ({ node }) =>
    node.status().repair.reduce((sum, each) => sum + each.pulled + each.pushed, 0);
  until(
    'all have moved',
    () => world.hosts.reduce((sum, host) => sum + repairedBy(host), 0) >= 2 * LARGE + 2,
  );
  world.clock.advance(15_000);
  assert.ok(rootsAreEqual(world));
});

const isDeleted = (record) => record?.siblings[0].value === 'tombstone';

const rowNamed = (n) => (name) => Buffer.from(name).toString('latin1').endsWith(sortAt(n));

for (const how of ['lose', 'flip-key']) {
  stories(`the scrub mends a large group in steps: ${how}`, () => {
    const config = { scrubIntervalMs: 8000, scrubPaceMs: 10, exchangeIntervalMs: NEVER_MS };
    const { world, give, until, page } = started({ config });
    for (const at of upTo(3)) give(at, upTo(LARGE));
    world.clock.advance(300);
    const host = world.hosts[2];
    const scrub = () => host.node.status().scrub;
    host.disk.damage('records', rowNamed(3000), how);
    until('the leaf is recounted', () => scrub().miscounted > 0);
    const { rounds } = scrub();
    until('the row is back', () => isWhole(world) && scrub().rounds > rounds);
    assert.deepEqual(numbersIn(page(2, 3, { from: sortAt(2999) }, 1)), [2999, 3000, 3001]);
    assert.ok(rootsAreEqual(world));
    checkTrees(world);
  });
}

stories(
  'a damaged row is never served by a range, and comes back before its leaf is recounted',
  () => {
    const { world, give, page } = started({ config: { exchangeIntervalMs: NEVER_MS } });
    for (const at of upTo(3)) give(at, upTo(LARGE));
    world.clock.advance(300);
    world.hosts[2].disk.damage('records', rowNamed(1));
    assert.deepEqual(numbersIn(page(2, 3, {}, 1)), [0, 1, 2]);
    world.clock.advance(2000);
    assert.ok(isWhole(world));
    assert.equal(world.hosts[2].node.status().scrub.miscounted, 0);
    assert.deepEqual(numbersIn(page(2, 3, {}, 3)), [0, 1, 2]);
    assert.ok(
      world.hosts[2].disk.platter
        .range('records', { limit: 3 })
        .some(({ key }) => rowNamed(1)(key)),
    );
  },
);

stories('a large group moves in steps, and a range goes on afterwards', () => {
  const { world, give, page, until, holds, ask } = started({ nodes: 4, founders: 3 });
  for (const at of upTo(3)) give(at, upTo(LARGE));
  world.clock.advance(300);
  const { next } = page(0, 2);
  const [leaver, , , joiner] = world.hosts;
  const join = { type: 'join', node: joiner.id, zone: 'default', weight: 1 };
  assert.equal(leaver.node.changeMembership(join), undefined);
  world.clock.advance(100);
  assert.equal(leaver.node.changeMembership({ type: 'leave', node: leaver.id }), undefined);
  const hasLeft = () => leaver.disk.platter.range('records', { limit: 1 }).length === 0;
  until('it has moved', () => holds(3, LARGE - 1) !== undefined && hasLeft());
  assert.deepEqual(numbersIn(page(3, 2, { from: next }, 3)), [2, 3]);
  const scan = { type: 'scan', partition: world.partitionOf('g'), limit: 9, timeoutMs: 999 };
  const { next: behind } = ask(3, scan, 100);
  const last = ask(3, { ...scan, after: behind }, 100);
  assert.deepEqual([codeOf(last), last.keys, last.next], ['keys', [], undefined]);
});

stories.run();
