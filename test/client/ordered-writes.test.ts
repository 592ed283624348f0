/** The writes of the Keyv and session stores that nobody awaits, on keys of every kind. */
import * as assert from 'node:assert/strict';
import { READ_NEWEST, asNewest } from '../../src/client/newest-writes.ts';
import { orderedWritesOf } from '../../src/client/ordered-writes.ts';
import { pick } from '../../src/sim/runtime/random.ts';
import { suite } from '../suite.ts';
import { askOverWire } from './over-wire.ts';
import { simulated } from './simulated.ts';

const ordered = suite('ordered writes');
const FROM = Number(process.env.TEST_FROM ?? 1);
const COUNT = Number(process.env.TEST_SEEDS ?? 4);
const STRONG = [{ prefix: 'strong:', home: 'default' }];

/** Each prepares a key, and returns whether the key then has a value. */
const KINDS = {
  missing: async () => false,
  plain: (db, key) => db.put(key, 'old').then(() => true),
  typed: (db, key) => db.set(key, 'old').then(() => true),
  deleted: (db, key) => KINDS.typed(db, key).then(() => db.delete(key).then(() => false)),
  strong: (db, key) => db.put(key, 'old').then(() => true),
};

const writeOf = (type, text) => asNewest({ type, valueAt: () => text, ttlMs: undefined });

/** Makes the calls, and compares their results and the key with those of one call after another. */
const check = async ({ db, other, key, isFound, types, pause }) => {
  const calls = [];
  for (const [at, type] of types.entries()) {
    calls.push(orderedWritesOf(db).write(key, writeOf(type, `${at}`)));
    if (pause) await pause();
  }
  const found = [isFound, ...types.map((type) => type === 'put')];
  const what = `${key}: ${types.join(', ')}`;
  assert.deepEqual(await Promise.all(calls), found.slice(0, -1), what);
  const read = await other.get(key, { ...READ_NEWEST, r: 3 });
  assert.equal(read.text(), found.at(-1) ? `${types.length - 1}` : undefined, what);
};

/** Delays each request of a client by `delayMs(request)`, and sends it to the node `nodeAt()`. */
const reroute = ({ world, after }, link, delayMs, nodeAt = () => 0) => {
  link.send = (request, reply) =>
    void after(delayMs(request)).then(() =>
      askOverWire(world, world.hosts[nodeAt()], request, reply),
    );
};

const ordersOf = (length) =>
  length === 0
    ? [[]]
    : ordersOf(length - 1).flatMap((types) => [
        [...types, 'put'],
        [...types, 'delete-if-found'],
      ]);

ordered('every order of up to five calls holds, whether puts or deletes are slow', () =>
  simulated(
    async (cluster) => {
      const other = cluster.connect(1).client;
      const orders = [2, 3, 4, 5].flatMap(ordersOf);
      for (const isDeleteSlow of [true, false]) {
        const { client: db, link } = cluster.connect(0);
        reroute(cluster, link, ({ type, value }) =>
          type === 'put' && (value === 'tombstone') === isDeleteSlow ? 20 : 0,
        );
        for (const [kind, prepare] of Object.entries(KINDS)) {
          const checks = orders.map(async (types, at) => {
            const key = `${kind}:${isDeleteSlow}:${at}`;
            await check({ db, other, key, isFound: await prepare(other, key), types });
          });
          await Promise.all(checks);
        }
      }
    },
    3,
    [],
    STRONG,
  ),
);

ordered('random calls keep their order, whatever the delays, the nodes and the clock', async () => {
  for (let seed = FROM; seed < FROM + COUNT; seed++) {
    const play = async (cluster) => {
      const random = cluster.world.random('calls');
      const other = cluster.connect(1).client;
      const delayMs = () => pick(random, [0, 0, 1, 5, 30]) * random.fraction();
      const checks = Array.from({ length: 40 }, async (_, at) => {
        const { client: db, link } = cluster.connect(0, pick(random, [0, 2000, -2000]));
        reroute(cluster, link, delayMs, () => random.integer(4));
        const kind = pick(random, Object.keys(KINDS));
        const key = `${kind}:${at}`;
        const types = Array.from({ length: 2 + random.integer(12) }, () =>
          pick(random, ['put', 'put', 'delete', 'delete-if-found']),
        );
        const pause = () => random.integer(2) === 0 && cluster.after(delayMs());
        await check({ db, other, key, isFound: await KINDS[kind](other, key), types, pause });
      });
      await Promise.all(checks);
    };
    await simulated(play, 4, [], STRONG, { seed }).catch((cause) => {
      throw new Error(`seed ${seed}: ${cause.message}`, { cause });
    });
  }
});

ordered('a put replaces a counter or a collection if a queued delete is before it', () =>
  simulated(async ({ connect }) => {
    const { client: db } = connect(0);
    await db.increment('counter');
    await db.setOf('set').add('a');
    for (const key of ['counter', 'set']) {
      const calls = ['put', 'delete', 'put', 'put'].map((type, at) =>
        orderedWritesOf(db).write(key, writeOf(type, `${at}`)),
      );
      const codes = (await Promise.allSettled(calls)).map(({ reason }) => reason?.code);
      assert.deepEqual(codes, ['WRONG_TYPE', undefined, undefined, undefined]);
      assert.equal((await db.get(key)).text(), '3');
    }
  }),
);

ordered('a put follows a delete even if the clock is behind and reads are stale', () =>
  simulated(async ({ connect }) => {
    const { client: other } = connect(1);
    const { client: db, link } = connect(0, -2000);
    const { send } = link;
    const firstReads = new Map();
    link.send = (request, reply) =>
      send(request, (answer) => {
        if (request.type !== 'get') return reply(answer);
        if (!firstReads.has(request.key)) firstReads.set(request.key, answer);
        reply(firstReads.get(request.key));
      });
    for (const kind of ['plain', 'typed']) {
      for (let at = 0; at < 10; at++) {
        const key = `${kind}:${at}`;
        await KINDS[kind](other, key);
        const writes = orderedWritesOf(db);
        await Promise.all(
          ['put', 'delete', 'put'].map((it, n) => writes.write(key, writeOf(it, `${n}`))),
        );
        assert.equal((await other.get(key, READ_NEWEST)).text(), '2', key);
      }
    }
  }),
);

ordered.run();
