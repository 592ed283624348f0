/** The store for Keyv, without Keyv: what it asks of the nodes, and the order of its writes. */
import * as assert from 'node:assert/strict';
import { KeyvCoterie } from '../../src/client/keyv.ts';
import { suite } from '../suite.ts';
import { simulated, simulatedStrong } from './simulated.ts';
import { APPLIED, inProcess, value } from './world.ts';

const keyv = suite('the store for Keyv');

keyv('to delete finds what a get finds: the newest, even if an older sibling lives', async () => {
  const { heard, store: client } = inProcess([value(), value(), value('v'), APPLIED]);
  const store = new KeyvCoterie(client);
  assert.deepEqual([await store.has('k'), await store.delete('k')], [false, false]);
  assert.equal(await store.delete('k'), true);
  const modes = heard.map((request) => 'mode' in request && request.mode);
  assert.deepEqual(modes, Array(4).fill('last-write-wins'), 'the delete itself, too');
});

keyv('a delete that reads a tombstone writes it again, since it may lack a quorum', async () => {
  const { heard, store: client } = inProcess([{ ...value(), state: 'deleted' }, APPLIED]);
  assert.equal(await new KeyvCoterie(client).delete('k'), false);
  assert.equal(heard[1]?.value, 'tombstone');
});

keyv('set and delete come after what is stored, however far the clocks differ', async () => {
  for (const skewMs of [200, -200, 20 * 60_000, -86_400_000]) {
    await simulated(async ({ connect }) => {
      const stores = [connect(0, skewMs), connect(1)].map(({ client }) => new KeyvCoterie(client));
      for (const [one, other] of [stores, stores.toReversed()]) {
        await one.set('k', 'first');
        await other.set('k', 'second');
        assert.equal(await one.get('k'), 'second');
        assert.equal(await one.delete('k'), true);
        await other.set('k', 'third');
        assert.equal(await one.get('k'), 'third');
        await one.set('k', 'fourth');
        assert.equal(await other.delete('k'), true);
        assert.equal(await one.get('k'), undefined);
      }
    });
  }
});

keyv('writes of one key that nobody awaits take effect in the order of the calls', async () => {
  for (const skewMs of [2000, -2000]) {
    await simulated(async ({ connect }) => {
      const store = new KeyvCoterie(connect(0, skewMs).client);
      await Promise.all(Array.from({ length: 100 }, (_, i) => store.set('k', `${i}`)));
      assert.equal(await store.get('k'), '99');
      const calls = [store.delete('k'), store.delete('k'), store.set('k', 'v'), store.delete('k')];
      assert.deepEqual(await Promise.all(calls), [true, false, undefined, true]);
      assert.equal(await store.get('k'), undefined);
    });
  }
});

const sentBy = (puts) => puts.map((put) => Buffer.from(put.value).toString());
const codesOf = async (calls) =>
  (await Promise.allSettled(calls)).map(({ reason }) => reason?.code);

keyv('of the queued writes, only the last delete and the last put after it are sent', () =>
  simulated(async ({ connect }) => {
    const { client, puts } = connect(0);
    const store = new KeyvCoterie(client);
    await Promise.all(
      [...'ab-c-de'].map((it) => (it === '-' ? store.delete('k') : store.set('k', it))),
    );
    assert.deepEqual(sentBy(puts), ['a', 'tombstone', 'e']);
    assert.equal(await store.get('k'), 'e');
  }),
);

keyv('a skipped put fails with its successor', () =>
  simulated(async ({ connect }) => {
    const { client, puts, link } = connect(0, 0, { retriesMax: 0 });
    const [store, { send }] = [new KeyvCoterie(client), link];
    const failure = { type: 'failed', code: 'TIMEOUT', message: '', details: {} };
    link.send = (request, reply) => (puts.length === 2 ? reply(failure) : send(request, reply));
    const codes = await codesOf([...'abc'].map((it) => store.set('k', it)));
    assert.deepEqual(codes, [undefined, 'TIMEOUT', 'TIMEOUT']);
    assert.deepEqual(sentBy(puts), ['a', 'c']);
  }),
);

keyv('a skipped put is sent if its successor has a bad value, and stays before a delete', () =>
  simulatedStrong(async ({ connect }) => {
    const store = new KeyvCoterie(connect(0).client);
    const sets = (key) =>
      [['a'], ['b'], ['c'], ['x'.repeat(2e6)], [7], ['d', NaN]].map((it) => store.set(key, ...it));
    const expected = [
      undefined,
      undefined,
      undefined,
      'VALUE_TOO_LARGE',
      'BAD_ARGUMENT',
      'BAD_ARGUMENT',
    ];
    for (const key of ['k', 's:k']) {
      assert.deepEqual(await codesOf(sets(key)), expected);
      assert.equal(await store.get(key), 'c');
    }
    await codesOf([...sets('other'), store.delete('other')]);
    assert.equal(await store.get('other'), undefined);
  }),
);

keyv('a skipped put does not come back after a later delete', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    const store = new KeyvCoterie(client);
    const large = 'x'.repeat(2e6);
    for (const key of ['set', 'put']) {
      await client[key](key, 'old');
      const sets = [large, 'skipped', large].map((it) => store.set(key, it));
      const codes = await codesOf([...sets, store.delete(key)]);
      assert.deepEqual(codes, ['VALUE_TOO_LARGE', undefined, undefined, undefined]);
      assert.deepEqual([await store.get(key), (await client.get(key)).values], [undefined, []]);
    }
  }),
);

keyv('a skipped put is sent if its successor exceeds a limit of the token or the record', () =>
  simulated(async ({ connect }) => {
    for (const code of ['FORBIDDEN', 'TOO_MANY_SIBLINGS']) {
      const { client, link } = connect(0);
      const [store, { send }] = [new KeyvCoterie(client), link];
      const failure = { type: 'failed', code, message: '', details: {} };
      link.send = (request, reply) =>
        request.value?.length > 1 ? reply(failure) : send(request, reply);
      const codes = await codesOf(['a', 'b', 'long'].map((it) => store.set(code, it)));
      assert.deepEqual([codes, await store.get(code)], [[undefined, undefined, code], 'b']);
    }
  }),
);

keyv('with one owner left, nothing is read from it and nothing is written', () =>
  simulated(async ({ connect, leaveOneOwner }) => {
    const { client, puts } = connect(await leaveOneOwner('k'));
    const store = new KeyvCoterie(client);
    const calls = [store.get('k'), store.getMany(['k']), store.set('k', 'v'), store.delete('k')];
    const results = await Promise.allSettled(calls);
    assert.deepEqual(
      results.map(({ status }) => status),
      Array(4).fill('rejected'),
    );
    assert.deepEqual(puts, []);
  }, 5),
);

const manyKeys = Array.from({ length: 700 }, (_, at) => `k${at}`);

/** Delays each request by `ms`, and returns the most that were in flight at once. */
const slowed = ({ after }, { link }, ms) => {
  const { send } = link;
  const flights = { now: 0, most: 0 };
  link.send = async (request, reply) => {
    flights.most = Math.max(flights.most, ++flights.now);
    await after(ms);
    flights.now -= 1;
    send(request, reply);
  };
  return flights;
};

keyv('a burst outlasts the timeout, sends few keys at a time, and keeps the order', () =>
  simulated(async (cluster) => {
    const connection = cluster.connect(0, 0, { timeoutMs: 1000 });
    const store = new KeyvCoterie(connection.client);
    const flights = slowed(cluster, connection, 200);
    const setting = store.setMany(manyKeys.map((key) => ({ key, value: 'first' })));
    const deleting = store.delete('k698').catch((error) => error);
    await cluster.after(600);
    assert.ok(flights.most <= 256, `${flights.most} requests`);
    const startedMs = cluster.world.clock.nowMs;
    await store.set('k699', 'second');
    assert.ok(cluster.world.clock.nowMs - startedMs < 500, 'a later write does not wait its turn');
    assert.deepEqual([new Set(await setting), await deleting], [new Set([true]), true]);
    assert.deepEqual(await store.getMany(['k697', 'k698', 'k699']), ['first', undefined, 'second']);
  }),
);

keyv('a burst ends after one timeout if no write succeeds', () =>
  simulated(async (cluster) => {
    const connection = cluster.connect(0, 0, { timeoutMs: 1000 });
    const errors = [];
    const store = new KeyvCoterie(connection.client).on('error', ({ code }) => errors.push(code));
    connection.link.send = () => {};
    const startedMs = cluster.world.clock.nowMs;
    const results = await store.setMany(manyKeys.map((key) => ({ key, value: 'v' })));
    assert.deepEqual([new Set(results), errors], [new Set([false]), ['TIMEOUT']]);
    assert.ok(cluster.world.clock.nowMs - startedMs < 1100);
  }),
);

keyv.run();
