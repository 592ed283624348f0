/** Strong keys, through real clients of a simulated cluster. */
import * as assert from 'node:assert/strict';
import { promisify } from 'node:util';
import { counter } from '../../../src/client/datatypes/causal-types.ts';
import { json } from '../../../src/client/datatypes/codecs.ts';
import { coterieStore } from '../../../src/client/express-session.ts';
import { KeyvCoterie } from '../../../src/client/keyv.ts';
import { suite } from '../../suite.ts';
import { loseAnswer, simulatedStrong } from '../simulated.ts';

const strong = suite('clients of strong keys');
const story = (name, tell) => strong(name, () => simulatedStrong(tell));

const CONFLICT = { code: 'CONDITION_NOT_MET', outcome: 'refused' };
const times = (length, make) => Promise.all(Array.from({ length }, (_, i) => make(i)));
const all = async (iterable) => {
  const found = [];
  for await (const each of iterable) found.push(each);
  return found;
};
const addOne = ([count = 0]) => count + 1;

story('a write with a context is a compare-and-set, and versions grow', async ({ connect }) => {
  const { client } = connect(0, 0, { session: true });
  const first = await client.put('s:k', '1', { ifAbsent: true });
  await assert.rejects(client.put('s:k', '2', { ifAbsent: true }), CONFLICT);
  const second = await connect(1).client.put('s:k', '2');
  await assert.rejects(client.put('s:k', '3', { context: first.context }), CONFLICT);
  await assert.rejects(client.delete('s:k', { context: first.context }), CONFLICT);
  const { values, version } = await client.getJson('s:k');
  assert.deepEqual([values, version], [[2], second.version]);
  const deleted = await client.delete('s:k');
  assert.ok(first.version < second.version && second.version < deleted.version);
  const got = (await all(client.getMany(['s:k', 'plain']))).sort((a, b) => a.index - b.index);
  assert.deepEqual(
    got.map((each) => each.values.version),
    [deleted.version, undefined],
  );
});

story('64 clients that update one key all finish, and none is lost', async (cluster) => {
  const { world, connect, after } = cluster;
  const clients = await times(64, (i) => connect(i % 3).client.as(json()));
  // So slow a change that many need longer than the default deadline for their turn.
  const slowly = (values) => after(200).then(() => addOne(values));
  const fromMs = world.clock.nowMs;
  await times(64, (i) => clients[i].update('s:n', slowly, { lastWriteWins: i % 2 === 0 }));
  assert.ok(world.clock.nowMs - fromMs > 10_000);
  assert.deepEqual((await clients[0].get('s:n')).values, [64]);
});

story('the updates of one client do not compete with each other', async ({ connect }) => {
  const { client, puts } = connect(0);
  await times(50, () => client.update('s:n', (count) => count.add(1), { merge: counter() }));
  await times(50, () => client.as(json()).update('s:json', addOne));
  assert.equal((await client.get('s:n')).as(counter()).value, 50);
  assert.equal(puts.length, 100);
});

story('an update that keeps losing ends at its own timeoutMs, refused', async ({ connect }) => {
  const { client } = connect(0);
  const overtaken = () => client.put('s:k', 'other').then(() => 'mine');
  await assert.rejects(client.update('s:k', overtaken, { timeoutMs: 4000 }), {
    code: 'TIMEOUT',
    outcome: 'refused',
  });
});

story("an update that keeps losing ends at its client's timeoutMs", async ({ world, connect }) => {
  const { client } = connect(0, 0, { timeoutMs: 1000 });
  const other = connect(1).client;
  const fromMs = world.clock.nowMs;
  const overtaken = async () => {
    if (world.clock.nowMs - fromMs < 3000) await other.put('s:k', 'other');
    return 'mine';
  };
  await assert.rejects(client.update('s:k', overtaken), { code: 'TIMEOUT', outcome: 'refused' });
  assert.ok(world.clock.nowMs - fromMs < 1500);
});

story('an update that keeps losing says so, and goes on', async ({ connect }) => {
  const { client } = connect(0);
  const events = [];
  client.on((event) => events.push(event));
  let tries = 0;
  await client.update('s:k', async () => {
    if (++tries <= 25) await client.put('s:k', 'other');
    return 'mine';
  });
  assert.deepEqual(
    events.filter(({ type }) => type === 'update-starved'),
    [10, 20].map((conflicts) => ({ type: 'update-starved', key: 's:k', conflicts })),
  );
});

story('a write whose answer is lost applies once, and learns its result', async ({ connect }) => {
  const { client, link } = connect(0);
  loseAnswer(link, 'operate');
  assert.deepEqual([await client.increment('s:n'), await client.increment('s:n')], [1, 2]);
  loseAnswer(link, 'put');
  assert.equal((await client.put('s:k', 'v', { ifAbsent: true, writtenAtMs: 1 })).version, 1);
  loseAnswer(link, 'operate');
  await assert.rejects(client.increment('plain'), { code: 'TIMEOUT', outcome: 'unknown' });
});

story('a put is refused only if its delayed first try cannot apply', async ({ connect }) => {
  const { client, link } = connect(0);
  await client.put('s:k', 'taken');
  const { send } = link;
  let delayed;
  link.send = (request, reply) => {
    [delayed, link.send] = [request, send];
    reply({ type: 'failed', code: 'TIMEOUT', message: 'late', details: {} });
  };
  await assert.rejects(client.put('s:k', 'mine', { ifAbsent: true }), CONFLICT);
  await client.delete('s:k');
  const { details } = await new Promise((resolve) => send(delayed, resolve));
  assert.equal(details.agreed, undefined, 'a first try does not speak for the others');
  assert.equal((await client.get('s:k')).state, 'deleted');
});

story('without a majority every call soon says so', async ({ world, connect, after }) => {
  const { client } = connect(0);
  await client.put('plain', 'v', { w: 3 });
  for (const host of world.hosts.slice(1)) world.crash(host);
  await after(5000);
  const fromMs = world.clock.nowMs;
  const calls = [
    () => client.get('s:k'),
    () => client.put('s:k', 'v', { w: 1 }),
    () => client.increment('s:k'),
    () => client.update('s:k', (count) => count.add(1), { merge: counter() }),
    () => client.lease('s:k', { ttlMs: 1000 }),
  ];
  const error = { code: 'QUORUM_NOT_MET', outcome: 'refused', message: /needs a majority/ };
  await times(100, (i) => assert.rejects(calls[i % calls.length], error));
  assert.ok(world.clock.nowMs - fromMs < 1000);
  assert.equal((await client.get('plain')).text(), 'v');
});

story(
  'a range that is behind neither fools a session nor deletes a newer row',
  async ({ connect, after }) => {
    const { client, link } = connect(0, 0, { session: true });
    for (const sort of ['a', 'b']) await client.put(['s:g', sort], 'old');
    await after(100);
    const { send } = link;
    let page;
    link.send = (request, reply) =>
      send(request, (answer) => reply(answer.type === 'rows' ? (page ??= answer) : answer));
    await all(client.range('s:g'));
    await client.put(['s:g', 'b'], 'new');
    assert.deepEqual(
      (await all(client.range('s:g'))).map((row) => row.text()),
      ['old', 'new'],
    );
    assert.deepEqual(await client.deleteRange('s:g'), { deleted: 1 });
    assert.equal((await client.get(['s:g', 'b'])).text(), 'new');
  },
);

story(
  'Keyv keeps the order of calls, and only one delete finds a value',
  async ({ connect, after }) => {
    const connected = [0, 1, 2].map((at) => connect(at));
    const stores = connected.map(({ client }) => new KeyvCoterie(client, { prefix: 's:' }));
    const { link } = connected[0];
    const { send } = link;
    let delayMs = 300;
    link.send = (request, reply) => void after((delayMs *= 0.8)).then(() => send(request, reply));
    await times(10, (i) => stores[0].set('k', `value ${i}`));
    assert.equal(await stores[1].get('k'), 'value 9');
    const found = await times(6, (i) => stores[i % 3].delete('k'));
    assert.equal(found.filter(Boolean).length, 1);
  },
);

story(
  'a session is touched after a retried save, and stays destroyed',
  async ({ connect, after }) => {
    const { client, link } = connect(0);
    const store = new (coterieStore({ Store: Object }))(client, { prefix: 's:' });
    const call = (name, ...args) => promisify(store[name]).call(store, 'id', ...args);
    const session = { user: 'alice', cookie: { maxAge: 15_000 } };
    loseAnswer(link, 'put');
    await call('set', session);
    for (let touches = 0; touches < 2; touches++) {
      await after(11_000);
      loseAnswer(link, 'put');
      await call('touch', session);
    }
    assert.deepEqual(await call('get'), session);
    await Promise.all([call('destroy'), call('touch', session)]);
    assert.equal(await call('get'), null);
  },
);

story('watchers of a key and of its group see each agreed state', async ({ connect }) => {
  const { client } = connect(0);
  const key = ['s:g', 'row'];
  const watches = [client.watch(key), client.watchGroup('s:g')];
  const next = () => times(2, async (i) => (await watches[i].next()).value.texts?.());
  await next();
  for (const [write, texts] of [
    [() => client.put(key, 'a'), ['a']],
    [() => client.put(key, 'b'), ['b']],
    [() => client.delete(key), []],
    [() => client.increment(key), ['1']],
    [() => client.increment(key, 1, { ttlMs: 500 }), ['2']],
    [() => undefined, []],
  ]) {
    await write();
    assert.deepEqual(await next(), [texts, texts]);
  }
});

strong.run();
