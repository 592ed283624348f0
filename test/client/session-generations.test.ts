/** `compareAndSet`, called as @fastify/session calls it, on simulated nodes and clocks. */
import * as assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { promisify } from 'node:util';
import { coterieStore } from '../../src/client/express-session.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { suite } from '../suite.ts';
import { loseAnswer, simulated, simulatedStrong } from './simulated.ts';
import type { Simulated } from './simulated.ts';

const generations = suite('compare-and-set of sessions');
const ORDINARY = 'session:';
const STRONG = 's:';
const PREFIXES = [ORDINARY, STRONG];

const sessionOf = (generation: string, fields = {}) => ({
  cookie: {},
  __fastifySessionMetadata: { generation },
  ...fields,
});

/** An application server that uses the node `at`. Each save resolves to `ok` or an error's code. */
const serverOf = (cluster: Simulated, { at = 0, skewMs = 0, prefix = ORDINARY, ...more } = {}) => {
  const connection = cluster.connect(at, skewMs);
  const store = new (coterieStore({ Store: EventEmitter }))(connection.client, { prefix, ...more });
  const call = (name: string, ...args) => promisify(store[name].bind(store))(...args);
  const replace = (sid: string, expected: string, session: object): Promise<string> =>
    call('compareAndSet', sid, expected, session).then(
      () => 'ok',
      (error) => error.code,
    );
  return {
    ...connection,
    call,
    replace,
    get: (sid: string) => call('get', sid),
    create: (sid: string) => call('set', sid, sessionOf('g1')),
    save: (sid: string, fields = {}) => replace(sid, 'g1', sessionOf('g1', fields)),
    regenerate: (sid: string, to = 'g2') => replace(sid, 'g1', sessionOf(to)),
    destroy: (sid: string) => call('destroy', sid),
    expire: (sid: string) => replace(sid, 'g1', sessionOf('g1', { cookie: { maxAge: 0 } })),
  };
};

/** Runs `before` ahead of each of the next `count` puts of `server`. */
const beforePuts = ({ link }, count: number, before: () => Promise<unknown>): void => {
  const { send } = link;
  link.send = async (request, reply) => {
    if (request.type === 'put' && count-- > 0) await before();
    send(request, reply);
  };
};

generations('only the expected generation is replaced, and any other gives ENOENT', () =>
  simulatedStrong(async (cluster) => {
    for (const prefix of PREFIXES) {
      const server = serverOf(cluster, { prefix });
      assert.equal(await server.save('a'), 'ENOENT');
      await server.create('a');
      assert.equal(await server.save('a', { user: 'ada' }), 'ok');
      assert.equal((await server.get('a')).user, 'ada');
      assert.equal(await server.regenerate('a'), 'ok');
      for (const stale of ['save', 'regenerate', 'expire'])
        assert.equal(await server[stale]('a'), 'ENOENT');
      assert.deepEqual(await server.get('a'), sessionOf('g2'));
      await server.destroy('a');
      assert.equal(await server.replace('a', 'g2', sessionOf('g2')), 'ENOENT');
      assert.equal(await server.get('a'), null);

      await server.call('set', 'express', { cookie: {} });
      assert.equal(await server.save('express'), 'ENOENT');
      assert.equal(await server.replace('express', 'express', sessionOf('express')), 'ok');
    }
  }),
);

generations('a save sets the TTL from its cookie, also of an old session', () =>
  simulated(async (cluster) => {
    const { clock, save, get, puts } = serverOf(cluster);
    await serverOf(cluster, { skewMs: -600_000 }).create('a');
    await save('a', { cookie: { maxAge: 2000 } });
    assert.ok(Math.abs(clock.wallMs() - puts[0].writtenAt - 300_000) < 100);
    await cluster.after(1900);
    assert.ok(await get('a'));
    await cluster.after(200);
    assert.equal(await save('a'), 'ENOENT');
  }),
);

generations('a refused put is tried again after a read, until one deadline', () =>
  simulatedStrong(async (cluster) => {
    for (const prefix of PREFIXES) {
      const [one, other] = [0, 1].map((at) => serverOf(cluster, { at, prefix }));
      await one.create('a');
      beforePuts(one, 12, () => other.save('a', { by: 'other' }));
      assert.equal(await one.save('a', { by: 'one' }), 'ok');
      assert.equal((await other.get('a')).by, 'one');

      beforePuts(one, Infinity, () => other.save('a'));
      const startMs = one.clock.monotonicMs();
      assert.match(await one.save('a'), /CONDITION_NOT_MET|TIMEOUT/);
      assert.ok(Math.abs(one.clock.monotonicMs() - startMs - 5000) < 500);
    }
  }),
);

generations('a logout or regeneration between the read and the put gives ENOENT', () =>
  simulatedStrong(async (cluster) => {
    for (const prefix of PREFIXES) {
      for (const change of ['destroy', 'expire', 'regenerate']) {
        const [one, other] = [0, 1].map((at) => serverOf(cluster, { at, prefix }));
        await one.create(change);
        beforePuts(one, 1, () => other[change](change).then(() => cluster.after(50)));
        assert.equal(await one.save(change), 'ENOENT', `${prefix}${change}`);
        assert.deepEqual(await one.get(change), change === 'regenerate' ? sessionOf('g2') : null);
      }
    }
  }),
);

generations('an unavailable or unreadable session is an error, but not ENOENT', () =>
  simulated(async (cluster) => {
    const server = serverOf(cluster);
    await server.client.put('session:text', 'no JSON');
    assert.equal(await server.save('text'), 'BAD_ARGUMENT');
    const cutOff = serverOf(cluster, { at: await cluster.leaveOneOwner('session:a') });
    assert.equal(await cutOff.save('a'), 'QUORUM_NOT_MET');
  }, 5),
);

generations('a regeneration succeeds if its answer is lost and its retry is refused', () =>
  simulated(async (cluster) => {
    const [one, other] = [0, 1].map((at) => serverOf(cluster, { at }));
    await one.create('a');
    const { send } = one.link;
    // A record remembers only so many put ids.
    one.link.send = async (request, reply) => {
      for (let count = 0; request.attempt > 1 && count < 40; count++)
        await other.replace('a', 'g2', sessionOf('g2', { count }));
      send(request, reply);
    };
    loseAnswer(one.link, 'put');
    assert.equal(await one.regenerate('a'), 'ok');
    assert.equal((await one.get('a')).count, 39);
  }),
);

const RACES = [
  ['destroy', 'save'],
  ['expire', 'save'],
  ['regenerate', 'save'],
  ['destroy', 'regenerate'],
  ['expire', 'regenerate'],
];
const CONDITIONS = [
  { skewMs: 0 },
  { skewMs: 2000 },
  { skewMs: -2000 },
  { skewMs: 2000, ageMs: 600_000 },
  { skewMs: 2000, isPaused: true },
  { skewMs: 2000, prefix: STRONG },
];

for (const [winner, loser] of RACES) {
  generations(`${loser} never undoes a concurrent ${winner}`, async () => {
    for (const condition of CONDITIONS) {
      const { skewMs, ageMs = 0, isPaused = false, prefix = ORDINARY } = condition;
      await simulatedStrong(async (cluster) => {
        const losing = serverOf(cluster, { at: 0, skewMs, prefix });
        const winning = serverOf(cluster, { at: 1, skewMs: -skewMs, prefix });
        const creator = ageMs === 0 ? losing : serverOf(cluster, { skewMs: -ageMs });
        const race = async (lateMs: number): Promise<boolean> => {
          const sid = `late ${lateMs}`;
          await creator.create(sid);
          const [lost, won] = await Promise.all([
            cluster.after(-lateMs).then(() => losing[loser](sid)),
            cluster.after(lateMs).then(() => winning[winner](sid)),
            isPaused && cluster.after(2).then(() => cluster.world.hosts[0].clock.pause(150)),
          ]);
          // An expiry is conditional too, so a regeneration that came first stands.
          const isRegenerated = winner === 'regenerate' || won === 'ENOENT';
          const where = JSON.stringify({ ...condition, lateMs, lost, won });
          assert.deepEqual(await losing.get(sid), isRegenerated ? sessionOf('g2') : null, where);
          return lost === 'ok' && won !== 'ENOENT';
        };
        let bothApplied = 0;
        for (let lateMs = -3; lateMs <= 3; lateMs += 0.5) bothApplied += Number(await race(lateMs));
        // One node orders both conditions, and each of these two rules out the other.
        if (winner === 'expire' && loser === 'regenerate') assert.equal(bothApplied, 0);
        else assert.ok(bothApplied > 0 || prefix === STRONG, 'some races were close');
      });
    }
  });

  generations(`${loser} in another site never undoes a concurrent ${winner}`, () =>
    simulated(
      async (cluster) => {
        for (const skewMs of [0, 2000, -2000]) {
          const losing = serverOf(cluster, { at: 0, skewMs });
          const winning = serverOf(cluster, { at: 1, skewMs: -skewMs });
          const sid = `skew ${skewMs}`;
          await losing.create(sid);
          await cluster.after(500);
          const [lost, won] = await Promise.all([losing[loser](sid), winning[winner](sid)]);
          assert.deepEqual([lost, won ?? 'ok'], ['ok', 'ok']);
          await cluster.after(500);
          assert.deepEqual(await losing.get(sid), winner === 'regenerate' ? sessionOf('g2') : null);
        }
      },
      2,
      [],
      [],
      { sites: ['eu', 'us'], n: 1, siteDelayMs: 50 },
    ),
  );
}

generations('of two simultaneous regenerations of a strong key, exactly one succeeds', () =>
  simulatedStrong(async (cluster) => {
    const servers = [0, 1].map((at) => serverOf(cluster, { at, prefix: STRONG }));
    for (let round = 0; round < 10; round++) {
      const sid = `a${round}`;
      await servers[0].create(sid);
      const codes = await Promise.all(servers.map((it, at) => it.regenerate(sid, `by ${at}`)));
      assert.deepEqual(codes.toSorted(), ['ENOENT', 'ok']);
      assert.deepEqual(await servers[0].get(sid), sessionOf(`by ${codes.indexOf('ok')}`));
    }
  }),
);

generations('changes in turn all take effect, on one server or two with different clocks', () =>
  simulatedStrong(async (cluster) => {
    for (const prefix of PREFIXES) {
      const servers = [2000, -2000].map((skewMs, at) => serverOf(cluster, { at, skewMs, prefix }));
      await servers[0].create('a');
      for (let count = 0; count < 40; count++) {
        const { get, save } = servers[(count >> 1) % 2];
        assert.equal((await get('a')).count ?? 0, count);
        assert.equal(await save('a', { count: count + 1 }), 'ok');
      }
    }
  }),
);

for (const isRetried of [false, true]) {
  const kind = isRetried ? 'retried' : 'failed';
  generations(`a ${kind} save that an isolated node kept does not hide later saves`, () =>
    simulated(async (cluster) => {
      const { world, after } = cluster;
      const one = serverOf(cluster, { skewMs: isRetried ? 2000 : 0 });
      const other = serverOf(cluster, { at: 1, skewMs: isRetried ? -2000 : 0 });
      // Only the node that orders a key keeps a conditional put of it.
      const [{ id, node }] = world.hosts;
      const isOrderedThere = (sid) => node.ringView.ownersOf(keyOfText(ORDINARY + sid))[0] === id;
      const all = Array.from({ length: 200 }, (_, index) => `a${index}`);
      const sids = all.filter(isOrderedThere).slice(0, 30);
      await Promise.all(sids.map(other.create));
      const { send } = one.link;
      const lost = { type: 'failed', code: 'TIMEOUT', message: 'lost', details: {} };
      one.link.send = (request, reply) => {
        if (!isRetried) return send(request, reply);
        if (request.type !== 'put' || request.attempt > 1) return other.link.send(request, reply);
        send(request, () => undefined);
        after(100).then(() => reply(lost));
      };
      // The links break after the save and its put have each read, while the writes are on their way.
      const { delayMs } = world.network.faults;
      world.network.faults.delayMs = [10, 10];
      const first = sids.map((sid) => one.save(sid, { count: 0 }));
      await after(46);
      const mend = world.cutOff([world.hosts[0]]);
      world.network.faults.delayMs = delayMs;
      await Promise.all(first);
      // A record recognizes a retried put until 32 others have followed it.
      const saves = isRetried ? 40 : 1;
      for (let count = 1; count <= saves; count++)
        await Promise.all(sids.map((sid) => other.save(sid, { count })));
      mend();
      await after(3000);
      let returned = 0;
      for (const sid of sids) {
        returned += (await other.client.get(ORDINARY + sid, { r: 3 })).values.length - 1;
        assert.equal((await other.get(sid)).count, saves);
      }
      assert.ok(returned >= 5, `${returned} saves came back as siblings`);
    }),
  );
}

generations('a retried login that an isolated node kept hides no save or regeneration', () =>
  simulated(async (cluster) => {
    const { world, after } = cluster;
    const [one, other] = [0, 1].map((at) => serverOf(cluster, { at }));
    // On a busy server, time passes between the encoding of a session and the sending of its put.
    const wallMs = one.clock.wallMs.bind(one.clock);
    let busyMs = 0;
    one.clock.wallMs = () => wallMs() + (busyMs += 5);
    const sids = Array.from({ length: 10 }, (_, index) => `a${index}`);
    const { send } = one.link;
    const lost = { type: 'failed', code: 'TIMEOUT', message: 'lost', details: {} };
    let mend;
    one.link.send = (request, reply) => {
      if (request.type !== 'put' || request.attempt > 1) return other.link.send(request, reply);
      mend ??= world.cutOff([world.hosts[0]]);
      send(request, () => undefined);
      after(100).then(() => reply(lost));
    };
    await Promise.all(sids.map(one.create));
    const generationOf = (at) => (at % 2 === 0 ? 'g1' : 'g2');
    await Promise.all(sids.filter((_, at) => at % 2 === 1).map((sid) => other.regenerate(sid)));
    const saveOf = (count) => (sid, at) =>
      other.replace(sid, generationOf(at), sessionOf(generationOf(at), { count }));
    // A record recognizes a retried put until 32 others have followed it.
    for (let count = 1; count <= 40; count++) await Promise.all(sids.map(saveOf(count)));
    mend();
    await after(3000);
    for (const [at, sid] of sids.entries()) {
      assert.equal((await other.client.get(ORDINARY + sid, { r: 3 })).values.length, 2);
      assert.deepEqual(await other.get(sid), sessionOf(generationOf(at), { count: 40 }));
    }
  }),
);

generations('logins succeed and keep their saves after the clock is set hours ahead', () =>
  simulated(async (cluster) => {
    const { clock, create, save } = serverOf(cluster);
    await create('a');
    clock.skewMs += 3 * 3_600_000;
    await Promise.all(['b', 'c'].map(create));
    for (const sid of ['b', 'c']) assert.equal(await save(sid), 'ok');
  }),
);

generations('the calls of one store take effect in order, and queued saves share a put', () =>
  simulatedStrong(async (cluster) => {
    for (const prefix of PREFIXES) {
      const { create, save, regenerate, replace, destroy, get, puts } = serverOf(cluster, {
        prefix,
      });
      const saves = () => Array.from({ length: 200 }, (_, count) => save('a', { count }));
      const [, ...codes] = await Promise.all([
        create('a'),
        ...saves(),
        save('a', { large: 'x'.repeat(1_500_000) }),
      ]);
      assert.deepEqual(codes, [...Array(200).fill('ok'), 'VALUE_TOO_LARGE']);
      assert.equal((await get('a')).count, 199);
      assert.ok(puts.length <= 3, `${puts.length} puts`);

      const mixed = await Promise.all([
        save('a'),
        save('a'),
        regenerate('a'),
        regenerate('a', 'g3'),
        save('a'),
        replace('a', 'g2', sessionOf('g2')),
        destroy('a'),
        replace('a', 'g2', sessionOf('g2')),
      ]);
      assert.deepEqual(mixed, ['ok', 'ok', 'ok', 'ENOENT', 'ENOENT', 'ok', undefined, 'ENOENT']);
    }
  }),
);

generations('the logout of a session of express-session is dated two seconds ahead', () =>
  simulated(async (cluster) => {
    const { call, destroy, clock, puts } = serverOf(cluster);
    await call('set', 'a', { cookie: {} });
    await destroy('a');
    assert.ok(Math.abs(puts[1].writtenAt - clock.wallMs() - 2000) < 50);
  }),
);

/** The session of a request that has only read it. */
const viewed = (fields = {}, { isSaved = false, generation = 'g1' } = {}) =>
  Object.assign(
    Object.create({ isModified: () => false, isSaved: () => isSaved }),
    sessionOf(generation, fields),
  );

const ALWAYS = { touchAfterMs: 0 };

generations('a touch never undoes a concurrent save, logout or regeneration', async () => {
  const results = {
    save: sessionOf('g1', { count: 1 }),
    regenerate: sessionOf('g2'),
    destroy: null,
  };
  // Between sites, both conditional puts succeed.
  const twoSites = { sites: ['eu', 'eu', 'eu', 'us', 'us', 'us'], siteDelayMs: 50 };
  const race = async (cluster, { skewMs = 2000, ageMs = 0, prefix = ORDINARY }) => {
    const viewer = serverOf(cluster, { skewMs, prefix, ...ALWAYS });
    const other = serverOf(cluster, { at: 3, skewMs: -skewMs, prefix });
    const creator = serverOf(cluster, { skewMs: -ageMs, prefix });
    const changes = { ...other, save: (sid) => other.save(sid, { count: 1 }) };
    for (const [change, result] of Object.entries(results)) {
      const sid = `${change} ${skewMs} ${ageMs}`;
      await creator.create(sid);
      await cluster.after(200);
      await Promise.all([viewer.replace(sid, 'g1', viewed()), changes[change](sid)]);
      await cluster.after(200);
      assert.deepEqual(await viewer.get(sid), result, prefix + sid);
    }
  };
  const raceAll = async (cluster) => {
    await cluster.after(5000);
    const ages = [0, 330_000, 600_000].map((ageMs) => ({ ageMs }));
    for (const condition of [...ages, { skewMs: -2000 }, { prefix: STRONG }])
      await race(cluster, condition);
  };
  await simulated(raceAll, 6, [], [{ prefix: STRONG, home: 'eu' }], twoSites);
});

generations('a touch obeys touchAfterMs, and writes only its cookie', () =>
  simulated(async (cluster) => {
    const { clock, call, get, replace, destroy, puts } = serverOf(cluster);
    const cookieOf = (more) => ({ expires: new Date(clock.wallMs() + 3_600_000), ...more });
    const view = async (more) => {
      const originalExpires = (await get('a'))?.cookie.expires;
      return replace('a', 'g1', viewed({ cookie: cookieOf({ originalExpires, ...more }) }));
    };
    await call('set', 'a', sessionOf('g1', { cookie: cookieOf(), user: 'ada' }));
    for (const [afterMs, more, written] of [
      [1000, {}, 1],
      [36_000, {}, 2],
      [1000, {}, 2],
      [0, { secure: true }, 3],
    ]) {
      clock.skewMs += afterMs;
      assert.deepEqual([await view(more), puts.length], ['ok', written]);
    }
    const { user, cookie } = await get('a');
    assert.deepEqual([user, cookie.secure], ['ada', true]);
    await destroy('a');
    assert.equal(await view(), 'ENOENT');
  }),
);

generations('a touch that meets a save keeps that save, and still writes its cookie', () =>
  simulated(async (cluster) => {
    const [one, other] = [0, 1].map((at) => serverOf(cluster, { at }));
    const cookie = { maxAge: 60_000 };
    await one.create('a');
    beforePuts(one, 1, () => other.save('a', { count: 1 }).then(() => cluster.after(50)));
    await one.replace('a', 'g1', viewed({ cookie }));
    assert.deepEqual(await other.get('a'), sessionOf('g1', { count: 1, cookie }));
  }),
);

generations('a touch does not stand in for a queued save', () =>
  simulated(async (cluster) => {
    const server = serverOf(cluster, ALWAYS);
    await server.create('a');
    beforePuts(server, 1, () => cluster.after(50));
    await Promise.all([
      server.save('a', { count: 1 }),
      server.save('a', { count: 2 }),
      server.replace('a', 'g1', viewed()),
    ]);
    assert.equal((await server.get('a')).count, 2);
  }),
);

generations(
  'a session that looks unmodified is written if it was saved, regenerated or ended',
  () =>
    simulated(async (cluster) => {
      const { create, replace, get } = serverOf(cluster);
      await create('a');
      await replace('a', 'g1', viewed({ count: 1 }, { isSaved: true }));
      assert.equal((await get('a')).count, 1);

      // The request takes a change back while its save is in flight.
      const session = Object.assign(viewed({ count: 2 }), {
        isModified: () => session.count !== 1,
      });
      const saving = replace('a', 'g1', session);
      session.count = 1;
      await Promise.all([saving, replace('a', 'g1', session)]);
      assert.equal((await get('a')).count, 1);

      await replace('a', 'g1', viewed({}, { generation: 'g2' }));
      assert.deepEqual(await get('a'), sessionOf('g2'));
      await replace('a', 'g2', viewed({ cookie: { maxAge: 0 } }, { generation: 'g2' }));
      assert.equal(await get('a'), null);
    }),
);

generations.run();
