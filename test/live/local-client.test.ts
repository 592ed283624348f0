/** `node.client()`: the event loop, options, visibility and the node's shutdown. */
import * as assert from 'node:assert/strict';
import { performance } from 'node:perf_hooks';
import { mock } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { INTERNALS } from '../../src/client/api/internals.ts';
import { json } from '../../src/client/datatypes/codecs.ts';
import { startNode as startPlainNode } from '../../src/index.ts';
import { eventually } from '../eventually.ts';
import { connect, startCluster, startNode } from '../nodes.ts';
import { respClient } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';

const test = suite('a client in the process of its node');

/** A stop that waits for the wrong thing then hangs the test. */
const ENDLESS_DRAIN = { drainTimeoutMs: 3_600_000 };
const GOING_AWAY = { code: 'GOING_AWAY', outcome: 'refused' };
const times = (length, each) => Array.from({ length }, (_, at) => each(at));
const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

const readAll = async (items) => {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
};

/** Counts the awaited calls until the event loop runs, up to `callsMax`. */
const callsInOneTurn = async (call, callsMax = 5000) => {
  await nextTurn();
  const turn = { isOver: false };
  setImmediate(() => (turn.isOver = true));
  let calls = 0;
  for (; !turn.isOver && calls < callsMax; calls++) await call(calls).catch(() => undefined);
  return calls;
};

/** Starts an update whose function waits until `resume` is called. */
const pausedUpdate = async (db) => {
  let done;
  const resume = await new Promise((paused) => {
    done = db.update('paused', () => new Promise(paused));
  });
  return { done, resume };
};

test('a loop of awaited calls yields to the event loop, also after a stop', async () => {
  await using node = await startNode();
  const db = node.client();
  await db.put('k', 'v');
  for (const call of [
    () => db.get('k'),
    () => node.client().get('k'),
    () => readAll(db.getMany(['k', 'other'])),
    () => db.put('k', 'v', { ifAbsent: true }),
    (at) => db.put(`k${at}`, 'v', { dw: 0 }),
    () => db.ring(),
  ])
    assert.ok((await callsInOneTurn(call)) < 2000, String(call));
  assert.ok((await callsInOneTurn(() => db.get('k').then(() => block(4)))) <= 5);
  const manyKeys = () => readAll(db.getMany(times(5000, String)));
  assert.equal(await callsInOneTurn((at) => (at === 0 ? manyKeys() : nextTurn())), 1);
  await node.stop();
  assert.ok((await callsInOneTurn(() => db.get('k'))) < 5000);
});

test('every kind of call yields in a loop, whether it succeeds or fails', async () => {
  await using node = await startNode();
  const db = node.client();
  const cache = db.nearCache();
  const [quick, signal] = [{ dw: 0 }, AbortSignal.abort()];
  await Promise.all([db.put('k', 'v'), db.put(['g', 'a'], 'v'), db.setOf('set').add('a')]);
  const first = async (items) => {
    for await (const item of items) return item;
  };
  const starving = [];
  for (const call of [
    () => db.getAll(['k']),
    () => db.getAll(['k', 'other']),
    () => db.getAll(['k', 'set']),
    () => db.getAll(['k'], { signal }),
    () => first(db.getMany(['k', 'set'])),
    () => readAll(db.getMany(['k'])),
    () => db.as(json()).getAll(['other']),
    (at) => readAll(db.putMany([{ key: `many${at}`, value: 'v' }], quick)),
    () => readAll(db.putMany([{ key: 'set', value: 'v' }], quick)),
    () => db.set('s', 'v', quick),
    () => db.setMany([['s', 'v']], quick),
    () => db.setIfAbsent('k', 'v', quick),
    () => db.modify('m', () => 'v', quick),
    () => db.update('u', () => 'v', quick),
    () => db.delete('none', quick),
    () => db.expire('none', 1000),
    () => db.increment('n', 1, quick),
    () => db.setOf('set').has('a'),
    () => readAll(db.range('g')),
    () => db.deleteRange('empty'),
    () => first(db.scan()),
    () => first(db.watch('k')),
    () => first(db.watchGroup('g')),
    () => db.publish('channel', 'v'),
    () => db.subscribe('channel').then((messages) => messages.return()),
    () => db.repair('k'),
    () => db.status(),
    () => first(db.statuses()),
    () => cache.getAll(['k', 'other']),
    () => cache.get('set'),
  ]) {
    // Ten calls use up the time of a turn.
    if ((await callsInOneTurn((at) => call(at).finally(() => block(1)), 50)) > 25)
      starving.push(String(call));
  }
  assert.deepEqual(starving, []);
});

test('a lone call does not wait, and a spent turn yields even if time stands still', async () => {
  await using node = await startNode();
  const db = node.client();
  await db.put('k', 'v');
  const nowMs = performance.now();
  performance.now = () => nowMs;
  try {
    const calls = await callsInOneTurn(() => db.get('k'));
    assert.ok(calls > 10 && calls < 2000, `${calls} calls`);
  } finally {
    delete performance.now;
  }
});

test('calls on one key keep their order across turns, also under fake timers', async () => {
  await using node = await startNode({ config: { turnStepsMax: 2000 } });
  const db = node.client();
  await db.set('k', 'v');
  mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
  try {
    const settled = [];
    // After a page fault, reads of different keys may overtake each other (RULES A22).
    await Promise.all(times(50, (at) => db.get('k').then(() => settled.push(at))));
    assert.deepEqual(settled, times(50, Number));
    const counts = await Promise.all(times(20, () => db.increment('n')));
    assert.deepEqual(
      counts,
      times(20, (at) => at + 1),
    );
  } finally {
    mock.timers.reset();
  }
});

test('takes the options of connect that apply, and ignores other arguments', async () => {
  await using node = await startPlainNode({ temporary: true, id: 'a', bootstrap: 'a,b,c' });
  await eventually('it serves', () => node.status().nodes[0].state === 'serving');
  const db = node.client({ quorumRetriesMax: 0, timeoutMs: 60_000 });
  const events = [];
  db.on(({ type }) => events.push(type));
  await assert.rejects(db.put('k', 'v'), { code: 'QUORUM_NOT_MET', outcome: 'refused' });
  assert.deepEqual(events, []);
  assert.throws(() => node.client({ retriesMax: -1 }), { code: 'BAD_ARGUMENT' });
  const request = Object.assign(new EventTarget(), { session: {} });
  for (const other of [null, 3, 'text', [], request, { token: 5, unknown: true }])
    assert.equal((await node.client(other).ring()).n, 3);
});

test('is listed by its name, also in the slow log, and needs no close', async () => {
  await using node = await startNode({ config: { slowRequestMs: 1 } });
  await using operator = connect(node.url);
  await operator.put('k', 'x'.repeat(1000));
  const useOnce = async () => {
    const db = node.client({ name: 'export\n' });
    await db.get('k');
    return new WeakRef(db[INTERNALS].executor);
  };
  const dropped = await Promise.all(times(20, useOnce));
  const { clients } = await operator.admin('clients.show');
  const [row, ...others] = clients.filter(({ port }) => port === 'local');
  assert.deepEqual([row.address, row.requests, others], ['in-process', 20, []]);
  assert.match(row.name, /^export\\\w+$/);
  assert.ok(row.bytesIn > 0 && row.bytesOut > 20_000);

  const slow = node.client({ name: 'import' }).put('slow', 'v');
  block(5);
  await slow;
  const { requests } = await operator.admin('slow.show');
  assert.equal(requests.find(({ key }) => key === 'slow').client.name, 'import');

  setFlagsFromString('--expose-gc');
  await eventually('the clients are collected', () => {
    runInNewContext('gc')();
    return dropped.every((each) => each.deref() === undefined);
  });
});

test('a stop finishes the calls that began before it, and rejects later ones', async () => {
  await using cluster = await startCluster(3, { config: ENDLESS_DRAIN });
  const [node] = cluster.nodes;
  const [db, other] = cluster.nodes.map((each) => each.client());
  await db.setMany(times(10, (at) => [['old', `${at}`], 'v']));
  await db.put('deleted', 'v');
  const before = [
    ...times(10, () => node.client().increment('n')),
    db.set('set', 'v'),
    db.update('update', () => 'v'),
    db.modify('modify', () => 'v'),
    db.delete('deleted'),
    db.setMany(times(150, (at) => [['new', `${at}`], 'v'])),
    db.deleteRange('old', { pageSize: 3 }),
    readAll(db.putMany(times(150, (at) => ({ key: ['put', `${at}`], value: 'v' })))),
  ];
  const stopped = node.stop();
  const later = [db.set('late', 'v'), node.client().get('n'), db.setMany([['late', 'v']])];
  await Promise.all([...before, ...later.map((call) => assert.rejects(call, GOING_AWAY)), stopped]);
  const keys = ['n', 'set', 'update', 'modify', 'deleted', 'late'];
  const texts = await Promise.all(keys.map(async (key) => (await other.get(key)).text()));
  assert.deepEqual(texts, ['10', 'v', 'v', 'v', undefined, undefined]);
  const groups = await Promise.all(['old', 'new', 'put'].map((name) => readAll(other.range(name))));
  assert.deepEqual(
    groups.map(({ length }) => length),
    [0, 150, 150],
  );
});

test('a stop straight after the start finishes a call too', async () => {
  const node = await startNode({ config: ENDLESS_DRAIN });
  assert.deepEqual(await Promise.all([node.client().increment('n'), node.stop()]), [1, undefined]);
});

test('while a stop waits for a call, the Redis port drains and the status answers', async () => {
  const node = await startNode({ redis: '127.0.0.1:0', config: ENDLESS_DRAIN });
  const db = node.client();
  const { done, resume } = await pausedUpdate(db);
  const redis = respClient(node.redisUrl);
  await redis.call('PING');
  const stopped = node.stop();
  await eventually('it has drained', async () => (await db.status()).redis.connections === 0);
  resume('v');
  assert.equal((await done).acks.length, 1);
  await stopped;
});

test('a call that outlasts its share of the stop is rejected', async () => {
  const node = await startNode({ config: { drainTimeoutMs: 400 } });
  const { done, resume } = await pausedUpdate(node.client());
  await node.stop();
  resume('v');
  await assert.rejects(done, GOING_AWAY);
});

test('watches, subscriptions and lease waiters end with a stop', async () => {
  const node = await startNode({ strong: ['lock:'], config: ENDLESS_DRAIN });
  const db = node.client();
  await db.lease('lock:a', { ttlMs: 600_000 });
  const waiting = [
    ...times(3, () => db.lease('lock:a', { ttlMs: 600_000 })),
    readAll(db.watch('k')),
    readAll(await db.subscribe('news')),
  ].map((call) => assert.rejects(call, GOING_AWAY));
  const released = (await db.lease('lock:b', { ttlMs: 600_000 })).release();
  await Promise.all([node.stop(), ...waiting]);
  assert.equal(await released, true);
  await db.close();
});

test('a watch or a lease that is still being retried does not delay a stop', async () => {
  const node = await startNode({ id: 'a', bootstrap: 'a,b,c', config: ENDLESS_DRAIN });
  const db = node.client({ retriesMax: Infinity, timeoutMs: 600_000 });
  const waiting = [db.watch('k', { r: 2 }).next(), db.lease('lock:a', { ttlMs: 600_000 })];
  await Promise.all([node.stop(), ...waiting.map((call) => assert.rejects(call, GOING_AWAY))]);
});

test('traceparent: null is ignored, in the process and over a socket', async () => {
  await using node = await startNode({ strong: ['lock:'], admin: '127.0.0.1:0' });
  await using remote = connect(node.url);
  const options = { traceparent: null };
  for (const [at, db] of [node.client(), remote].entries()) {
    await db.put(`k${at}`, 'put', options);
    await db.set(`k${at}`, 'set', options);
    assert.equal((await db.get(`k${at}`, options)).text(), 'set');
    assert.equal(await db.increment(`n${at}`, 1, options), 1);
    assert.ok(await (await db.lease('lock:a', { ttlMs: 600_000, ...options })).release());
    await assert.rejects(db.get('k', { traceparent: 5 }), { code: 'BAD_ARGUMENT' });
  }
});

test.run();
