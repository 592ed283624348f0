/** The store for express-session, without express, on simulated nodes and clocks. */
import * as assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { promisify } from 'node:util';
import { coterieStore } from '../../src/client/express-session.ts';
import type { SessionData } from '../../src/client/express-session.ts';
import { suite } from '../suite.ts';
import { simulated } from './simulated.ts';
import type { Simulated } from './simulated.ts';
import { inProcess, value } from './world.ts';

const sessions = suite('the store for express-session');
const DAY_MS = 86_400_000;

type Session = SessionData & { readonly user?: string | null; readonly count?: number };

/** An application server that uses the node `at`, with a clock that is `skewMs` ahead. */
const serverOf = (cluster: Simulated, at = 0, skewMs = 0, options = {}) => {
  const { client, clock, puts, link } = cluster.connect(at, skewMs);
  const store = new (coterieStore({ Store: class {} }))(client, options);
  return {
    client,
    clock,
    puts,
    link,
    call: (name, ...args) => promisify(store[name].bind(store))(...args),
    get: () => promisify(store.get.bind(store))('a') as Promise<Session | null>,
    set: (session: Session) => promisify(store.set.bind(store))('a', session),
    touch: (session: Session) => promisify(store.touch.bind(store))('a', session),
    destroy: () => promisify(store.destroy.bind(store))('a'),
  };
};

const cookie = {};
const ALWAYS = { touchAfterMs: 0 };

sessions('a cookie that lasts until the browser is closed gives the session a day', () =>
  simulated(async (cluster) => {
    const { clock, set, puts } = serverOf(cluster);
    for (const none of [false, null, undefined] as const) {
      await set({ cookie: { maxAge: none, expires: none } });
      assert.ok(Math.abs(Number(puts.at(-1)!.expiresAt) - clock.wallMs() - DAY_MS) < 100);
    }
  }),
);

sessions('a session without a cookie lasts a day, and is listed and cleared like any other', () =>
  simulated(async (cluster) => {
    const { get, set, touch, call, puts } = serverOf(cluster, 0, 0, ALWAYS);
    for (const session of [{ user: 'ada', cookie: null }, {}, { user: 'ada' }]) {
      await set(session);
      await touch(session);
      await call('compareAndSet', 'a', 'a', session);
      assert.deepEqual([await get(), await call('all')], [session, [{ ...session, id: 'a' }]]);
    }
    assert.deepEqual(
      puts.map(({ ttlMs }) => ttlMs),
      Array(9).fill(DAY_MS),
    );
    await call('clear');
    assert.deepEqual([await get(), await call('length')], [null, 0]);
  }),
);

sessions('a touch without a cookie keeps the stored one, and its lifetime', () =>
  simulated(async (cluster) => {
    const { get, set, touch, puts } = serverOf(cluster, 0, 0, ALWAYS);
    await set({ cookie: { maxAge: 5000 } });
    await touch({});
    assert.deepEqual([await get(), puts[1].ttlMs], [{ cookie: { maxAge: 5000 } }, 5000]);
  }),
);

sessions('a ttlMs that is unset, zero or negative means a day, and any other is kept', () =>
  simulated(async (cluster) => {
    const lifeOf = async (ttlMs) => {
      const { get, set, puts } = serverOf(cluster, 0, 0, { ttlMs });
      await set({ cookie });
      await cluster.after(10);
      assert.deepEqual(await get(), { cookie }, `ttlMs: ${ttlMs}`);
      return puts[0].ttlMs ?? puts[0].expiresAt;
    };
    for (const none of [0, null, undefined, NaN, -1, -Infinity, false, '', '0'])
      assert.equal(await lifeOf(none), DAY_MS);
    for (const ttlMs of [5000, 4999.5, '5000']) assert.equal(await lifeOf(ttlMs), 5000);
    assert.equal(await lifeOf(Infinity), 'never');
    await assert.rejects(lifeOf('30m'), { code: 'BAD_ARGUMENT', message: /ttlMs/ });
  }),
);

sessions('a session that is read and set again ends when its cookie does', () =>
  simulated(async (cluster) => {
    const { clock, get, set, touch, puts } = serverOf(cluster);
    for (const lifeMs of [30 * DAY_MS, 2000]) {
      const expires = new Date(clock.wallMs() + lifeMs);
      await set({ cookie: { expires } });
      await set((await get())!);
      await touch((await get())!);
      for (const put of puts.splice(0)) assert.ok(Math.abs(Number(put.expiresAt) - +expires) < 100);
    }
    cluster.world.clock.advance(2100);
    assert.equal(await get(), null);
  }),
);

sessions('it is a store of its module, also for a compiler that knows that one', () => {
  // As @types/express-session has it.
  abstract class Store extends EventEmitter {
    abstract destroy(sid: string, done?: (error?: unknown) => void): void;
  }
  const store: Store = new (coterieStore({ Store }))(inProcess([]).store);
  assert.ok(store instanceof Store);
});

sessions('a stored value that is no session is told as an error', async () => {
  const store = new (coterieStore({ Store: class {} }))(inProcess([value('{"cookie":')]).store);
  const error = await new Promise((done) => store.get('a', done));
  assert.match(String(error), /not JSON/);
});

sessions('no change is lost between two servers, however far their clocks differ', async () => {
  for (const skewMs of [200, -200, 20 * 60_000, -DAY_MS / 4]) {
    await simulated(async (cluster) => {
      const servers = [serverOf(cluster, 0, skewMs), serverOf(cluster, 1)] as const;
      for (let count = 1; count <= 10; count++) {
        const { get, set } = servers[count % 2]!;
        await set({ cookie, user: 'alice', count: ((await get())?.count ?? 0) + 1 });
      }
      for (const [one, other] of [servers, servers.toReversed()]) {
        await one.set({ ...(await one.get())!, user: 'alice' });
        await other.set({ ...(await other.get())!, user: null });
        assert.deepEqual(await one.get(), { cookie, user: null, count: 10 }, `${skewMs} ms`);
      }
      for (const [one, other] of [servers, servers.toReversed()]) {
        await one.set({ cookie, user: 'bob' });
        assert.equal((await other.get())?.user, 'bob');
        await other.destroy();
        assert.equal(await one.get(), null);
      }
    });
  }
});

sessions('a touch beats neither a set nor a destroy by a clock that is behind', async () => {
  let siblings = 0;
  for (const change of ['set', 'destroy'] as const) {
    await simulated(async (cluster) => {
      const [ahead, behind] = [serverOf(cluster, 0, 2000, ALWAYS), serverOf(cluster, 1, -2000)];
      for (let lateMs = -4; lateMs <= 4; lateMs += 0.5) {
        await ahead.set({ cookie, user: 'alice' });
        await Promise.all([
          cluster.after(-lateMs).then(() => ahead.touch({ cookie })),
          cluster.after(lateMs).then(() => behind[change]({ cookie, user: null })),
        ]);
        assert.equal((await ahead.get())?.user ?? null, null, `${change} ${lateMs} ms later`);
        // Both were written, and only their dates decide.
        const { values } = await ahead.client.get('session:a', { lastWriteWins: false });
        siblings += values.length - (change === 'set' ? 1 : 0);
      }
    });
  }
  assert.ok(siblings > 0, 'some touches were concurrent');
});

sessions('a touch never undoes db.delete, whatever the clock of the deleter says', async () => {
  for (const skewMs of [0, 2000, -2000]) {
    await simulated(async (cluster) => {
      const [server, deleter] = [serverOf(cluster, 0, 0, ALWAYS), serverOf(cluster, 1, skewMs)];
      let undone = 0;
      for (let lateMs = -4; lateMs <= 4; lateMs += 0.5) {
        await server.set({ cookie });
        await Promise.all([
          cluster.after(-lateMs).then(() => server.touch({ cookie })),
          cluster.after(lateMs).then(() => deleter.client.delete('session:a')),
        ]);
        if ((await server.get()) !== null) undone += 1;
      }
      assert.equal(undone, 0, `with a skew of ${skewMs} ms`);
    });
  }
});

sessions('a touch renews the cookie that is stored, and nothing else', () =>
  simulated(async (cluster) => {
    const { clock, get, set, touch, puts } = serverOf(cluster);
    await set({ cookie: { maxAge: 1000 }, user: 'alice' });
    await touch({ cookie: { maxAge: 60_000 }, user: 'as this request read it' });
    assert.ok(Math.abs(Number(puts[1]!.expiresAt) - clock.wallMs() - 60_000) < 100);
    assert.deepEqual(await get(), { cookie: { maxAge: 60_000 }, user: 'alice' });
  }),
);

sessions('a touch counts as old as the save that it renews, or as can be retried', () =>
  simulated(async (cluster) => {
    const { clock, set, touch, puts } = serverOf(cluster, 0, 0, ALWAYS);
    await set({ cookie });
    clock.skewMs += 7000;
    await touch({ cookie });
    assert.equal(puts[1]!.writtenAt, puts[0]!.writtenAt);
    clock.skewMs += 600_000;
    await touch({ cookie });
    assert.ok(Math.abs(clock.wallMs() - puts[2]!.writtenAt - 300_000) < 100);
  }),
);

sessions('set stores the session as it was at the call, even if the client closes next', () =>
  simulated(async (cluster) => {
    const { client, set } = serverOf(cluster);
    const session = { cookie, count: 1 };
    const saved = set(session);
    session.count = 2;
    await Promise.all([saved, client.close()]);
    assert.equal((await serverOf(cluster).get())?.count, 1);
  }),
);

sessions('with one owner left, nothing is read from it and nothing is written', () =>
  simulated(async (cluster) => {
    const { get, set, touch, destroy, puts } = serverOf(
      cluster,
      await cluster.leaveOneOwner('session:a'),
    );
    for (const call of [get, set, touch, destroy]) {
      await assert.rejects(call({ cookie }), { name: 'CoterieError', retryable: true });
    }
    assert.deepEqual(puts, []);
  }, 5),
);

sessions(
  'a view is one read, until it would add a hundredth of the lifetime or a minute',
  async () => {
    for (const [lifeMs, dueMs] of [
      [100_000, 1000],
      [DAY_MS, 60_000],
    ]) {
      await simulated(async (cluster) => {
        const { clock, link, get, set, touch } = serverOf(cluster);
        const session = () => ({ cookie: { expires: new Date(clock.wallMs() + lifeMs) } });
        const { send } = link;
        const viewAfter = async (ms) => {
          const sent = [];
          link.send = (request, reply) => (sent.push(request.type), send(request, reply));
          clock.skewMs += ms;
          await get();
          await touch(session());
          return sent.join(' ');
        };
        await set(session());
        assert.equal(await viewAfter(dueMs - 200), 'get');
        assert.equal(await viewAfter(200), 'get get put');
        assert.equal(await viewAfter(0), 'get');
        await serverOf(cluster, 1).destroy();
        assert.equal(await get(), null);
      });
    }
  },
);

sessions('a touch that changes the cookie or shortens the session is written', () =>
  simulated(async (cluster) => {
    const { clock, get, set, touch } = serverOf(cluster);
    const endIn = (ms) => new Date(clock.wallMs() + ms).toISOString();
    for (const [lifeMs, more] of [
      [DAY_MS, { secure: true }],
      [DAY_MS - 500, {}],
    ]) {
      await set({ cookie: { expires: endIn(DAY_MS) } });
      await get();
      const next = { cookie: { expires: endIn(lifeMs), ...more } };
      await touch(next);
      assert.deepEqual(await get(), next);
    }
  }),
);

sessions('no touch is skipped for a read that a write has outdated', async () => {
  const [long, brief] = [{ cookie: { maxAge: DAY_MS } }, { cookie: { maxAge: 5000 } }];
  for (const write of ['set', 'touch', 'destroy']) {
    for (const read of ['before', 'around', 'during']) {
      await simulated(async (cluster) => {
        const server = serverOf(cluster);
        const { link, get, set, touch } = server;
        await set(long);
        const { send } = link;
        link.send = (request, reply) => {
          link.send = send;
          send(request, (it) => cluster.after(read === 'around' ? 200 : 0).then(() => reply(it)));
        };
        if (read === 'before') await get();
        await Promise.all([
          read === 'around' && get(),
          server[write](brief),
          read === 'during' && get(),
        ]);
        if (write === 'destroy') await serverOf(cluster, 1).set(brief);
        await touch(long);
        assert.deepEqual(await get(), long, `a read ${read} a ${write}`);
      });
    }
  }
});

sessions('overlapping views of one session stop writing once it is renewed', () =>
  simulated(async (cluster) => {
    const { clock, get, set, touch, puts } = serverOf(cluster);
    await set({ cookie });
    clock.skewMs += 60_000;
    const browse = async (_, tab) => {
      for (let view = 0; view < 20; view++) {
        await get();
        await cluster.after(tab);
        await touch({ cookie });
      }
    };
    await Promise.all(Array.from({ length: 10 }, browse));
    assert.ok(puts.length > 1 && puts.length <= 11, `${puts.length} puts`);
  }),
);

sessions('all, length and clear cover every session of the prefix, and nothing else', () =>
  simulated(async (cluster) => {
    await cluster.after(5000);
    const { client, call } = serverOf(cluster);
    const other = serverOf(cluster, 1, 0, { prefix: 'other:' });
    const ids = Array.from({ length: 140 }, (_, index) => `ü${100 + index}`);
    await Promise.all(ids.map((id) => call('set', id, { cookie, user: id })));
    await call('destroy', ids.pop());
    await call('set', 'expired', { cookie: { maxAge: 1 } });
    await other.set({ cookie });
    const strangers = ['text', 'null', '7', '{"savedAtMs":1}', '{"session":{"cookie":{}}}'];
    for (const text of strangers) await client.put(`session:${text}`, text);
    await client.put('session:binary', Uint8Array.of(255));
    await client.setOf('session:set').add('a');

    const listed = (await call('all')).sort((a, b) => a.id.localeCompare(b.id));
    assert.deepEqual(
      listed,
      ids.map((id) => ({ cookie, user: id, id })),
    );
    assert.equal(await call('length'), ids.length);
    await call('clear');
    assert.deepEqual([await call('all'), await call('length')], [[], 0]);
    assert.deepEqual(await other.get(), { cookie });
    const left = [];
    for await (const key of client.scan({ prefix: 'session:' })) left.push(key);
    assert.equal(left.length, strangers.length + 2);
  }),
);

sessions('clear rejects an empty prefix, and deletes nothing', () =>
  simulated(async (cluster) => {
    const { call, set } = serverOf(cluster, 0, 0, { prefix: '' });
    await set({ cookie });
    await assert.rejects(call('clear'), { code: 'BAD_ARGUMENT', message: /with a prefix/ });
    assert.equal(await call('length'), 1);
  }),
);

sessions('a session that cannot be read fails all, length and clear', () =>
  simulated(async (cluster) => {
    const { call, set, link } = serverOf(cluster);
    await set({ cookie });
    const { send } = link;
    const refusal = { type: 'failed', code: 'FORBIDDEN', message: 'no', details: {} };
    link.send = (request, reply) =>
      ['ring', 'scan'].includes(request.type) ? send(request, reply) : reply(refusal);
    for (const name of ['all', 'length', 'clear'])
      await assert.rejects(call(name), { code: 'FORBIDDEN' });
  }),
);

sessions('a touch at the same moment does not undo clear', () =>
  simulated(async (cluster) => {
    const [admin, server] = [serverOf(cluster), serverOf(cluster, 1, 0, ALWAYS)];
    await server.set({ cookie });
    const { send } = admin.link;
    // The touch lands between the read and the write of the delete.
    admin.link.send = async (request, reply) => {
      if (request.type === 'put') await server.touch({ cookie });
      send(request, reply);
    };
    await admin.call('clear');
    assert.equal(server.puts.length, 2);
    assert.equal(await server.get(), null);
  }),
);

sessions.run();
