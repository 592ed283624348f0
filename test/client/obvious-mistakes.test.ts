/** Calls that would lose data in silence get an error, and their right relatives still work. */
import * as assert from 'node:assert/strict';
import { runInNewContext } from 'node:vm';
import { addWinsMap, bytes, cbor, json, lastWriteWins, sortKey } from '../../src/client/index.ts';
import { parsePrefixDefaults } from '../../src/node/requests/coordinator/prefix-defaults.ts';
import { suite } from '../suite.ts';
import { simulated, simulatedStrong } from './simulated.ts';

const mistakes = suite('obvious mistakes');
const BAD = { code: 'BAD_ARGUMENT' };
const UNMET = { code: 'CONDITION_NOT_MET', outcome: 'refused' };

const story = (name, body) =>
  mistakes(name, () => simulatedStrong((cluster) => body(cluster.connect(0).client, cluster)));

const sizeOf = async (db, group) => (await Array.fromAsync(db.range(group))).length;
const fill = (db, group, sorts) => db.setMany(sorts.map((sort) => [[group, sort], 'v']));

story('nothing but options counts as options', async (db) => {
  await fill(db, 'g', ['a', 'b', 'c']);
  const others = [
    true,
    () => {},
    Symbol('to'),
    Promise.resolve({ to: 'b' }),
    new Map([['to', 'b']]),
    new URL('http://localhost'),
    /b/,
    [],
    Temporal.Now.instant(),
    runInNewContext('new Set()'),
  ];
  for (const other of others) {
    for (const client of [db, db.as(json())]) {
      await assert.rejects(client.deleteRange('g', other), BAD);
      await assert.rejects(client.set('k', '1', other), BAD);
      await assert.rejects(client.delete(['g', 'a'], other), BAD);
      await assert.rejects(client.get('k', other), BAD);
    }
  }
  await assert.rejects(db.deleteRange('g', others[3]), /found an instance of Promise. Await it/);
  assert.deepEqual([await sizeOf(db, 'g'), (await db.get('k')).state], [3, 'never-seen']);

  class Bounds {
    get to() {
      return 'b';
    }
  }
  assert.deepEqual(await db.deleteRange('g', new Bounds()), { deleted: 1 });
  for (const options of [Object.create(null), runInNewContext('({})'), 0, false])
    await db.set('k', 'v', options);
  assert.equal((await Promise.all(['k', 'k'].map(db.get.bind(db))))[1].text(), 'v');
});

story(
  'a text bound deletes no group of numbers or dates, but works in other groups',
  async (db) => {
    const times = Array.from({ length: 130 }, (_, at) =>
      sortKey(at < 65 ? at : new Date(at), 'id'),
    );
    await fill(db, 'times', times);
    const to = '2027-01-01T00:00:00Z';
    await assert.rejects(db.deleteRange('times', { to }), /is text, which sorts after every row/);
    assert.equal(await sizeOf(db, 'times'), 130);

    await fill(db, 'times', ['meta']);
    assert.deepEqual(await db.deleteRange('times', { to: 'meta' }), { deleted: 130 });
    await fill(db, 'ids', [Uint8Array.of(1, 2, 3), sortKey(1)]);
    assert.deepEqual(await db.deleteRange('ids', { to: 'z' }), { deleted: 2 });
    await fill(db, 'bytes', [sortKey(1)]);
    assert.deepEqual(await db.deleteRange('bytes', { to: Uint8Array.of(255) }), { deleted: 1 });
  },
);

story('calls for many keys take any iterable but text and bytes', async (db) => {
  const keys = new Set(['a', 'b']);
  await db.putMany(keys.values().map((key) => ({ key, value: '1' })));
  for (const client of [db, db.as(json())]) {
    assert.equal((await Array.fromAsync(client.getMany(keys.values()))).length, 2);
    assert.deepEqual(
      (await client.getAll(keys)).map(({ state }) => state),
      ['found', 'found'],
    );
    for (const other of ['ab', Uint8Array.of(97), {}, (async function* () {})()]) {
      assert.throws(() => client.getMany(other), BAD);
      assert.throws(() => db.putMany(other), BAD);
    }
  }
});

story('an awaited putMany gives its results in order, or rejects with each failure', async (db) => {
  const entries = (keys) => keys.map((key) => ({ key, value: 'v' }));
  const keys = Array.from({ length: 70 }, (_, at) => `k${at}`);
  const results = await db.putMany(entries(keys));
  assert.deepEqual(
    results.map(({ index, applied }) => [index, applied.outcome]),
    keys.map((_, index) => [index, 'applied']),
  );
  assert.deepEqual(await db.putMany([]), []);

  const some = db.putMany(entries(['new', 'k1', 'k2']), { ifAbsent: true });
  await some.next();
  const { code, outcome, failures } = await some.catch((error) => error);
  assert.deepEqual([code, outcome], ['CONDITION_NOT_MET', 'unknown']);
  assert.deepEqual(
    failures.map(({ index, error }) => [index, error.code]),
    [
      [1, code],
      [2, code],
    ],
  );
  await assert.rejects(async () => db.putMany(entries(['k1']), { ifAbsent: true }), UNMET);

  const iterated = await Array.fromAsync(db.putMany(entries(['k1']), { ifAbsent: true }));
  assert.equal(iterated[0].error.code, 'CONDITION_NOT_MET');
});

story('an edit in place must be returned', async (db) => {
  const lost = /edited its argument/;
  for (const codec of [json(), cbor()]) {
    const lists = db.as(codec);
    await lists.set('k', [1]);
    for (const change of [
      (list) => list.push(2),
      (list) => list.push(NaN),
      (list) => void list.pop(),
      async (list) => list.pop(),
    ]) {
      await assert.rejects(lists.modify('k', change), lost);
      await assert.rejects(
        lists.update('k', ([list]) => change(list)),
        lost,
      );
    }
    assert.deepEqual(await lists.modify('k', () => undefined), [1]);
    assert.deepEqual(await lists.modify('k', (list) => (list.push(2), list)), [1, 2]);
    assert.deepEqual(await lists.modify('k', (list) => ({ last: list.pop() })), { last: 2 });
    assert.equal(await lists.modify('k', ({ last }) => last), 2);
  }
  for (const client of [db, db.as(bytes)])
    await assert.rejects(
      client.modify('k', (old) => void old.fill(0)),
      lost,
    );

  const merge = lastWriteWins();
  await db.update('merged', () => [1], { merge });
  await assert.rejects(
    db.update('merged', (list) => list.push(2), { merge }),
    lost,
  );
  await db.update('merged', (list) => list.length, { merge });
  await db.update('cart', (cart) => void cart.set('milk', 1), { merge: addWinsMap() });
});

story('a codec whose bytes vary proves no edit', async (db) => {
  let salt = 0;
  const salted = db.as({
    encode: (value) => json().encode([salt++, value]),
    decode: (stored) => json().decode(stored)[1],
  });
  await salted.set('k', { n: 1 });
  assert.deepEqual(await salted.modify('k', () => undefined), { n: 1 });
});

class Handle {
  close() {}
}

class Money {
  #cents = 5;
  toJSON() {
    return this.#cents;
  }
}

mistakes('JSON refuses what it would lose, and names the path', () => {
  const losses = [
    NaN,
    -Infinity,
    new Date(NaN),
    runInNewContext('new Date(NaN)'),
    { toJSON: () => NaN },
    [1].values(),
    (function* () {})(),
    Promise.resolve(1),
    new Headers({ a: 'b' }),
    new URLSearchParams('a=b'),
    /a/,
    new WeakMap(),
    new ArrayBuffer(1),
    new DataView(new ArrayBuffer(1)),
    Symbol('a'),
    Object.assign(new Set([1]), { a: 1 }),
  ];
  for (const loss of losses) {
    const thrown = { name: 'TypeError', message: /found at value\.users\[1\]\["a b"\]\./ };
    assert.throws(() => json().encode({ users: [0, { 'a b': loss }] }), thrown);
  }
  assert.throws(() => json().encode(NaN), /JSON cannot encode NaN\. /);
});

mistakes('JSON takes instances, errors and what it has always left out', () => {
  class Tagged {
    [Symbol.toStringTag] = 'Tagged';
    n = 1;
  }
  const kept = [
    new Money(),
    new Tagged(),
    new Handle(),
    new Error('a'),
    new DOMException('a'),
    new Date(0),
    new URL('http://localhost'),
    Temporal.Duration.from({ hours: 1 }),
    Object.create(null),
    { constructor: 1 },
    runInNewContext('({ a: [new Error()] })'),
    undefined,
    () => {},
    Object(1),
    Object('a'),
    new Float64Array([NaN]),
    new Uint8Array(0),
    Buffer.of(1),
  ];
  assert.deepEqual(json().decode(json().encode(kept)), JSON.parse(JSON.stringify(kept)));
});

mistakes('CBOR refuses an instance that has toJSON but no fields', () => {
  assert.throws(() => cbor().encode({ price: new Money() }), /CBOR cannot encode this Money/);
  const withField = Object.assign(new Money(), { cents: 5 });
  assert.deepEqual(cbor().decode(cbor().encode([withField, new Handle()])), [{ cents: 5 }, {}]);
});

const TYPED_WRITES = {
  set: (db, key) => db.set(key, 'next'),
  increment: (db, key) => db.increment(key),
  push: (db, key) => db.listOf(key).push('next'),
};

story('a delete with a context fails if a typed write has followed', async (db) => {
  for (const prefix of ['', 's:']) {
    for (const [name, write] of Object.entries(TYPED_WRITES)) {
      const key = prefix + name;
      const read = () => db.get(key, { typed: true });
      await write(db, key);
      const { context } = await read();
      await write(db, key);
      await assert.rejects(db.delete(key, { context }), UNMET, key);
      const later = await read();
      assert.equal(later.state, 'found');
      await db.delete(key, { context: later.context });
      assert.equal((await read()).state, 'deleted');
    }
  }
});

story('it succeeds if it has missed only a delete or a put', async (db) => {
  const ends = [() => db.delete('k'), () => db.operate('k', [['del']])];
  for (const end of ends) {
    await db.set('k', 'mine');
    const { context } = await db.get('k');
    await end();
    await db.delete('k', { context });
    await db.setIfAbsent('k', 'next holder');
    await assert.rejects(db.delete('k', { context }), UNMET);
  }
  const { context } = await db.put('plain', 'seen');
  await db.put('plain', 'unseen');
  await db.delete('plain', { context });
  assert.deepEqual((await db.get('plain')).texts(), ['unseen']);
});

mistakes('it needs no quorum for its condition, and only a quarter of its time', () =>
  simulated(async ({ connect, world }) => {
    const { client: db, link } = connect(0);
    const { context } = await db.put('k', 'v', { w: 3 });
    const { send } = link;
    link.send = (request, reply) => request.onlyIf === undefined && send(request, reply);
    const startedMs = world.clock.nowMs;
    await db.delete('k', { context, timeoutMs: 1000 });
    assert.ok(world.clock.nowMs - startedMs < 300);
    link.send = send;
    for (const host of world.hosts.slice(1)) world.crash(host);
    world.clock.advance(5000);
    await db.delete('k', { context, w: 1 });
  }),
);

story(
  "it spares the next holder's lock if its own first try is answered late",
  async (_, cluster) => {
    const [{ client: db, link }, { client: next }] = [cluster.connect(0), cluster.connect(1)];
    await db.setIfAbsent('lock', 'mine');
    const { context } = await db.get('lock');
    const { send } = link;
    link.send = (request, reply) => send(request, request.onlyIf === 'seen' ? () => {} : reply);
    const releasing = db.delete('lock', { context });
    await cluster.after(100);
    assert.equal(await next.setIfAbsent('lock', 'next holder'), true);
    await releasing;
    assert.equal((await db.get('lock')).text(), 'next holder');
  },
);

mistakes("it loses to its client's later put under a last-write-wins prefix", () =>
  simulated(
    async ({ connect }) => {
      const { client: db } = connect(0);
      const { context } = await db.put('k', 'seen');
      await db.put('k', 'missed');
      await Promise.all([db.delete('k', { context }), db.put('k', 'later')]);
      assert.equal((await db.get('k')).text(), 'later');
    },
    3,
    parsePrefixDefaults(['k=lww']),
  ),
);

mistakes.run();
