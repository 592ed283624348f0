/** Logouts during requests that change their session (RULES A29), on simulated nodes and clocks. */
import * as assert from 'node:assert/strict';
import { promisify } from 'node:util';
import { coterieStore } from '../../src/client/express-session.ts';
import { suite } from '../suite.ts';
import { simulated, simulatedStrong } from './simulated.ts';

const logouts = suite('logouts during requests');
const PREFIXES = ['session:', 's:'];

/** Like express-session, it gives a request a new object with the loaded data. */
class Store {
  createSession(_request, data) {
    return { ...data };
  }
}

class Session {
  cookie = { maxAge: 3_600_000 };
}

const serverOf = (cluster, { at = 0, skewMs = 0, prefix = 'session:' } = {}) => {
  const connection = cluster.connect(at, skewMs);
  const store = new (coterieStore({ Store, Session }))(connection.client, { prefix });
  const [get, set, destroy] = ['get', 'set', 'destroy'].map((name) =>
    promisify(store[name].bind(store)),
  );
  return {
    ...connection,
    get,
    set,
    destroy,
    logIn: (sid, maxAge = 3_600_000) => set(sid, { cookie: { maxAge }, user: 'ada' }),
    load: async (sid) => store.createSession({}, await get(sid)),
  };
};

const twoServers = (cluster, prefix, skewMs = 0, otherAt = 1) => [
  serverOf(cluster, { prefix, skewMs }),
  serverOf(cluster, { prefix, skewMs: -skewMs, at: otherAt }),
];

logouts('a session that was deleted during its request is not saved', () =>
  simulatedStrong(async (cluster) => {
    for (const prefix of PREFIXES) {
      const [one, other] = twoServers(cluster, prefix, 2000);
      const ends = {
        destroy: other.destroy,
        'own destroy': one.destroy,
        delete: (sid) => other.client.delete(prefix + sid),
      };
      for (const [sid, end] of Object.entries(ends)) {
        await one.logIn(sid);
        const [session, data] = [await one.load(sid), await one.get(sid)];
        await end(sid);
        await cluster.after(2500);
        await one.set(sid, session);
        await one.set(sid, data);
        assert.equal(await other.get(sid), null, prefix + sid);
      }
    }
  }),
);

const race = async (cluster, [saver, ender], latesMs) => {
  let saves = 0;
  for (const lateMs of latesMs) {
    const sid = `late ${lateMs}`;
    await saver.logIn(sid);
    await cluster.after(200);
    const session = await saver.load(sid);
    saver.puts.length = 0;
    await Promise.all([
      cluster.after(-lateMs).then(() => saver.set(sid, session)),
      cluster.after(lateMs).then(() => ender.destroy(sid)),
    ]);
    saves += saver.puts.length;
    await cluster.after(200);
    assert.deepEqual([await saver.get(sid), await ender.get(sid)], [null, null], sid);
  }
  assert.ok(saves > 0, 'some saves missed the logout');
};

logouts('a save whose read has just missed the logout loses to it', async () => {
  const latesMs = Array.from({ length: 17 }, (_, at) => at / 2 - 4);
  for (const prefix of PREFIXES)
    for (const skewMs of [0, 900, -900])
      await simulatedStrong((cluster) =>
        race(cluster, twoServers(cluster, prefix, skewMs), latesMs),
      );
});

logouts('so does a save in another site', () =>
  simulated(
    (cluster) => race(cluster, twoServers(cluster, 'session:', 500, 3), [-90, -40, -10, 0, 40]),
    6,
    [],
    [],
    { sites: ['eu', 'eu', 'eu', 'us', 'us', 'us'], siteDelayMs: 50 },
  ),
);

logouts('a new login is saved right after a logout, also beside a save that is dropped', () =>
  simulatedStrong(async (cluster) => {
    for (const prefix of PREFIXES) {
      const [one, other] = twoServers(cluster, prefix);
      await one.logIn('a');
      const [old, fresh] = [await one.load('a'), { cookie: {}, user: 'bob' }];
      await other.destroy('a');
      await other.destroy('b');
      await Promise.all([one.set('a', old), one.set('a', fresh), one.set('a', old)]);
      await one.set('b', old);
      assert.deepEqual([await other.get('a'), await other.get('b')], [fresh, old]);
    }
  }),
);

logouts('a login that is queued behind a logout is saved even if its read misses the logout', () =>
  simulated(async (cluster) => {
    const { link, logIn, destroy, get } = serverOf(cluster);
    await logIn('a');
    const { send } = link;
    let first;
    link.send = (request, reply) => {
      if (request.type !== 'get') return send(request, reply);
      if (first !== undefined) return reply(first);
      send(request, (answer) => reply((first = answer)));
    };
    await Promise.all([destroy('a'), logIn('a')]);
    link.send = send;
    assert.equal((await get('a'))?.user, 'ada');
  }),
);

logouts('a session that expired during its request is saved', () =>
  simulatedStrong(async (cluster) => {
    for (const prefix of PREFIXES) {
      for (const [skewMs, isRenewed] of [[0], [-4000], [0, true]]) {
        const [one, other] = [serverOf(cluster, { prefix, skewMs }), serverOf(cluster, { prefix })];
        await other.logIn('a', 1000);
        const session = await one.load('a');
        if (isRenewed) await other.logIn('a', 1000);
        await cluster.after(1100);
        assert.equal(await other.get('a'), null);
        session.cookie.maxAge = isRenewed ? 1000 : 60_000;
        await one.set('a', session);
        assert.deepEqual(await other.get('a'), session);
      }
    }
  }),
);

logouts('a logout stays in the last seconds of a session', () =>
  simulated(async (cluster) => {
    const [one, other] = twoServers(cluster, 'session:');
    await one.logIn('a', 3000);
    await cluster.after(2500);
    const session = await one.load('a');
    await other.destroy('a');
    await cluster.after(1000);
    await one.set('a', session);
    assert.equal(await other.get('a'), null);
  }),
);

logouts('overlapping saves of a strong session all succeed', () =>
  simulatedStrong(async (cluster) => {
    const servers = [0, 1, 2, 0, 1, 2].map((at) => serverOf(cluster, { at, prefix: 's:' }));
    await servers[0].logIn('a');
    const browse = async ({ load, set }) => {
      for (let page = 0; page < 20; page++) await set('a', await load('a'));
    };
    await Promise.all([...servers, ...servers].map(browse));
  }),
);

logouts('a logout is dated today if a node refuses a later date, and so is the next login', () =>
  simulated(async (cluster) => {
    const [one, other] = twoServers(cluster, 'session:');
    const { send } = one.link;
    const message = 'dated ahead';
    one.link.send = (request, reply) => {
      const now = Math.floor(one.clock.wallMs());
      if (!(request.writtenAt > now + 1000)) return send(request, reply);
      reply({ type: 'failed', code: 'BAD_TIMESTAMP', message, details: { now } });
    };
    await one.logIn('a');
    await one.destroy('a');
    assert.deepEqual([await other.get('a'), one.puts.length], [null, 3]);
    await other.destroy('a');
    await one.logIn('a');
    assert.equal((await other.get('a')).user, 'ada');
  }),
);

logouts('a save is one read and one unconditional put', () =>
  simulated(async (cluster) => {
    const { link, logIn, load, set } = serverOf(cluster);
    await logIn('a');
    const session = await load('a');
    const [{ send }, sent] = [link, []];
    link.send = (request, reply) => (
      sent.push(request.onlyIf ?? request.type),
      send(request, reply)
    );
    await set('a', session);
    assert.deepEqual(sent, ['get', 'put']);
  }),
);

logouts("a new session that its request has saved does not return, unlike a program's object", () =>
  simulatedStrong(async (cluster) => {
    for (const prefix of PREFIXES) {
      const [one, other] = twoServers(cluster, prefix);
      for (const [sid, session] of Object.entries({
        own: new Session(),
        plain: { ...new Session() },
      })) {
        await one.set(sid, session);
        await one.set(sid, Object.assign(session, { user: 'ada' }));
        assert.equal((await other.get(sid)).user, 'ada');
        await other.destroy(sid);
        await one.set(sid, session);
        assert.equal((await other.get(sid)) === null, sid === 'own', prefix + sid);
      }
    }
  }),
);

logouts('a new session that has merely expired since its first save is saved again', () =>
  simulated(async (cluster) => {
    const [one, other] = twoServers(cluster, 'session:');
    const session = Object.assign(new Session(), { cookie: { maxAge: 300 } });
    await one.set('brief', session);
    await cluster.after(400);
    await one.set('brief', Object.assign(session, { cookie: { maxAge: 60_000 } }));
    assert.notEqual(await other.get('brief'), null);
  }),
);

logouts.run();
