/** A full cache gives way, and nothing else does (RULES A28). */
import * as assert from 'node:assert/strict';
import { databaseKey } from '../../src/core/base/databases.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { rowKey } from '../../src/core/base/row-keys.ts';
import { isDead } from '../../src/core/record/reap.ts';
import { DeleteBatch } from '../../src/node/repair/reap/delete-batch.ts';
import { parsePrefixDefaults } from '../../src/node/requests/coordinator/prefix-defaults.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { rootsAreEqual } from '../../src/sim/checkers/checks.ts';
import { operator } from '../../src/sim/world/moves.ts';
import { HASTY_LOG } from '../../src/sim/world/world.ts';
import { simulated } from '../client/simulated.ts';
import { suite } from '../suite.ts';
import { codeOf, until } from './cluster.ts';
import { lastOf, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('eviction');

const PAGE = 'v'.repeat(5000);
const AMPLE = 2 ** 30;
const CACHE = parsePrefixDefaults(['cache:=evict', 'cache:kept:=r:2']);
const KEY = keyOfText('cache:k');
/** A log that takes every record, and is far larger than any cache here. */
const LARGE_LOG = { ...HASTY_LOG, heldRows: 1e9, logBytes: 1e9, logRows: 1e9, rowBytesMax: 1800 };
const SMALL = 'v'.repeat(1000);
const upTo = (count) => Array.from({ length: count }, (_, at) => at);
const configOf = (evictBytes, more = {}) => ({
  replica: { ...DEFAULT_CONFIG.replica, evictBytes },
  ...more,
});

/** Sets the limit of each of `hosts` so that it has used this share of it. */
const fill = (hosts, share) => {
  for (const { config, node } of hosts)
    config.replica.evictBytes = Math.ceil(node.cache.usedBytes / share);
};

const setUp = ({ limit = AMPLE, config, ...options } = {}) => {
  const made = typed({ prefixDefaults: CACHE, config: configOf(limit, config), ...options });
  const { hosts, clock } = made.world;
  const on = (name, line, at = 0, waitMs = 50) =>
    made.run(at, line, { key: keyOfText(name) }, waitMs);
  const has = ({ node }, name) => {
    const record = node.recordOf(keyOfText(name));
    return record !== undefined && !isDead(record, hosts[0].clock.wallMs());
  };
  const reports = () => hosts.flatMap(({ node }) => node?.status().eviction ?? []);
  const total = (field) => reports().reduce((sum, report) => sum + report[field], 0);
  const owners = hosts[0].node.ringView.ownersOf(KEY).map((id) => made.world.hostOf(id));
  /** Other data fills the nodes, so that no eviction changes their level much. */
  const ballast = () => {
    for (const at of upTo(60)) on(`session:${at}`, `set ${PAGE}`);
    clock.advance(1000);
  };
  return { ...made, hosts, clock, on, has, total, owners, ballast };
};

for (const [where, options] of [
  ['three nodes', {}],
  ['a single node', { nodes: 1, n: 1 }],
  ['two sites', { nodes: 4, n: 2, sites: ['eu', 'eu', 'us', 'us'], siteDelayMs: 20 }],
]) {
  stories(`a flood of ${where} evicts the oldest cached keys, and no other`, () => {
    const { world, hosts, on, has, total } = setUp({ limit: 1_000_000, ...options });
    const others = ['session:1', 'cache:kept:1', 'cach'];
    for (const name of others) on(name, `set ${PAGE}`);
    for (const at of upTo(500)) assert.equal(on(`cache:${at}`, `set ${PAGE}`, 0, 30), 'OK');
    world.clock.advance(1000);
    until(world, 'the owners are equal', () => rootsAreEqual(world));
    for (const host of hosts) {
      const share = host.node.cache.usedBytes / 1_000_000;
      assert.ok(share > 0.7 && share < 0.91, `${host.id} uses ${share}`);
      assert.ok(others.every((name) => has(host, name)));
      assert.ok(upTo(40).every((at) => has(host, `cache:${499 - at}`)));
      assert.ok(upTo(200).every((at) => !has(host, `cache:${at}`)));
    }
    assert.equal(total('refused'), 0);
  });
}

stories('values of every kind go, but neither strong keys nor tiny values', () => {
  const collections = { ...DEFAULT_CONFIG.collections, inlineBytesMax: 1000 };
  const strong = [{ prefix: keyOfText('cache:lock:'), home: 'default' }];
  const { world, hosts, clock, on, put, run } = setUp({ config: { collections }, strong });
  const writes = [`set ${PAGE}`, `hset a ${PAGE} b 1`, `sadd ${PAGE}`, `zadd 1 ${PAGE}`];
  const keys = [...writes, `rpush ${PAGE}`, `hset a ${PAGE.slice(0, 200)}`].map((line, at) => {
    const key = databaseKey(at % 2, keyOfText(`cache:${at}`));
    assert.notEqual(run(0, line, { key }), 'WRONG_TYPE');
    return key;
  });
  for (const key of [KEY, rowKey(keyOfText('cache:group'), 'row')]) {
    assert.equal(codeOf(put(0, PAGE, { key }, 100)), 'applied');
    keys.push(key);
  }
  on('cache:lock:1', `set ${PAGE}`, 0, 1000);
  on('cache:tiny', 'set v');
  const left = () =>
    keys.filter((key) => hosts.some((it) => !isDead(it.node.recordOf(key), it.clock.wallMs())));
  assert.equal(left().length, keys.length);
  fill(hosts, 100);
  until(world, 'all are evicted', () => left().length === 0);
  clock.advance(2000);
  assert.equal(on('cache:lock:1', 'get'), PAGE);
  assert.equal(on('cache:lock:2', 'set v', 0, 1000), 'OK');
  assert.equal(on('cache:tiny', 'get'), 'v');
  for (const { disk } of hosts) assert.deepEqual(disk.platter.range('segments', { limit: 1 }), []);
});

stories('a full cache refuses new keys, then overwrites, and never an invalidation', () => {
  const { hosts, on, put, ask, total, ballast } = setUp();
  ballast();
  on('cache:string', 'set old');
  on('cache:hash', 'hset a 1 b 2');
  fill(hosts, 1.05);
  const refusal = ask(0, requestOf('set v', { key: KEY }), 50);
  assert.deepEqual(refusal.details, { outcome: 'refused', retryable: false, cacheFull: true });
  assert.equal(codeOf(put(0, 'v', { key: KEY }, 50)), 'INSUFFICIENT_STORAGE');
  assert.equal(total('refused'), 2, 'no other owner is asked');
  assert.equal(on('cache:string', 'set new'), 'OK');
  assert.match(hosts[0].node.status().notes.join(), /n1 refuses new cached keys/);
  fill(hosts, 1.2);
  assert.equal(on('cache:string', 'set newer'), 'INSUFFICIENT_STORAGE');
  assert.equal(on('cache:hash', 'hset c 3'), 'INSUFFICIENT_STORAGE');
  assert.equal(on('cache:hash', 'hdel a; pexpire 9000; hlen'), 1);
  assert.equal(on('cache:string', 'del'), 1);
  assert.equal(on('session:new', `set ${PAGE}`), 'OK');
  fill(hosts, 0.5);
  assert.equal(on('cache:k', 'set v'), 'OK');
});

/** A single node whose 20 cached keys, 20 kB in all, have been written 500 times. */
const overwritten = (options) => {
  const made = setUp({ nodes: 1, n: 1, writeLog: LARGE_LOG, ...options });
  const replies = upTo(500).map((at) => made.on(`cache:${at % 20}`, `set ${SMALL}`, 0, 20));
  assert.deepEqual(new Set(replies), new Set(['OK']));
  const [host] = made.hosts;
  return { ...made, host, keepsAll: () => upTo(20).every((at) => made.has(host, `cache:${at}`)) };
};

stories('the write log of a small cache does not displace its keys', () => {
  const { total, keepsAll } = overwritten({ limit: 300_000 });
  assert.equal(total('evicted'), 0);
  assert.ok(keepsAll());
});

for (const [when, share] of [
  ['while it runs', 2],
  ['at a restart', 2],
  ['without refusing', 0.95],
]) {
  stories(`a node that gets a lower limit ${when} frees its log, and keeps its keys`, () => {
    const { world, host, clock, on, keepsAll } = overwritten();
    assert.ok(host.node.cache.usedBytes > 600_000);
    host.disk.faults.commitMs = [100, 100];
    if (when === 'at a restart') {
      world.crash(host);
      world.start(host);
    }
    fill([host], share);
    clock.advance(5000);
    assert.ok(host.node.cache.usedBytes < 100_000);
    assert.ok(keepsAll());
    assert.equal(on('cache:new', `set ${SMALL}`, 0, 1000), 'OK');
  });
}

stories('a node that refuses frees its log without a write to carry that', () => {
  const { hosts, clock, on } = setUp({ nodes: 1, n: 1, writeLog: LARGE_LOG, limit: 1_000_000 });
  const { cache } = hosts[0].node;
  for (let at = 0; cache.usedBytes < 970_000; at++) on(`session:${at}`, `set ${PAGE}`);
  while (cache.usedBytes < 1_000_000) on('session:hot', `set ${SMALL}`, 0, 10);
  clock.advance(2000);
  assert.equal(on('cache:k', 'set v'), 'OK');
});

stories('eviction does not wait for a checkpoint that the disk has no space for', () => {
  const replica = { ...configOf(AMPLE).replica, freeBytesMin: 4000 };
  const { host, clock, total } = overwritten({ config: { replica } });
  host.disk.fillUp(20_000);
  clock.advance(200);
  host.config.replica.evictBytes = 300_000;
  clock.advance(1000);
  assert.ok(total('evicted') > 0);
});

stories('without an evict prefix, a low limit leaves the log as it is', () => {
  const config = { reap: { ...DEFAULT_CONFIG.reap, scanIntervalMs: 1000 } };
  const { host } = overwritten({ prefixDefaults: [], limit: 300_000, config });
  assert.ok(host.node.cache.usedBytes > 600_000);
});

stories('a file that has grown into the floor of its disk takes all but cached values', () => {
  const { hosts, clock, on, put, ask, total } = setUp();
  const { freeBytesMin } = DEFAULT_CONFIG.replica;
  const setDisks = (faults) => {
    for (const { disk } of hosts) Object.assign(disk.faults, faults);
    clock.advance(2000);
  };
  on('cache:string', `set ${PAGE}`);
  on('cache:hash', 'hset a 1 b 2');
  setDisks({ freeBytes: freeBytesMin - 1, scatteredBytes: freeBytesMin });
  const { details, message } = ask(0, requestOf('set v', { key: KEY }), 50);
  assert.deepEqual(details, { outcome: 'refused', retryable: false, cacheFull: true });
  const { notesByCode } = hosts[0].node.status();
  for (const text of [message, notesByCode['cache-full'][0]]) {
    assert.match(text, /disk .* Enlarge the disks of all nodes, or delete .* run coterie compact/);
    assert.doesNotMatch(text, /limit|evictBytes/);
  }
  assert.equal(notesByCode['cache-too-large'], undefined);
  assert.equal(codeOf(put(0, 'v', { key: KEY }, 50)), 'INSUFFICIENT_STORAGE');
  assert.equal(on('cache:string', 'set new'), 'INSUFFICIENT_STORAGE');
  assert.deepEqual([total('refused'), total('evicted')], [3, 0]);
  assert.equal(on('cache:hash', 'hdel a; hlen'), 1);
  assert.equal(on('cache:string', 'del'), 1);
  assert.equal(on('session:1', `set ${PAGE}`), 'OK');
  assert.equal(on('session:1', 'del'), 1);

  // Without the free pages, the disk is full for all keys (A14).
  setDisks({ scatteredBytes: 0 });
  assert.equal(ask(0, requestOf('set v', { key: KEY }), 50).details.cacheFull, undefined);
  assert.equal(put(0, 'v', { key: KEY }, 50).details.cacheFull, undefined);
  assert.equal(hosts[0].node.status().notesByCode['cache-full'], undefined);

  setDisks({ freeBytes: 2 * freeBytesMin });
  assert.equal(on('cache:k', 'set v'), 'OK');
});

stories('a disk below 2.5 times the limit is noted, and the advised limit ends the note', () => {
  const [{ node, disk, config }] = setUp({ nodes: 1, n: 1 }).hosts;
  const noteAt = (factor) => {
    disk.faults.freeBytes = config.replica.freeBytesMin + factor * AMPLE;
    return node.status().notesByCode['cache-too-large']?.[0] ?? '';
  };
  assert.equal(noteAt(2.501), '');
  for (const factor of [2.4999, 2, 1.4999, 0.3]) {
    config.replica.evictBytes = AMPLE;
    const [, size, unit] = /Lower the limit to (\S+) (.)iB/.exec(noteAt(factor)) ?? [];
    config.replica.evictBytes = size * (unit === 'G' ? 2 ** 30 : 2 ** 20);
    assert.ok(config.replica.evictBytes < AMPLE, `${size} at ${factor}`);
    assert.equal(noteAt(factor), '');
  }
  assert.match(noteAt(0.001), /\. Add disk space\.$/);
});

stories('a node that owns nothing offers a refused write to one owner only', () => {
  const { hosts, owners, put, on, total, ballast } = setUp({ nodes: 4 });
  ballast();
  fill(owners, 1.05);
  const stranger = hosts.findIndex((host) => !owners.includes(host));
  assert.equal(codeOf(put(stranger, 'v', { key: KEY }, 100)), 'INSUFFICIENT_STORAGE');
  assert.equal(on('cache:k', 'set v', stranger), 'INSUFFICIENT_STORAGE');
  assert.equal(total('refused'), 2);
});

stories('a DEL does not share the refusal of the SETs in its round', () => {
  const { world, hosts, clock, on, ballast, owners } = setUp();
  ballast();
  on('cache:k', 'set stale');
  fill(hosts, 1.2);
  const at = hosts.indexOf(owners[0]);
  const lines = ['append a', 'append b', 'del', 'append c'];
  const sent = lines.map((line) => send(world, at, requestOf(line, { key: KEY })));
  clock.advance(100);
  const full = 'INSUFFICIENT_STORAGE';
  assert.deepEqual(
    sent.map(({ reply }) => lastOf(reply)),
    [full, full, 1, full],
  );
});

stories(
  'a wrong prefix deletes nothing, alone or in reach, and the status names who objects',
  () => {
    const { world, hosts, clock, on, has, total } = setUp();
    const [wrong, ...others] = hosts;
    const restart = (host, defaults) => {
      world.crash(host);
      host.prefixDefaults = parsePrefixDefaults(defaults);
      world.start(host);
      clock.advance(12_000);
      fill([wrong], 0.95);
      clock.advance(10_000);
    };
    on('session:1', `set ${PAGE}`, 0, 1000);
    const mend = world.cutOff([wrong]);
    restart(wrong, ['s=evict']);
    mend();
    clock.advance(10_000);
    assert.ok(hosts.every((host) => has(host, 'session:1')));
    assert.equal(total('evicted'), 0);
    const objecting = () => wrong.node.status().eviction.objections.map(({ node }) => node);
    assert.deepEqual(objecting().toSorted(), ['n2', 'n3']);
    assert.match(
      wrong.node.status().notes.join(),
      /under s, since that prefix lacks the option evict on n2/,
    );
    restart(others[0], ['s=evict']);
    assert.ok(has(wrong, 'session:1'), 'one objection suffices');
    assert.deepEqual(objecting(), ['n3']);
  },
);

stories('an older release, which cannot check the prefix, does not confirm', () => {
  const { answerTo } = DeleteBatch.prototype;
  DeleteBatch.prototype.answerTo = function (question) {
    return { ...answerTo.call(this, question), uncached: undefined };
  };
  const { world, hosts, clock, on, has } = setUp();
  try {
    on('cache:k', `set ${PAGE}`, 0, 1000);
    fill(hosts, 2);
    clock.advance(5000);
    assert.ok(has(hosts[0], 'cache:k'));
  } finally {
    DeleteBatch.prototype.answerTo = answerTo;
  }
  until(world, 'it is evicted', () => !has(hosts[0], 'cache:k'));
});

stories('eviction continues while a node is dead, and the node gets the deletes', () => {
  const { world, hosts, clock, on, has } = setUp();
  on('cache:k', `hset a ${PAGE}`, 0, 1000);
  const dead = world.hostOf(hosts[0].node.ringView.ownersOf(KEY)[0]);
  world.crash(dead);
  const living = hosts.filter((host) => host !== dead);
  fill(living, 2);
  until(world, 'it is evicted', () => living.every((host) => !has(host, 'cache:k')));
  world.start(dead);
  clock.advance(10_000);
  assert.ok(hosts.every((host) => !has(host, 'cache:k')));
});

for (const [what, write] of [
  ['a hash', ({ on }) => on('cache:k', `hset a ${PAGE}`)],
  ['a counter', ({ on }) => on('cache:k', 'incr')],
]) {
  stories(`only the node that applies its operations evicts ${what}`, () => {
    const made = setUp({ config: { reap: { ...DEFAULT_CONFIG.reap, expiredBytesMin: 0 } } });
    const { world, clock, has, owners } = made;
    write(made);
    clock.advance(1000);
    fill(owners.slice(1), 2);
    clock.advance(5000);
    assert.ok(has(owners[0], 'cache:k'));
    fill(owners, 2);
    until(world, 'it is evicted', () => owners.every((host) => !has(host, 'cache:k')));
    assert.equal(owners[0].node.status().eviction.evicted, 1);
  });
}

stories('the fullest node keeps its newest hashes while others have older ones', () => {
  const { hosts, clock, on, has } = setUp({ partitions: 64 });
  for (const at of upTo(300)) on(`cache:${at}`, `hset a ${PAGE}`, 0, 10);
  clock.advance(1000);
  for (const _ of upTo(100)) {
    fill([hosts[0]], 0.93);
    clock.advance(100);
  }
  assert.ok(hosts[0].node.status().eviction.evicted > 10);
  assert.ok(upTo(50).every((at) => has(hosts[0], `cache:${299 - at}`)));
});

stories('an owner that has missed a field does not evict the rest of the hash', () => {
  const config = { hintScanIntervalMs: 3_600_000, exchangeIntervalMs: 3_600_000 };
  const { world, hosts, clock, on, owners, total } = setUp({
    config: { ...config, replica: { ...configOf(AMPLE).replica, hintsMax: 0 } },
  });
  on('cache:k', `hset a ${PAGE}`, 0, 1000);
  const mend = world.cutOff([owners[0]]);
  clock.advance(6000);
  fill([owners[0]], 0.95);
  assert.equal(on('cache:k', 'hset b 1', hosts.indexOf(owners[1]), 1000), 1);
  mend();
  clock.advance(5000);
  const fields = on('cache:k', 'hlen', hosts.indexOf(owners[1]));
  assert.equal(fields, total('evicted') === 0 ? 2 : 0);
});

stories('a DEL that finds an eviction on one replica gives it a quorum', () => {
  const { world, hosts, clock, on, has, owners } = setUp();
  on('cache:k', `set ${PAGE}`, 0, 1000);
  const [first, ...others] = owners;
  let mend;
  world.observe(({ type, text }) => {
    if (type === 'said' && text.includes('delete.evicted')) mend = world.cutOff([first]);
  });
  fill([first], 2);
  until(world, 'it is evicted', () => mend !== undefined, 5000, 0.1);
  // By then the eviction is on its disk, so no other rule replicates it.
  clock.advance(200);
  assert.ok(others.every((host) => has(host, 'cache:k')));
  const del = send(world, hosts.indexOf(first), requestOf('del', { key: KEY, r: 1 }));
  clock.advance(50);
  assert.equal(del.reply, undefined, 'it is not acknowledged by one replica');
  mend();
  until(world, 'the DEL is answered', () => del.reply !== undefined);
  if (del.reply.type === 'operated') assert.ok(others.some((host) => !has(host, 'cache:k')));
});

stories('a slow disk evicts no more than a fast one', () => {
  const { hosts, clock, on, total } = setUp();
  for (const at of upTo(200)) on(`cache:${at}`, `set ${PAGE}`, 0, 10);
  clock.advance(1000);
  hosts[0].disk.faults.commitMs = [3000, 3000];
  fill([hosts[0]], 0.95);
  clock.advance(10_000);
  assert.ok(total('evicted') > 5 && total('evicted') < 40, `${total('evicted')} evicted`);
});

stories('expired values are swept before they displace the cache', () => {
  const { hosts, on, has } = setUp({ limit: 1_000_000 });
  for (const at of upTo(60)) on(`cache:${at}`, `set ${PAGE}`, 0, 10);
  for (const at of upTo(300)) on(`session:${at}`, `set ${PAGE} px 300`, 0, 70);
  assert.ok(upTo(60).every((at) => has(hosts[0], `cache:${at}`)));
});

stories('a node joins and another leaves while the cache is flooded', () => {
  const { world, hosts, on, has, total } = setUp({ limit: 500_000, nodes: 4, founders: 3 });
  for (const at of upTo(10)) on(`session:${at}`, `set ${PAGE}`);
  for (const at of upTo(400)) {
    if (at === 100) operator(world, 0, { type: 'join', node: 'n4', zone: 'default', weight: 1 });
    if (at === 200) operator(world, 0, { type: 'leave', node: 'n3' });
    on(`cache:${at}`, `set ${PAGE}`, 0, 60);
  }
  // A partition that arrives may take a node past its limit for a moment.
  assert.ok(total('refused') < 10);
  until(world, 'n3 has left', () => hosts[2].node?.state !== 'serving' && rootsAreEqual(world));
  for (const host of [hosts[0], hosts[1], hosts[3]]) {
    assert.ok(upTo(10).every((at) => has(host, `session:${at}`)));
    assert.ok(has(host, 'cache:399') && upTo(200).every((at) => !has(host, `cache:${at}`)));
    assert.ok(host.node.cache.usedBytes < 500_000);
  }
});

for (const [what, write] of [
  ['eviction', (at) => [`cache:${at}`, `set ${PAGE}`]],
  ['a hurried sweep', (at) => [`session:${at}`, `set ${PAGE} px 300`]],
]) {
  stories(`the status shows only the pauses that ${what} takes`, () => {
    const config = { admission: { ...DEFAULT_CONFIG.admission, thresholdMs: 1 } };
    const { hosts, on } = setUp({ nodes: 1, n: 1, limit: 300_000, config });
    const [{ clock, node }] = hosts;
    // Simulated work takes no time, so each reading of the clock stands for some.
    const monotonicMs = clock.monotonicMs.bind(clock);
    let readings = 0;
    clock.monotonicMs = () => monotonicMs() + 0.01 * readings++;
    for (const at of upTo(200)) on(...write(at));
    const { workedMs, restedMs } = node.status().admission.tasks.find((it) => it.task === 'reap');
    assert.ok(restedMs > 0 && restedMs < 1.5 * workedMs, `${restedMs} ms for ${workedMs} ms`);
  });
}

stories('a cache with room is no background work', () => {
  const { hosts, clock } = setUp();
  const steps = () => hosts[0].node.status().admission.tasks.find((it) => it.task === 'reap').steps;
  const before = steps();
  clock.advance(5000);
  assert.equal(steps(), before);
});

stories('without an evict prefix, the limit changes nothing', () => {
  const { hosts, clock, on } = setUp({ prefixDefaults: [], limit: 1 });
  assert.equal(on('cache:k', `set ${PAGE}`), 'OK');
  clock.advance(5000);
  assert.equal(on('cache:k', 'get'), PAGE);
  assert.equal(hosts[0].node.status().eviction, undefined);
});

stories('watches and near caches see an eviction as a delete, and clients do not retry', () =>
  simulated(
    async ({ world, connect, after }) => {
      const { client: db, puts } = connect(0);
      await after(5000);
      const cache = db.nearCache();
      await db.set('cache:k', PAGE);
      await db.put(['cache:group', 'row'], PAGE);
      const seen = [];
      const watching = (async () => {
        for await (const read of db.watch('cache:k')) if (seen.push(read.text()) === 2) return;
      })();
      for (const _ of upTo(3)) assert.equal((await cache.get('cache:k')).text(), PAGE);
      assert.equal(cache.stats().keys, 1);
      await after(500);
      fill(world.hosts, 100);
      await watching;
      await after(1000);
      assert.deepEqual(seen, [PAGE, undefined]);
      assert.equal((await cache.get('cache:k')).text(), undefined);
      for await (const row of db.range('cache:group')) assert.fail(`${row.sort} is left`);
      puts.length = 0;
      await assert.rejects(db.put('cache:k', PAGE), ({ details }) => details.cacheFull === true);
      assert.equal(puts.length, 1);
      await db.close();
    },
    3,
    CACHE,
    [],
    { config: configOf(AMPLE) },
  ),
);

stories.run();
