/** Partitions move as streams of pages (RULES C6, C10). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { decodeLogRow } from '../../src/node/storage/log/log-rows.ts';
import { Row, keyOfRecordKey } from '../../src/node/storage/rows/stored.ts';
import { decodePage } from '../../src/node/repair/streaming/page.ts';
import { checkTrees } from '../../src/sim/checkers/checks.ts';
import { HASTY_LOG } from '../../src/sim/world/world.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import { NO_LOG, REAPING, clusterOf, codeOf, until, withoutStreams } from './cluster.ts';

const stories = suite('streams');

const KEYS = Array.from({ length: 120 }, (_, i) => `k${i}`);
/** Three rows fill a page, so each of the two partitions takes some twenty. */
const PAGE_BYTES = 1000;
/** No pass ever empties it, so a start replays all that was written. */
const LAZY_LOG = { ...HASTY_LOG, heldRows: 1e6, logBytes: 1e9, logRows: 1e6 };

const filled = ({ streams = {}, config = {}, ...options }) => {
  const c = clusterOf({
    seed: 1,
    partitions: 2,
    config: {
      streams: { ...DEFAULT_CONFIG.streams, pageBytes: PAGE_BYTES, ...streams },
      ...config,
    },
    ...options,
  });
  putAll(c, 'old');
  // Until no client counts as active.
  c.world.clock.advance(15_000);
  const sent = [];
  c.world.observe((event) => {
    if (event.type !== 'frame') return;
    const { from, to } = event;
    for (const message of decodePeerFrame(event.frame)) sent.push({ from, to, ...message });
  });
  return { ...c, sent: (type) => sent.filter((message) => message.type === type) };
};

const putAll = (c, text, keys = KEYS, at = 0) => {
  const answers = [];
  for (const key of keys) {
    const change = { key: keyOfText(key), mode: 'last-write-wins' };
    c.world.ask(c.world.hosts[at], c.putOf(at, text, change), (reply) =>
      answers.push(codeOf(reply)),
    );
    c.world.clock.advance(2);
  }
  c.world.clock.advance(2000);
  assert.deepEqual(
    answers,
    keys.map(() => 'applied'),
  );
};

const change = ({ world }, what) =>
  assert.equal(world.hosts[0].node.changeMembership(what), undefined);
const join = (c, node) => change(c, { type: 'join', node, zone: 'default', weight: 1 });

const tellAll = (c, command) => {
  for (const at of c.world.hosts.keys()) {
    assert.equal(
      c.ask(at, { type: 'admin', command, args: {}, timeoutMs: 1000 }, 5).type,
      'admin-is',
    );
  }
};

const untilSettled = ({ world }) => {
  until(world, 'all has moved', () =>
    world.hosts.every(({ node }) => {
      const { transfers, incomplete } = node?.status() ?? { transfers: {}, incomplete: 0 };
      return !transfers.moving && !transfers.departing && incomplete === 0;
    }),
  );
  world.clock.advance(500);
};

const wipe = ({ world }, host) => {
  world.crash(host);
  host.disk.wipe();
  world.start(host, 'newcomer');
};

const textOf = ({ node }, key) =>
  node
    .recordOf(keyOfText(key))
    ?.siblings.map(({ value }) => new TextDecoder().decode(value))
    .join();
const ownedBy = ({ id, node }) =>
  KEYS.filter((key) => node.ringView.ownersOf(keyOfText(key)).includes(id));
const streamed = ({ node }) => node.status().streams.records;
const resumptions = ({ world }) => world.transcript.filter((line) => /"resumed":true/.test(line));
const assertHolds = (host, text, keys = ownedBy(host)) => {
  assert.ok(keys.length > 0);
  assert.deepEqual(
    keys.filter((key) => textOf(host, key) !== text),
    [],
  );
};

stories('a join brings each row once, past the log and without the actor of its source', () => {
  const c = filled({ nodes: 4, founders: 3, writeLog: LAZY_LOG });
  const joiner = c.world.hosts[3];
  const written = [];
  c.world.observe(({ type, host, ops }) => {
    if (type === 'written' && host === joiner) written.push(...ops);
  });
  join(c, 'n4');
  c.world.clock.advance(100);
  untilSettled(c);
  const owned = ownedBy(joiner);
  assertHolds(joiner, 'old');
  checkTrees(c.world);
  assert.equal(streamed(joiner), owned.length);
  assert.ok(c.sent('page').length > 15);
  for (const type of ['fetched', 'deliver', 'offer', 'surrender']) {
    assert.deepEqual(c.sent(type), [], type);
  }
  const rows = written.filter(({ table }) => table === 'records');
  assert.equal(rows.length, owned.length);
  assert.ok(rows.every(({ value }) => new Row(value).me === undefined));
  const logged = written.filter(({ table, type }) => table === 'log' && type === 'put');
  const entries = logged.flatMap(({ value }) => decodeLogRow(nodeDigest, value));
  assert.deepEqual(
    [entries.length, entries.every(({ isPlaced }) => isPlaced)],
    [rows.length, true],
  );
  const given = c.world.hosts.map(({ node }) => node.status().transfers.recordsGiven);
  assert.equal(given[0] + given[1] + given[2], owned.length);
});

stories('without streams, anti-entropy fills a node that joins', () =>
  withoutStreams(() => {
    const c = filled({ nodes: 4, founders: 3 });
    join(c, 'n4');
    c.world.clock.advance(100);
    untilSettled(c);
    assertHolds(c.world.hosts[3], 'old');
    assert.deepEqual(c.sent('page.ask'), []);
    assert.ok(c.sent('fetched').length > 0);
  }),
);

stories('of a second source it fetches only the rows that differ', () => {
  const replica = { ...DEFAULT_CONFIG.replica, hintsMax: 0 };
  const c = filled({ nodes: 3, config: { replica, exchangeIntervalMs: 86_400_000 } });
  const [first, second, wiped] = c.world.hosts;
  // Each of the two sources misses a write that the other takes.
  for (const [away, at, key] of [
    [first, 1, 'k1'],
    [second, 0, 'k2'],
  ]) {
    c.world.network.cut(away.name, wiped.name);
    c.world.network.cut(c.world.hosts[at].name, away.name);
    putAll(c, 'new', [key], at);
    c.world.network.heal();
    c.world.network.cut(first.name, second.name);
    c.world.network.cut(second.name, first.name);
    c.world.clock.advance(3000);
  }
  wipe(c, wiped);
  c.world.clock.advance(100);
  until(c.world, 'refilled', () => wiped.node.ringView.owned().length === 2);
  until(c.world, 'refilled', () => wiped.node.status().incomplete === 0, 60_000, 1);
  assertHolds(wiped, 'new', ['k1', 'k2']);
  const again = streamed(wiped) - KEYS.length;
  assert.ok(again >= 0 && again <= 2, `${again} rows came twice`);
});

for (const side of ['receiver', 'source']) {
  for (const how of ['kill', 'power-loss']) {
    stories(`after a ${how} of the ${side} a stream resumes at its cursor`, () => {
      const c = filled({ nodes: 2, founders: 1, n: 2, streams: { bytesPerSecondMax: 4000 } });
      const [source, receiver] = c.world.hosts;
      join(c, 'n2');
      until(c.world, 'half has come', () => streamed(receiver) > KEYS.length / 2, 60_000, 1);
      const asked = c.sent('page.ask').length;
      const victim = side === 'source' ? source : receiver;
      c.world.crash(victim, how);
      c.world.clock.advance(500);
      c.world.start(victim);
      c.world.clock.advance(100);
      untilSettled(c);
      assertHolds(receiver, 'old', KEYS);
      checkTrees(c.world);
      assert.equal(resumptions(c).length, 2);
      assert.ok(
        c
          .sent('page.ask')
          .slice(asked)
          .every(({ after }) => after !== undefined),
      );
    });
  }
}

const VOIDING = {
  'a new history': (c) => change(c, { type: 'set-weight', node: 'n1', weight: 2 }),
  'a copy of the source': ({ world }) => {
    const [source] = world.hosts;
    world.crash(source);
    source.disk.snapshot()('copied');
    world.start(source);
  },
  'a copy of the receiver': ({ world }) => world.hosts[1].disk.snapshot()('copied'),
};

for (const [cause, strike] of Object.entries(VOIDING)) {
  stories(`${cause} voids the cursor`, () => {
    const c = filled({ nodes: 2, founders: 1, n: 2, streams: { bytesPerSecondMax: 4000 } });
    const receiver = c.world.hosts[1];
    join(c, 'n2');
    until(c.world, 'half has come', () => streamed(receiver) > KEYS.length / 2, 60_000, 1);
    c.world.crash(receiver);
    strike(c);
    c.world.clock.advance(3000);
    c.world.start(receiver);
    c.world.clock.advance(100);
    untilSettled(c);
    assertHolds(receiver, 'old', KEYS);
    assert.deepEqual(resumptions(c), []);
    assert.ok(streamed(receiver) < 0.6 * KEYS.length, 'what is here does not come again');
  });
}

stories('so does another source', () => {
  const config = { defaultW: 3 };
  const c = filled({ nodes: 3, partitions: 1, config, streams: { bytesPerSecondMax: 4000 } });
  const receiver = c.world.hosts[2];
  wipe(c, receiver);
  until(c.world, 'half has come', () => streamed(receiver) > KEYS.length / 2, 60_000, 1);
  const source = c.world.hostOf(c.sent('page').at(-1).from);
  c.world.crash(source);
  until(c.world, 'refilled', () => receiver.node.status().incomplete === 0);
  assertHolds(receiver, 'old', KEYS);
  assert.deepEqual(resumptions(c), []);
  assert.equal(streamed(receiver), KEYS.length);
});

stories('a partition that leaves and comes back has its new rows, also after a replay', () => {
  const c = filled({ nodes: 3, n: 3, writeLog: LAZY_LOG });
  const settleAt = (n) => {
    change(c, { type: 'set-n', n });
    c.world.clock.advance(1000);
    untilSettled(c);
  };
  settleAt(1);
  putAll(c, 'new');
  settleAt(3);
  for (const host of c.world.hosts) assertHolds(host, 'new', KEYS);
  for (const host of c.world.hosts) c.world.crash(host, 'power-loss');
  for (const host of c.world.hosts) c.world.start(host);
  for (const host of c.world.hosts) assertHolds(host, 'new', KEYS);
  c.world.clock.advance(1000);
  checkTrees(c.world);
});

stories('who gives a partition up deletes no row that changed after the comparison', () => {
  const c = filled({ nodes: 3, partitions: 1, config: { repairPaceMs: 50 } });
  change(c, { type: 'set-n', n: 2 });
  const givenBy = ({ node }) => node.status().transfers.recordsGiven;
  until(c.world, 'it deletes', () => c.world.hosts.some((host) => givenBy(host) > 0));
  const [giver, ...owners] = c.world.hosts.toSorted((a, b) => givenBy(b) - givenBy(a));
  // A pause keeps the comparison, which would otherwise be dropped while the owner seems dead.
  tellAll(c, 'transfers.pause');
  const rows = giver.disk.platter.range('records', { limit: Infinity });
  const key = keyOfRecordKey(rows[10].key);
  // The owners seem dead although their links stay, so the giver takes a write in their place.
  for (const owner of owners) {
    c.world.network.clog(giver.name, owner.name);
    c.world.network.clog(owner.name, giver.name);
  }
  c.world.clock.advance(3500);
  assert.equal(textOf(giver, key), 'old', 'its leaf is yet to be deleted');
  const at = c.world.hosts.indexOf(giver);
  const put = c.putOf(at, 'late', { key, mode: 'last-write-wins', w: 1 });
  assert.equal(codeOf(c.ask(at, put, 100)), 'applied');
  for (const { disk } of owners) disk.faults.commitMs = [8000, 8000];
  c.world.network.heal();
  c.world.clock.advance(1000);
  tellAll(c, 'transfers.resume');
  until(c.world, 'it has let go', () => textOf(giver, key) === undefined);
  for (const owner of owners) c.world.crash(owner, 'power-loss');
  for (const owner of owners) {
    owner.disk.faults.commitMs = [1, 1];
    c.world.start(owner);
    assert.equal(textOf(owner, key), 'late');
  }
});

stories('the last sound copy of a row is not deleted because the only owner has its hash', () => {
  const c = filled({ nodes: 2, n: 2, partitions: 1, writeLog: NO_LOG });
  tellAll(c, 'transfers.pause');
  change(c, { type: 'set-n', n: 1 });
  c.world.clock.advance(3000);
  const owner = c.world.hostOf(c.world.hosts[0].node.ringView.targetOf(0)[0]);
  owner.disk.damage('records', (name) => keyOfRecordKey(name) === 'k1');
  tellAll(c, 'transfers.resume');
  untilSettled(c);
  assertHolds(owner, 'old', KEYS);
});

for (const part of ['value', 'key']) {
  stories(`a row whose ${part} is damaged at one source comes from the other`, () => {
    const c = filled({ nodes: 3, writeLog: NO_LOG });
    const [first, second, wiped] = c.world.hosts;
    for (const [host, last] of [
      [first, '1'],
      [second, '2'],
    ]) {
      c.world.crash(host);
      host.disk.damage(
        'records',
        (name) => keyOfRecordKey(name).endsWith(last),
        part === 'key' ? 'flip-key' : 'flip',
      );
      c.world.start(host);
    }
    wipe(c, wiped);
    c.world.clock.advance(1000);
    untilSettled(c);
    c.world.clock.advance(30_000);
    assertHolds(wiped, 'old', KEYS);
    const said = part === 'key' ? / n3 warn stream\.damaged / : / error record\.corrupt /;
    assert.ok(c.world.transcript.some((line) => said.test(line)));
  });
}

/** One snapshot fills a partition, and no scrub finds damage first. */
const UNSCRUBBED = { defaultW: 3, scrubPaceMs: 60_000 };

stories('a source that has lost rows unnoticed does not count as complete', () => {
  const c = filled({ nodes: 3, writeLog: NO_LOG, config: UNSCRUBBED });
  const [first, second, wiped] = c.world.hosts;
  first.disk.damage('records', (name) => keyOfRecordKey(name).endsWith('1'), 'lose');
  second.disk.damage('records', (name) => keyOfRecordKey(name).endsWith('2'), 'lose');
  wipe(c, wiped);
  until(c.world, 'the first page', () => streamed(wiped) > 0, 60_000, 1);
  until(c.world, 'refilled', () => wiped.node.status().incomplete === 0, 60_000, 1);
  assertHolds(wiped, 'old', KEYS);
});

/** Returns whether the damaged source was asked, which depends on the seed. */
const refillBesideDamage = (seed) => {
  const c = filled({ seed, nodes: 3, config: UNSCRUBBED });
  const [damaged, , wiped] = c.world.hosts;
  const open = damaged.disk.open.bind(damaged.disk);
  let isUnreadable = false;
  damaged.disk.open = (...parts) => {
    const storage = open(...parts);
    const range = (table, bounds) => {
      if (isUnreadable && table === 'records') throw new Error('MDB_CORRUPTED');
      return storage.range(table, bounds);
    };
    return { ...storage, range };
  };
  c.world.crash(damaged);
  c.world.start(damaged);
  c.world.clock.advance(3000);
  isUnreadable = true;
  wipe(c, wiped);
  until(c.world, 'refilled', () => streamed(wiped) === KEYS.length, 20_000);
  assertHolds(wiped, 'old', KEYS);
  return c.world.transcript.some((line) => /peer\.message\.failed.*page\.ask/.test(line));
};

stories('a source that cannot read a page is passed over', () => {
  assert.ok([1, 2, 3, 4].map(refillBesideDamage).includes(true));
});

stories('who gives a partition up deletes no key that a damaged name spells', () => {
  const c = filled({ nodes: 3, writeLog: NO_LOG, config: { scrubPaceMs: 60_000 } });
  // The bit that is flipped makes the first into the second.
  const [given, kept] = KEYS.map((key) => ['a0', 'a1'].map((at) => (at + key).padEnd(20))).find(
    ([a, b]) => c.world.partitionOf(a) !== c.world.partitionOf(b),
  );
  putAll(c, 'old', [given, kept]);
  change(c, { type: 'set-n', n: 2 });
  const { ringView } = c.world.hosts[0].node;
  until(c.world, 'it is known', () => ringView.inForce.n === 2, 1000, 0.1);
  const targetOf = (key) => ringView.targetOf(c.world.partitionOf(key));
  const keeper = c.world.hostOf(targetOf(kept).find((id) => !targetOf(given).includes(id)));
  keeper.disk.damage('records', (name) => keyOfRecordKey(name) === keyOfText(given), 'flip-key');
  keeper.disk.faults.commitMs = [20, 20];
  for (let ms = 0; ms < 10_000; ms += 5) {
    c.world.clock.advance(5);
    assert.equal(textOf(keeper, kept), 'old');
  }
  assert.equal(keeper.node.status().transfers.recordsGiven, KEYS.length - ownedBy(keeper).length);
});

stories('a page that was read before a fence is dropped', () => {
  const c = filled({
    nodes: 3,
    partitions: 1,
    config: { ...REAPING, exchangeAnswerTimeoutMs: 60_000 },
  });
  const { network, hosts, clock } = c.world;
  const wiped = hosts[2];
  wipe(c, wiped);
  until(c.world, 'it asks', () => c.sent('page.ask').length > 0, 60_000, 0.05);
  const source = c.world.hostOf(c.sent('page.ask')[0].to);
  network.cut(source.name, wiped.name);
  clock.advance(10);
  network.heal();
  const [late] = c.sent('page');
  const key = keyOfRecordKey(decodePage(late.rows)[0].key);
  const contexts = [c.get(0, 2, key, 300).context];
  assert.equal(codeOf(c.put(0, '', { key, value: 'tombstone', contexts }, 300)), 'applied');
  until(c.world, 'it is purged', () => hosts.every(({ node }) => node.recordOf(key) === undefined));
  source.node.sendTo(wiped.id, late);
  clock.advance(100);
  assert.deepEqual([streamed(wiped), textOf(wiped, key)], [0, undefined]);
  source.node.sendTo(wiped.id, { ...late, round: source.node.status().reaping.round });
  clock.advance(100);
  assert.equal(textOf(wiped, key), 'old', 'the fence was what kept it out');
});

const FLOOR_BYTES = 400_000;

/** How each begins and ends. */
const HOLDUPS = {
  'a pause': [(c) => tellAll(c, 'transfers.pause'), (c) => tellAll(c, 'transfers.resume')],
  'a full disk': [
    ({ world }) => world.hosts[1].disk.fillUp(FLOOR_BYTES / 2),
    ({ world }) => world.hosts[1].disk.fillUp(100 * FLOOR_BYTES),
  ],
};

for (const [cause, [begin, end]] of Object.entries(HOLDUPS)) {
  stories(`${cause} holds up the stream of a newcomer, which then goes on at its cursor`, () => {
    const config = { replica: { ...DEFAULT_CONFIG.replica, freeBytesMin: FLOOR_BYTES } };
    const c = filled({ nodes: 2, founders: 1, n: 2, config, streams: { bytesPerSecondMax: 2000 } });
    const receiver = c.world.hosts[1];
    join(c, 'n2');
    until(c.world, 'some has come', () => streamed(receiver) > KEYS.length / 3, 60_000, 1);
    begin(c);
    c.world.clock.advance(1000);
    const asked = c.sent('page.ask').length;
    c.world.clock.advance(15_000);
    assert.equal(c.sent('page.ask').length, asked);
    assert.deepEqual(ownedBy(receiver), []);
    end(c);
    untilSettled(c);
    assertHolds(receiver, 'old', KEYS);
    checkTrees(c.world);
    assert.equal(resumptions(c).length, 2);
  });
}

stories('an owner is refilled although moves are paused', () => {
  const c = filled({ nodes: 3, streams: { bytesPerSecondMax: 4000 } });
  const wiped = c.world.hosts[2];
  wipe(c, wiped);
  until(c.world, 'the first page', () => streamed(wiped) > 0);
  tellAll(c, 'transfers.pause');
  untilSettled(c);
  assert.equal(streamed(wiped), KEYS.length);
});

stories('a wiped founder streams too, although it starts out knowing of no feature', () => {
  const c = filled({ nodes: 3, partitions: 8 });
  const wiped = c.world.hosts[2];
  c.world.network.faults.delayMs = [5, 6];
  c.world.crash(wiped);
  wiped.disk.wipe();
  c.world.start(wiped, 'founder');
  c.world.clock.advance(100);
  untilSettled(c);
  assertHolds(wiped, 'old', KEYS);
  assert.ok(streamed(wiped) > 0.75 * KEYS.length, `${streamed(wiped)} were streamed`);
});

stories('no more pages than the window are asked for and not yet durable', () => {
  const c = filled({ nodes: 3, partitions: 8, streams: { windowPages: 3 } });
  const wiped = c.world.hosts[2];
  wipe(c, wiped);
  until(c.world, 'the first page', () => streamed(wiped) > 0, 60_000, 0.1);
  wiped.disk.faults.commitMs = [5000, 5000];
  c.world.clock.advance(100);
  const asked = c.sent('page.ask').length;
  c.world.clock.advance(4000);
  assert.equal(c.sent('page.ask').length, asked);
  const stored = wiped.disk.platter.range('records', { limit: Infinity }).length;
  assert.ok(streamed(wiped) - stored <= 9, `${streamed(wiped)} came, ${stored} are stored`);
  assert.ok(streamed(wiped) < KEYS.length);
});

/** Virtual ms to refill a wiped node while a client keeps all nodes busy, or none does. */
const refill = (streams, clients) => {
  const c = filled({ nodes: 3, streams: { pageBytes: 8000, ...streams } });
  const wiped = c.world.hosts[2];
  wipe(c, wiped);
  let ms = 0;
  for (let step = 0; streamed(wiped) < KEYS.length - 1; step++) {
    assert.ok(step < 6000, 'it comes to an end');
    if (clients && step % 10 === 0) {
      c.world.ask(c.world.hosts[0], c.putOf(0, 'v', { mode: 'last-write-wins' }), () => {});
    }
    c.world.clock.advance(10);
    if (streamed(wiped) > 0) ms += 10;
  }
  return { ms, bytes: wiped.node.status().streams.bytes };
};

stories('clients come first, except for the floor of a partition that is short of a copy', () => {
  const alone = refill({ bytesPerSecondMin: 0 }, false);
  const yielding = refill({ bytesPerSecondMin: 0 }, true);
  assert.ok(yielding.ms > 10 * alone.ms, `${yielding.ms} ms among clients, ${alone.ms} alone`);
  const floor = Math.round((4 * 1000 * yielding.bytes) / yielding.ms);
  const { bytes, ms } = refill({ bytesPerSecondMin: floor }, true);
  const rate = (1000 * bytes) / ms;
  assert.ok(rate > 0.8 * floor && rate < 1.3 * floor, `${rate} B/s at a floor of ${floor}`);
});

stories('the limit of an operator holds, and the status tells the rate and what is left', () => {
  const c = filled({ nodes: 3, streams: { bytesPerSecondMax: 1000 } });
  const wiped = c.world.hosts[2];
  wipe(c, wiped);
  until(c.world, 'half has come', () => streamed(wiped) >= KEYS.length / 2);
  const half = wiped.node.status().streams;
  const sinceMs = c.world.clock.nowMs;
  assert.ok(half.bytesPerSecond > 850 && half.bytesPerSecond < 1200, JSON.stringify(half));
  until(c.world, 'refilled', () => wiped.node.status().incomplete === 0);
  const end = wiped.node.status().streams;
  const isNear = (told, real) => told > 0.6 * real && told < 1.5 * real;
  assert.ok(isNear(half.bytesLeft, end.bytes - half.bytes), JSON.stringify([half, end]));
  assert.ok(isNear(1000 * half.secondsLeft, c.world.clock.nowMs - sinceMs));
  assert.equal(end.partitions, 0);
});

stories('on a thin link pages stay small, so that nobody takes the source for dead', () => {
  const c = clusterOf({ seed: 1, nodes: 2, founders: 1, n: 2, partitions: 8 });
  for (const key of KEYS) {
    c.put(0, '', { key: keyOfText(key), value: new Uint8Array(20_000), w: 1 }, 20);
  }
  c.world.clock.advance(15_000);
  // Two megabits a second: the window, in pages of full size, would take sixteen seconds.
  c.world.network.bytesPerMs = 250;
  const [source, receiver] = c.world.hosts;
  join(c, 'n2');
  const sinceMs = c.world.clock.nowMs;
  until(c.world, 'all has come', () => {
    assert.notEqual(receiver.node.ringView.healthOf(source.id), 'down');
    return streamed(receiver) === KEYS.length;
  });
  assert.ok(c.world.clock.nowMs - sinceMs < (1.3 * KEYS.length * 20_000) / 250);
});

stories('rows that are far larger than a page cross a thin link', () => {
  const c = clusterOf({ seed: 1, nodes: 2, founders: 1, n: 2, partitions: 4 });
  const [keys, bytes] = [KEYS.slice(0, 8), 400_000];
  for (const key of keys) {
    c.put(0, '', { key: keyOfText(key), value: new Uint8Array(bytes), w: 1 }, 20);
  }
  c.world.clock.advance(15_000);
  // One row takes four seconds, in which the source seems down and its answer is overdue.
  c.world.network.bytesPerMs = 100;
  join(c, 'n2');
  const receiver = c.world.hosts[1];
  until(c.world, 'all has come', () => receiver.node.ringView.owned().length === 4, 60_000, 100);
  assert.ok(streamed(receiver) > keys.length / 2, `${streamed(receiver)} were streamed`);
});

stories.run();
