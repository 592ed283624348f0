/** Expired typed keys give their bytes back, and renewed ones stay (RULES A18). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { valueBytesIn } from '../../src/core/record/record-bytes.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { copiesOf, staleCopyCheckOf } from '../../src/sim/checkers/stale-copies.ts';
import { suite } from '../suite.ts';
import { REAPING, codeOf, until } from './cluster.ts';
import { KEY, requestOf, typed } from './typed-cluster.ts';

const stories = suite('expired typed keys');

const LARGE = 'v'.repeat(10_000);
/** Sweeps are frequent, and nothing is reaped. */
const SWEEPING = { reap: REAPING.reap };
const TWO_SITES = { nodes: 4, sites: ['eu', 'eu', 'us', 'us'], siteDelayMs: 40 };

const setUp = (options = {}) => {
  const made = typed({ config: SWEEPING, ...options });
  const { hosts, network, clock } = made.world;
  const all = [...hosts.keys()];
  const ids = hosts[0].node.ringView.ownersOf(KEY);
  const owners = ids.map((id) => hosts.findIndex((host) => host.id === id));
  const cutOff = (some) => {
    for (const a of some) {
      for (const b of all.filter((at) => !some.includes(at))) {
        network.cut(hosts[a].name, hosts[b].name);
        network.cut(hosts[b].name, hosts[a].name);
      }
    }
    clock.advance(5000);
  };
  const isFreed = () =>
    hosts.every(({ node }) => !node?.recordOf(KEY) || valueBytesIn(node.recordOf(KEY)) < 200);
  return { ...made, owners, others: all.filter((at) => !owners.includes(at)), cutOff, isFreed };
};

for (const write of [`set ${LARGE}`, `sadd ${LARGE}`, `hset f ${LARGE}`]) {
  stories(`the bytes of ${write.split(' ')[0]} go while the first owner is down`, () => {
    const { world, run, owners, isFreed } = setUp({ nodes: 4 });
    run(0, `${write}; pexpire 3000`);
    world.crash(world.hosts[owners[0]]);
    assert.ok(!isFreed());
    until(world, 'the bytes are gone', isFreed, 10_000);
    assert.equal(run(owners[1], 'incr; pttl'), -1);
  });
}

stories('one owner removes the key for all sites', () => {
  const { world, run, isFreed } = setUp(TWO_SITES);
  run(3, `set ${LARGE} px 2000`);
  until(world, 'the bytes are gone', isFreed, 10_000);
  const removed = world.hosts.map(({ node }) => node.status().reaping.expired);
  assert.deepEqual(removed.toSorted(), [0, 0, 0, 1]);
});

stories('a small key is left to reaping, since its delete would be as large', () => {
  const { world, run } = setUp();
  run(0, 'incr; pexpire 1000');
  const before = world.hosts[0].node.recordOf(KEY);
  world.clock.advance(6000);
  assert.deepEqual(world.hosts[0].node.recordOf(KEY), before);
});

for (const [who, options, sides] of [
  ['its first owner', {}, ([a, b]) => [[a], b]],
  ['two of its owners, while a fallback stood in', { nodes: 5 }, ([a, b, c]) => [[a, b], c]],
  ['the first site', TWO_SITES, () => [[0, 1], 2]],
  ['the second site', TWO_SITES, () => [[2, 3], 0]],
]) {
  stories(`a key survives a renewal that was missed by ${who}`, () => {
    const { world, run, owners, cutOff } = setUp(options);
    const [away, renewer] = sides(owners);
    run(0, `sadd ${LARGE}; pexpire 8000`);
    cutOff(away);
    assert.equal(run(renewer, 'pexpire 600000'), 1);
    world.clock.advance(15_000);
    world.network.heal();
    world.clock.advance(20_000);
    for (const at of [...away, renewer]) assert.equal(run(at, 'scard', { scope: 'all' }), 1);
  });
}

stories('a key survives a renewal that only the hint of a fallback still tells of', () => {
  const config = { ...SWEEPING, hintScanIntervalMs: 3_600_000 };
  const { world, run, owners, cutOff } = setUp({ nodes: 4, config });
  const [a, b, c] = owners;
  run(0, `sadd ${LARGE}; pexpire 8000`);
  cutOff([a, b]);
  assert.equal(run(c, 'pexpire 600000', { dw: 2 }), 1);
  world.crash(world.hosts[c]);
  // Below the floor the owners take no hint, but they would take a delete.
  for (const at of [a, b]) world.hosts[at].disk.fillUp(DEFAULT_CONFIG.replica.freeBytesMin / 2);
  run(a, 'set v', { key: keyOfText('other'), dw: 2 });
  world.network.heal();
  world.clock.advance(20_000);
  assert.equal(run(a, 'scard', { r: 2 }), 0);
  world.start(world.hosts[c]);
  world.clock.advance(10_000);
  assert.equal(run(a, 'scard', { r: 3 }), 1);
});

stories('a write to an expired replica hears every owner, since one may hold a renewal', () => {
  const config = { hintScanIntervalMs: 3_600_000, exchangeIntervalMs: 600_000 };
  // A read of two owners misses the holder in at least two of these runs.
  for (const place of [2, 3, 4]) {
    const { world, run, owners } = setUp({ nodes: 6, n: 5, config });
    const [first, next, holder] = [0, 1, place].map((at) => world.hosts[owners[at]]);
    const lastChange = () => ({ expiresAt: first.node.recordOf(KEY).siblings[0].expiresAt });
    run(owners[0], 'sadd old; pexpire 6000');
    const expiry = lastChange();
    for (const { name } of world.hosts)
      if (name !== holder.name) world.network.cut(first.name, name);
    assert.equal(run(owners[0], 'pexpire 600000', { w: 2, dw: 1 }, 900), 1);
    const key = { name: KEY, add: { id: 0 }, expiry, renewal: lastChange() };
    world.crash(first);
    world.clock.advance(7000);
    assert.deepEqual(copiesOf(world, key, 'renewal'), [holder.id]);
    const check = staleCopyCheckOf(world, key);
    const members = run(owners[1], 'sadd new; smembers');
    check({ durable: [next.id], saw: { added: members.includes('old') ? [0] : [] } });
    assert.deepEqual(members, ['new', 'old']);
  }
});

stories('the removal does not hide a key that was begun anew out of reach', () => {
  const { world, run, others, cutOff, isFreed } = setUp({ nodes: 4 });
  run(0, `sadd ${LARGE}; pexpire 5500`);
  cutOff(others);
  world.clock.advance(100);
  assert.equal(run(others[0], 'sadd new', { w: 1 }), 1);
  until(world, 'the bytes are gone', isFreed, 10_000);
  world.network.heal();
  world.clock.advance(15_000);
  assert.deepEqual(run(0, 'smembers'), ['new']);
});

for (const [write, remove, result] of [
  ['hset user 1', 'del', 0],
  ['set user', 'del', 0],
  ['set user', 'getdel', null],
  ['incr', 'pexpire 0', 0],
]) {
  stories(`${remove} after ${write} beats a renewal that its expired copy has missed`, () => {
    const { world, run, cutOff } = setUp(TWO_SITES);
    run(0, `${write}; pexpire 8000`);
    cutOff([0, 1]);
    assert.equal(run(0, 'pexpire 600000', {}, 3000), 1);
    assert.equal(run(2, remove), result);
    world.network.heal();
    world.clock.advance(15_000);
    for (const at of [0, 2]) assert.equal(run(at, 'exists', { scope: 'all' }), 0);
  });
}

stories('a DEL of expired siblings beats a renewal, although their merge has no content', () => {
  const { world, run, cutOff } = setUp({ ...TWO_SITES, config: {} });
  cutOff([0, 1]);
  for (const at of [0, 2]) run(at, `sadd ${at}; pexpire 25000`);
  world.network.heal();
  world.clock.advance(15_000);
  cutOff([0, 1]);
  assert.equal(run(0, 'pexpire 600000', {}, 6000), 1);
  assert.equal(world.hosts[2].node.recordOf(KEY).siblings.length, 2);
  assert.equal(run(2, 'del'), 0);
  world.network.heal();
  world.clock.advance(15_000);
  assert.equal(run(0, 'exists', { scope: 'all' }), 0);
});

for (const how of ['DEL', 'plain delete']) {
  stories(`a ${how} of an expired copy does not hide a key that was begun elsewhere`, () => {
    const { world, run, put, cutOff } = setUp(TWO_SITES);
    cutOff([0, 1]);
    run(2, 'sadd old; pexpire 100');
    run(0, 'sadd new');
    if (how === 'DEL') assert.equal(run(2, 'del'), 0);
    else assert.equal(codeOf(put(2, '', { value: 'tombstone' }, 500)), 'applied');
    world.network.heal();
    world.clock.advance(15_000);
    assert.deepEqual(run(2, 'smembers', { scope: 'all' }), ['new']);
  });
}

stories('a DEL of an absent, deleted or swept key writes nothing', () => {
  const { world, run, isFreed } = setUp();
  for (const line of ['exists', 'set v px 100; del', `set ${LARGE} px 100`]) {
    run(0, line);
    until(world, 'the bytes are gone', isFreed, 10_000);
    const before = world.hosts[0].node.recordOf(KEY);
    assert.equal(run(0, 'del'), 0);
    assert.deepEqual(world.hosts[0].node.recordOf(KEY), before);
  }
});

stories('a key is reaped although one of its siblings never heard of the expiry', () => {
  const { world, run, cutOff } = setUp({ config: REAPING });
  cutOff([0]);
  run(0, 'incr', { w: 1 });
  run(1, 'incr; pexpire 2000');
  world.network.heal();
  until(world, 'it is reaped', () => world.hosts.every(({ node }) => !node.recordOf(KEY)));
});

for (const [how, isTyped, down, short] of [
  ['SETs', true, [], [0, 1, 2]],
  ['SETs with a node down', true, [2], [0, 1]],
  ['SETs with one small disk', true, [2], [1]],
  ['puts', false, [], [0, 1, 2]],
]) {
  stories(`short-lived ${how} are all stored in the room for seven seconds of them`, () => {
    const { world, ask, put } = setUp({ config: {} });
    for (const at of down) world.crash(world.hosts[at]);
    world.clock.advance(3000);
    const room = DEFAULT_CONFIG.replica.freeBytesMin + 72 * LARGE.length;
    for (const at of short) world.hosts[at].disk.fillUp(room);
    for (let each = 0; each < 200; each++) {
      const [key, expiresAt] = [keyOfText(`k${each}`), world.hosts[0].clock.wallMs() + 1000];
      const reply = isTyped
        ? ask(0, requestOf(`set ${LARGE} px 1000`, { key }), 100)
        : put(0, LARGE, { key, expiresAt }, 100);
      assert.equal(codeOf(reply), isTyped ? 'operated' : 'applied', `write ${each}`);
    }
  });
}

stories('disks that are full of expired keys take writes again within seconds', () => {
  const { world, run } = setUp({ config: {} });
  for (const { disk } of world.hosts) disk.fillUp(DEFAULT_CONFIG.replica.freeBytesMin + 100_000);
  const set = (each) => run(0, `set ${LARGE} px 3000`, { key: keyOfText(`k${each}`) }, 100);
  for (let each = 0; set(each) === 'OK'; each++) assert.ok(each < 20);
  world.clock.advance(6000);
  assert.equal(set('more'), 'OK');
});

stories('while reaping waits for a member, the status says how fast dead keys grow', () => {
  const { world, run } = setUp();
  const [{ node }, , absent] = world.hosts;
  world.crash(absent);
  world.clock.advance(3000);
  for (let each = 0; each < 60; each++) {
    run(0, each % 2 ? 'set v px 100' : 'set v; del', { key: keyOfText(`k${each}`) });
  }
  world.clock.advance(1500);
  const { reaping, notes } = node.status();
  assert.equal(reaping.deadKeys.count, 60);
  assert.ok(Math.abs(reaping.deadKeys.perHour / 7200 - 1) < 0.2, `${reaping.deadKeys.perHour}`);
  assert.match(notes.join(), new RegExp(`${absent.id}.* 60 .* an hour.*remove.*removedReturnMs`));
  world.start(absent);
  until(world, 'reaping goes on', () => node.status().reaping.deadKeys === undefined);
});

stories('one reap round purges more keys than the queue of candidates holds', () => {
  const reap = { ...REAPING.reap, candidatesMax: 2, scanIntervalMs: 30_000, intervalMs: 10_000 };
  const { world, run } = setUp({ nodes: 1, config: { ...REAPING, reap } });
  for (let each = 0; each < 100; each++) run(0, 'set v px 10', { key: keyOfText(`k${each}`) }, 50);
  const report = () => world.hosts[0].node.status().reaping;
  until(world, 'all are reaped', () => report().reaped === 100, 60_000, 500);
  assert.equal(report().round, 1);
});

stories.run();
