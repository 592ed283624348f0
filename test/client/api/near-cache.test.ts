/** The near cache, on simulated nodes. sim/near-cache-seeds.test.ts adds seeded faults. */
import * as assert from 'node:assert/strict';
import { json } from '../../../src/client/datatypes/codecs.ts';
import { KeyvCoterie } from '../../../src/client/keyv.ts';
import { connect as connectTo, startNode } from '../../nodes.ts';
import { signedCluster } from '../../sim/signed-cluster.ts';
import { suite } from '../../suite.ts';
import { loseAnswer, simulatedStrong } from '../simulated.ts';

const near = suite('a near cache');

const keysOf = (count, prefix = 'k') => Array.from({ length: count }, (_, at) => prefix + at);
const warm = async (cache, ...keys) => {
  await cache.getAll(keys);
  await cache.getAll(keys);
};
const textOf = async (cache, key, options) => (await cache.get(key, options)).text();

const story = (name, tell, options) =>
  near(name, () =>
    simulatedStrong(async (cluster) => {
      const { client: db, link, clock } = cluster.connect(0);
      const { send } = link;
      const sent = [];
      link.send = (request, reply) => {
        sent.push(request.type);
        send(request, reply);
      };
      const [cache, other] = [db.nearCache(options), cluster.connect(1).client];
      await tell({ ...cluster, db, link, clock, sent, cache, other });
      await db.close();
      await cluster.after(100);
      assert.equal(cluster.world.hosts[0].node.status().watches.open, 0);
      assert.equal(cache.stats().bytes, 0);
      assert.equal(clock.pending, 0);
    }),
  );

story(
  'misses share a request, and hits follow writes and expiry',
  async ({ cache, sent, other, after }) => {
    for (let round = 0; round < 3; round++) await Promise.all(keysOf(5).map(() => cache.get('k')));
    const { hits, misses, keys } = cache.stats();
    assert.deepEqual([hits, misses, keys], [5, 10, 1]);
    await other.set('k', 'new', { ttlMs: 3000 });
    await after(2500);
    assert.equal(await textOf(cache, 'k'), 'new');
    await after(600);
    assert.equal(await textOf(cache, 'k'), undefined);
    assert.deepEqual(sent, ['get', 'watch']);
  },
);

story('a caller cannot change what another gets', async ({ db, cache }) => {
  await db.setJson('k', [1]);
  const typed = db.as(json()).nearCache();
  const spoil = async () => {
    const read = await cache.get('k');
    assert.ok(read.text() === '[1]' && read.context.some(Boolean));
    read.values.pop().fill(0);
    read.context.fill(0);
    assert.equal((await typed.get('k')).value.pop(), 1);
  };
  for (let round = 0; round < 4; round++) await Promise.all([spoil(), spoil(), spoil()]);
});

story('every kind of own write drops the entry', async ({ db, cache, link }) => {
  const keyv = new KeyvCoterie(db, { prefix: '' });
  const writes = [
    ['a', (key) => db.set(key, '1')],
    ['a', (key) => db.setIfAbsent(key, '2')],
    ['a', (key) => db.modify(key, () => '3')],
    ['a', (key) => db.counterOf(key).increment(1)],
    ['a', (key) => db.expire(key, 60_000)],
    ['a', (key) => db.delete(key)],
    ['b', (key) => db.update(key, () => '1')],
    ['b', (key) => assert.rejects(db.put(key, '2', { ifAbsent: true }))],
    [{ database: 3, name: 'b' }, (key) => db.setMany([[key, '1']])],
    [['g', 'a'], (key) => db.put(key, '1')],
    [['g', 'a'], () => db.deleteRange('g')],
    ['c', (key) => keyv.delete(key)],
    ['c', (key) => keyv.set(key, '1')],
    [
      'd',
      (key) => {
        loseAnswer(link, 'operate');
        return assert.rejects(db.increment(key), { outcome: 'unknown' });
      },
    ],
  ];
  for (const [key, write] of writes) {
    await warm(cache, key);
    assert.equal(cache.stats().keys, 1, String(write));
    await write(key);
    assert.equal(cache.stats().keys, 0, String(write));
  }
  await warm(cache, ...keysOf(9));
  let left = 9;
  for await (const { applied } of db.putMany(keysOf(9).map((key) => ({ key, value: 'v' }))))
    assert.ok(applied && cache.stats().keys <= --left);
});

story(
  'a miss from before an own write is neither shared nor kept',
  async ({ db, cache, link, after }) => {
    const { send } = link;
    for (const type of ['get', 'watch']) {
      if (type === 'watch') await cache.get(type);
      link.send = (request, reply) => {
        link.send = send;
        assert.equal(request.type, type);
        send(request, (answer) => after(500).then(() => reply(answer)));
      };
      const early = textOf(cache, type);
      await after(100);
      await db.set(type, 'mine');
      assert.equal(await textOf(cache, type), 'mine');
      assert.equal(await early, undefined);
      assert.equal(cache.stats().keys, 0);
    }
  },
);

story(
  'callers of a shared miss keep their own signals and deadlines',
  async ({ db, cache, world }) => {
    await db.set('k', 'v');
    const outcomes = (...all) => {
      world.hosts[0].clock.pause(200);
      return Promise.all(all.map((each) => textOf(cache, 'k', each).catch(({ code }) => code)));
    };
    for (const at of [0, 1]) {
      const controller = new AbortController();
      const ended = outcomes(
        ...[{}, {}, { timeoutMs: 50 }].with(at, { signal: controller.signal }),
      );
      controller.abort();
      assert.deepEqual(await ended, ['v', 'v', 'TIMEOUT'].with(at, 'CANCELLED'));
    }
    await warm(cache, 'k');
    assert.deepEqual(await outcomes({ signal: AbortSignal.abort() }, {}), ['CANCELLED', 'v']);
  },
);

story(
  'scans open few watches, and keysMax holds',
  async ({ cache, sent }) => {
    await warm(cache, 'hot');
    await warm(cache, ...keysOf(3));
    sent.length = 0;
    for (const key of [...keysOf(20, 'scan'), ...keysOf(20, 'scan')]) await cache.get(key);
    assert.ok(!sent.includes('watch'));
    for (const key of keysOf(32, 'twice')) await warm(cache, 'hot', key);
    const { keys, hits, evictions } = cache.stats();
    assert.deepEqual([keys, hits], [4, 64]);
    assert.equal(evictions, 5);
  },
  { keysMax: 4 },
);

story(
  'bytesMax holds when values grow, and a larger value evicts nothing',
  async ({ cache, other, after, sent }) => {
    const keysAfter = async (key, bytes) => {
      await other.set(key, 'v'.repeat(bytes));
      await after(100);
      return cache.stats().keys;
    };
    await warm(cache, ...keysOf(3));
    await cache.getAll(keysOf(3));
    assert.equal(await keysAfter('k2', 5000), 2);
    sent.length = 0;
    await warm(cache, 'k2');
    assert.deepEqual(sent, ['get', 'get']);
    assert.equal(await keysAfter('k0', 600), 2);
    assert.equal(await keysAfter('k1', 600), 1);
    for (let change = 0; change < 32; change++) await keysAfter('k1', 1);
    assert.equal(cache.stats().keys, 0, 'a key that is only written is released');
  },
  { bytesMax: 1000 },
);

story(
  'collections, strong keys, sessions and all sites go to get',
  async ({ cache, other, after, connect, world }) => {
    await warm(cache, 's:k', 'set', 'later');
    await other.setOf('set').add('a');
    await after(100);
    await assert.rejects(cache.get('set'), { code: 'WRONG_TYPE' });
    assert.equal(cache.stats().keys, 1);
    await cache.get('filling');
    const filling = cache.get('filling');
    world.hosts[0].node.handler.isStrong = () => true;
    await Promise.all([filling, cache.get('later')]);
    assert.deepEqual([cache.stats().keys, cache.stats().hits], [0, 0]);
    for (const options of [{ session: true }, { scope: 'all' }]) {
      const bypassed = connect(1, 0, options).client.nearCache();
      await warm(bypassed, 'k');
      assert.equal(bypassed.stats().keys, 0);
    }
  },
);

story('a degraded watch is dropped, and not reopened', async ({ cache, world, after, sent }) => {
  await warm(cache, 'k');
  await cache.get('candidate');
  sent.length = 0;
  for (const host of world.hosts.slice(1)) world.crash(host);
  await after(10_000);
  assert.deepEqual(sent, []);
  await warm(cache, 'k', 'candidate');
  assert.equal(cache.stats().keys, 0);
});

story('no entry outlasts a pause of the process', async ({ cache, clock, world }) => {
  for (const how of ['pause', 'sleep']) {
    await warm(cache, how);
    clock[how](3000);
    world.clock.advance(2999);
    await cache.get(how);
    assert.equal(cache.stats().hits, 0);
  }
});

story('a burst of misses queues in the cache', async ({ cache, sent, world, after }) => {
  world.hosts[0].clock.pause(200);
  const pages = Promise.all(keysOf(5).map((page) => cache.getAll(keysOf(30, page))));
  await after(100);
  assert.equal(sent.length, 128);
  await assert.rejects(cache.get('late', { timeoutMs: 20 }), { code: 'TIMEOUT' });
  await after(500);
  assert.equal(sent.length, 151);
  await pages;
});

/** Delays the answers to the requests of `type`. */
const delayAnswers = ({ link, after }, type, ms) => {
  const { send } = link;
  link.send = (request, reply) =>
    send(request, request.type === type ? (it) => after(ms).then(() => reply(it)) : reply);
};
const HASTY = { timeoutMs: 300 };

story('a watch that is too slow for its caller fills the cache all the same', async (cluster) => {
  const { cache, after, connect } = cluster;
  const hasty = connect(1, 0, HASTY);
  for (const [each, link, options] of [
    [cache, cluster.link, HASTY],
    [hasty.client.nearCache(), hasty.link, {}],
  ]) {
    delayAnswers({ link, after }, 'watch', 1000);
    for (const key of keysOf(5)) for (let read = 0; read < 3; read++) await each.get(key, options);
    await after(1100);
    assert.equal(each.stats().keys, 5);
  }
  assert.equal(cluster.sent.filter((type) => type === 'watch').length, 5);
  await hasty.client.close();
});

story('a late watch answers its caller if the get is later still', async (cluster) => {
  const { db, cache } = cluster;
  await db.set('k', 'v');
  for (const type of ['get', 'watch']) delayAnswers(cluster, type, 200);
  for (let read = 0; read < 3; read++) assert.equal(await textOf(cache, 'k', HASTY), 'v');
  assert.equal(cache.stats().hits, 1);
});

story('a watch that outlives its caller is dropped as a miss would be', async (cluster) => {
  const { db, cache, clock, after, world } = cluster;
  delayAnswers(cluster, 'watch', 1000);
  const events = {
    write: () => db.set('write', 'mine'),
    pause: () => after(300).then(() => clock.pause(3000)),
    close: () => cache.close(),
  };
  for (const [key, happen] of Object.entries(events)) {
    for (let read = 0; read < 2; read++) await cache.get(key, HASTY);
    assert.equal(world.hosts[0].node.status().watches.open, 1, key);
    await happen();
    await after(3500);
    assert.deepEqual([cache.stats().keys, world.hosts[0].node.status().watches.open], [0, 0], key);
  }
});

story('unanswered watches are few, and their timeout suspends filling', async (cluster) => {
  const { cache, link, after } = cluster;
  const { send } = link;
  let watches = 0;
  link.send = (request, reply) => (request.type === 'watch' ? watches++ : send(request, reply));
  await cache.getAll(keysOf(50));
  for (const key of keysOf(50)) await cache.get(key, { timeoutMs: 100 });
  assert.equal(watches, 32);
  link.send = send;
  await after(3500);
  await warm(cache, 'k');
  assert.equal(cache.stats().keys, 0);
  await after(3000);
  await warm(cache, 'k');
  assert.equal(cache.stats().keys, 1);
});

story('a node without watches is read with get', async ({ cache, link }) => {
  const { send } = link;
  let refused = 0;
  link.send = (request, reply) => {
    if (request.type !== 'watch') return send(request, reply);
    refused += 1;
    reply({ type: 'failed', code: 'UNKNOWN_OP', message: 'unknown', details: {} });
  };
  for (const key of keysOf(3)) await warm(cache, key);
  assert.equal(refused, 1);
});

story('bad options and a closed cache are refused', async ({ db, cache }) => {
  for (const options of [5, null, { keysMax: 0 }, { keysMax: 1.5 }, { bytesMax: NaN }, { max: 1 }])
    assert.throws(() => db.nearCache(options), { code: 'BAD_ARGUMENT' });
  await warm(cache, 'k');
  await assert.rejects(cache.get('k', { r: 3 }), { code: 'BAD_ARGUMENT' });
  await assert.rejects(cache.get('k', { timeoutMs: 0 }), { code: 'BAD_TIMEOUT' });
  await assert.rejects(cache.getAll('k'), { code: 'BAD_ARGUMENT' });
  await cache.get('filling');
  const filling = cache.get('filling');
  cache.close();
  assert.equal((await filling).state, 'never-seen');
  await assert.rejects(cache.get('k'), { code: 'CANCELLED' });
});

near("the watch limit halves the cache, also for the program's own watch", () =>
  signedCluster(
    async ({ page, tokenOf, after }) => {
      const db = page(tokenOf('42'));
      const cache = db.nearCache();
      const keys = keysOf(12, 'user:42:');
      await warm(cache, ...keys.slice(0, 8));
      await warm(cache, ...keys);
      await warm(cache, ...keys);
      assert.equal(cache.stats().keys, 4);
      await after(30_000);
      await warm(cache, ...keys.slice(0, 8));
      assert.equal(cache.stats().keys, 8);
      assert.equal((await db.watch('room:7:a').next()).value.state, 'never-seen');
      assert.equal(cache.stats().keys, 4);
    },
    { perSubject: { watches: 8 } },
  ),
);

near('a change of token empties the cache', () =>
  signedCluster(async ({ page, tokenOf }) => {
    let token = tokenOf('42');
    const db = page(() => token);
    const cache = db.nearCache();
    await db.get('user:42:a');
    await warm(cache, 'user:42:a');
    await db.renewToken();
    assert.equal(cache.stats().keys, 1);
    token = tokenOf('42', { seconds: 500 });
    await db.renewToken();
    assert.equal(cache.stats().keys, 0);
  }),
);

near('on a real node, hits equal gets, yield to timers, and end with the node', async () => {
  await using node = await startNode();
  await using remote = connectTo(node.url);
  const keys = ['text', 'siblings', 'counter', 'absent'];
  await remote.set('text', 'v');
  for (const value of 'ab') await remote.put('siblings', value);
  await remote.increment('counter');
  const fieldsOf = (reads) => reads.map((read) => ({ ...read, context: undefined }));
  let cache;
  for (const db of [remote, node.client()]) {
    cache = db.nearCache();
    await warm(cache, ...keys);
    assert.deepEqual(
      fieldsOf(await cache.getAll(keys)),
      fieldsOf(await db.getAll(keys, { typed: true })),
    );
    await warm(cache, 'text');
    const turn = { hasEnded: false };
    setImmediate(() => (turn.hasEnded = true));
    for (let reads = 0; !turn.hasEnded; reads++)
      assert.ok((await cache.get('text')) && reads < 50_000);
  }
  await remote.put('siblings', 'c', { context: (await cache.get('siblings')).context });
  assert.equal((await remote.get('siblings')).text(), 'c');
  const stopped = node.stop();
  await assert.rejects(cache.get('text'), { code: 'GOING_AWAY' });
  await stopped;
});

near.run();
