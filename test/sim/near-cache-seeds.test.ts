/**
 * Runs real clients with near caches under seeded faults and lowered knobs (RULES W7).
 * `TEST_FROM` and `TEST_SEEDS` choose other seeds.
 */
import * as assert from 'node:assert/strict';
import { connectOn } from '../../src/client/api/connect.ts';
import { nodeMd5 } from '../../src/client/transport/node-socket.ts';
import { CoterieError } from '../../src/core/base/errors.ts';
import { allKnobs } from '../../src/core/base/knobs.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import { pick } from '../../src/sim/runtime/random.ts';
import { FAULTS } from '../../src/sim/world/faults.ts';
import { PageSockets } from '../../src/sim/world/page-sockets.ts';
import { FAULTS_MS, knobsOf, strikesOf } from '../../src/sim/world/swarm.ts';
import { simulated } from '../client/simulated.ts';
import { suite } from '../suite.ts';

const seeds = suite('near caches under faults');
const FROM = Number(process.env.TEST_FROM ?? 1);
const COUNT = Number(process.env.TEST_SEEDS ?? 6);
const KINDS = [
  'kill',
  'power-loss',
  'restart',
  'pause',
  'cut',
  'clog',
  'partition',
  'reset',
  'flap',
  'slow-disk',
];
/** A key's first letter names its only writer, which writes growing numbers. */
const KEYS = ['a0', 'a1', 'a2', 'b0', 'b1', 'b2'];
/** With two of three replicas on disk, a get that is not degraded sees each acknowledged write. */
const DURABLE = { w: 2, dw: 2 };
const WRITES = [
  (db, key, value) => db.set(key, value, DURABLE),
  (db, key, value) => db.update(key, () => value, DURABLE),
  async (db, key, value) => {
    for await (const { error } of db.putMany([{ key, value }], { ...DURABLE, lastWriteWins: true }))
      if (error) throw error;
  },
];

const appOf = (world, name) => {
  const [sockets, clock] = [new PageSockets(world), new LifeClock(world.clock)];
  const random = world.random(`app ${name}`);
  const coordination = pick(random, ['server', 'owner', 'client']);
  const platform = { sockets, clock, random, md5: nodeMd5, coordination, pingEveryMs: 2000 };
  // Clients also dial the addresses that nodes advertise.
  const dial = (address, events) => {
    const at = world.hosts.findIndex((host) => host.address === address);
    return sockets.dial(sockets.addresses[at], events);
  };
  const db = connectOn(
    { ...platform, sockets: { dial } },
    world.hosts.map(({ address }) => address),
    {},
  );
  const limits = { keysMax: pick(random, [3, 6, 1000]), bytesMax: pick(random, [400, 2 ** 20]) };
  return {
    name,
    db,
    random,
    limits,
    cache: db.nearCache(limits),
    acknowledged: new Map(),
    writes: 0,
  };
};

const read = async ({ cache, limits, acknowledged }, keys, report) => {
  const floors = keys.map((key) => acknowledged.get(key) ?? 0);
  for (const [at, got] of (await cache.getAll(keys)).entries()) {
    if (!got.degraded && Math.max(0, ...got.json()) < floors[at])
      report.unseen.push(`${keys[at]} shows [${got.texts()}] after the write of ${floors[at]}`);
  }
  assert.ok(cache.stats().keys <= limits.keysMax && cache.stats().bytes <= limits.bytesMax);
};

const write = async (app, kind, report) => {
  const [key, value] = [app.name + kind, ++app.writes];
  await WRITES[kind](app.db, key, String(value));
  app.acknowledged.set(key, value);
  report.writes += 1;
  await read(app, [key], report);
};

const checkConvergence = async (apps, report) => {
  for (const { db, cache } of apps) {
    const { hits } = cache.stats();
    const [cached, stored] = [await cache.getAll(KEYS), await db.getAll(KEYS, { r: 3 })];
    report.compared += cache.stats().hits - hits;
    for (const [at, key] of KEYS.entries()) {
      const [shown, wanted] = [cached, stored].map((all) => all[at].texts().toSorted().join());
      if (shown !== wanted) report.stale.push(`${key} shows [${shown}], not [${wanted}]`);
    }
  }
};

const play = async ({ world, after }, report) => {
  const apps = ['a', 'b'].map((name) => appOf(world, name));
  const endMs = world.clock.nowMs + FAULTS_MS;
  // At their full rate, faults would leave few watches open long enough to go stale.
  for (const strike of strikesOf(report.seed, KINDS, []).filter(({ index }) => index % 3 === 0))
    world.clock.schedule(() => FAULTS[strike.kind].strike(world, strike), strike.atMs);
  const repeat = async ({ random }, pauseMsMax, call) => {
    while (world.clock.nowMs < endMs) {
      await call().catch((error) => assert.ok(error instanceof CoterieError, error));
      await after(random.fraction() * pauseMsMax);
    }
  };
  await Promise.all(
    apps.flatMap((app) => [
      ...WRITES.map((_, kind) => repeat(app, 1500, () => write(app, kind, report))),
      ...[1, 3].map((length) =>
        repeat(app, 150, () =>
          read(
            app,
            Array.from({ length }, () => pick(app.random, KEYS)),
            report,
          ),
        ),
      ),
    ]),
  );
  world.endFaults();
  await after(10_000);
  // A get of all replicas repairs what anti-entropy would take longer to find.
  await apps[0].db.getAll(KEYS, { r: 3 });
  await after(2000);
  await checkConvergence(apps, report);
  for (const { cache } of apps) cache.close();
  await after(1000);
  for (const { node } of world.hosts) assert.equal(node.status().watches.open, 0);
};

const reports = [];
const total = (name) => reports.reduce((sum, report) => sum + report[name], 0);
const all = (name) =>
  reports.flatMap((each) => each[name].map((text) => `seed ${each.seed}: ${text}`));

const playAll = async () => {
  for (let seed = FROM; seed < FROM + COUNT; seed++) {
    const report = { seed, unseen: [], stale: [], writes: 0, compared: 0 };
    const lowered = knobsOf(seed);
    reports.push(report);
    for (const knob of allKnobs()) knob.value = lowered[knob.name] ?? knob.usual;
    try {
      await simulated((cluster) => play(cluster, report), 3, [], [], { seed });
    } catch (cause) {
      throw new Error(`seed ${seed}: ${cause.stack}`, { cause });
    } finally {
      for (const knob of allKnobs()) knob.value = knob.usual;
    }
  }
};
let played;

seeds('a client sees its own writes', async () => {
  await (played ??= playAll());
  assert.deepEqual(all('unseen'), []);
  assert.ok(total('writes') > 20 * COUNT, `${total('writes')} writes`);
});

seeds('every entry converges', async () => {
  await (played ??= playAll());
  assert.deepEqual(all('stale'), []);
  assert.ok(total('compared') >= COUNT, `${total('compared')} entries`);
});

seeds.run();
