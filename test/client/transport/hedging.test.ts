/** Which requests a client hedges, where, and what a hedge leaves unchanged (RULES D8). */
import * as assert from 'node:assert/strict';
import { asNewest } from '../../../src/client/newest-writes.ts';
import { orderedWritesOf } from '../../../src/client/ordered-writes.ts';
import { RingTransport } from '../../../src/client/transport/ring-transport.ts';
import { suite } from '../../suite.ts';
import { APPLIED, answer, errorOf, failed, promises, value, world } from '../world.ts';

const hedging = suite("a client's hedges");

const NODES = ['a', 'b', 'c'].map((id) => ({ id, address: `ws://${id}:1`, health: 'healthy' }));
const RING = { ringVersion: 1, partitions: 1, n: 3, prefixes: [], nodes: NODES };
const REFUSED = failed('CANCELLED', { outcome: 'refused' });

const last = (side) => side.heard.at(-1).request;
const typesOf = (side) => side.heard.splice(0).map(({ request }) => request.type);

/** All three nodes own every key. The client talks to `a`, and has timed so many reads and saves. */
const warm = async (requests = 100) => {
  const md5 = () => new Uint8Array(16);
  const transportTo = (seeds, options) =>
    new RingTransport(seeds, { ...options, md5, gets: 'owner', hedging: true });
  const welcomeOf = () => ({ limits: { hedgesPercentMax: 10 } });
  const made = world(['ws://a:1'], {}, transportTo, { welcomeOf });
  const { client, clock, dialled, learn } = made;
  learn.push(...NODES.map(({ address }) => address));
  const first = client.get('k');
  await clock.advance(0);
  const [a] = dialled;
  a.say(a.heard[0].id, { type: 'ring-is', ...RING, owners: [[0, 1, 2]] });
  answer(a, value());
  await first;
  /** Resolves once the save has read its key at `side`, and sent its put. */
  const save = async (side = a, text = 'v', type = 'put') => {
    const done = orderedWritesOf(client).write('k', asNewest({ type, valueAt: () => text }));
    await promises();
    answer(side, value('old'));
    await promises();
    return { done };
  };
  for (let i = 0; i < requests / 2; i++) {
    const { done } = await save();
    answer(a, APPLIED);
    await done;
    await clock.advance(10);
  }
  await clock.advance(100);
  a.heard.length = 0;
  /** A get is hedged, and the hedge wins. */
  const silence = async () => {
    const reading = client.get('k');
    await clock.advance(5);
    answer(dialled[1], value('from b'));
    return (await reading).text();
  };
  return { ...made, a, b: dialled[1], save, silence };
};

hedging('a spare is opened after 20 requests, and carries nothing without faults', async () => {
  assert.equal((await warm(18)).dialled.length, 1);
  const { client, clock, dialled, b } = await warm();
  assert.deepEqual([dialled.length, b.address, b.heard], [2, 'ws://b:1', []]);
  await client.close();
  assert.deepEqual([b.state, clock.pending], ['closed', 0]);
});

hedging('a hedged get is strict, names the silent node, and cancels the loser', async () => {
  const { a, b, silence } = await warm();
  assert.equal(await silence(), 'from b');
  const { strict, degraded, hedge, detour } = last(b);
  assert.deepEqual([strict, degraded, hedge, detour], [true, undefined, 'a', undefined]);
  assert.deepEqual(typesOf(a), ['get', 'cancel']);
});

hedging('requests avoid the silent node until it answers, and the client stays', async () => {
  const { client, clock, dialled, a, b, silence } = await warm();
  await silence();
  typesOf(a);
  // Many more than the budget has hedges.
  for (let i = 0; i < 50; i++) {
    const request = i % 2 === 0 ? client.get('k') : client.put('k', 'v');
    assert.deepEqual([last(b).hedge, last(b).strict], ['a', i % 2 === 0]);
    assert.equal(last(b).detour, i % 2 === 0 || undefined);
    answer(b, i % 2 === 0 ? value() : APPLIED);
    await request;
  }
  assert.deepEqual(a.heard, []);
  a.say(999, failed('CANCELLED'));
  await clock.advance(2000);
  void client.get('k');
  assert.deepEqual([typesOf(a), dialled.length], [['get'], 2]);
});

hedging('a request that the other node rejects takes its usual route at once', async () => {
  const { client, a, b, silence } = await warm();
  await silence();
  for (const [refusal, attempt] of [
    [REFUSED, 1],
    [failed('TIMEOUT'), 2],
  ]) {
    void client.put(`key ${attempt}`, 'v');
    answer(b, refusal);
    assert.deepEqual([last(a).putId, last(a).attempt], [last(b).putId, attempt]);
    assert.equal(last(a).hedge, undefined);
  }
});

hedging('the client moves once its node has been silent for 1.25 s', async () => {
  const { client, clock, silence } = await warm();
  const moves = [];
  client.on((event) => event.type === 'connected' && moves.push(event.node));
  await silence();
  await clock.advance(1249);
  assert.deepEqual(moves, []);
  await clock.advance(2);
  assert.deepEqual(moves, ['b']);
});

hedging('a hedge that fails changes neither the error nor the time of the next try', async () => {
  const { client, clock, dialled, a, b } = await warm();
  const events = [];
  client.on(({ type }) => events.push(type));
  const reading = errorOf(client.get('k'));
  await clock.advance(5);
  answer(b, failed('QUORUM_NOT_MET'));
  await clock.advance(1244);
  assert.deepEqual([events, dialled.length], [[], 2]);
  answer(a, failed('FORBIDDEN'));
  const { code, outcome } = await reading;
  assert.deepEqual([code, outcome], ['FORBIDDEN', 'refused']);
});

hedging('a hedged save is a retry, and ends refused only if its hedge was refused', async () => {
  const { clock, a, b, save } = await warm();
  for (const [reply, outcome] of [
    [REFUSED, 'refused'],
    [failed('TIMEOUT'), 'unknown'],
    [undefined, 'unknown'],
  ]) {
    const { done } = await save();
    await clock.advance(5);
    const [first, hedge] = [last(a), last(b)];
    assert.deepEqual([hedge.putId, hedge.attempt, hedge.strict], [first.putId, 2, true]);
    if (reply) answer(b, reply);
    answer(a, failed('OVERLOADED'));
    await clock.advance(100);
    assert.equal(last(a).attempt, outcome === 'refused' ? 1 : 2);
    answer(a, failed('WRONG_TYPE'));
    assert.equal((await errorOf(done)).outcome, outcome);
  }
});

hedging('no other write is hedged, nor a get with R = 1 or for all sites', async () => {
  const { client, clock, a, b, save } = await warm();
  const cases = [
    () => client.put('k', 'v'),
    () => client.put('k', 'v', { lastWriteWins: true }),
    () => client.get('k', { r: 1 }),
    () => client.get('k', { scope: 'all' }),
    () => save(a, 'v'.repeat(16 * 1024 + 1)),
    () => save(a, '', 'delete'),
  ];
  for (const begin of cases) {
    void begin();
    await clock.advance(1000);
    assert.deepEqual(b.heard, []);
    answer(a, last(a).type === 'get' ? value() : APPLIED);
    await promises();
  }
});

hedging('a client that has written with W = 1 stays with its node', async () => {
  const { client, clock, b } = await warm();
  void client.put('k', 'v', { w: 1 });
  void client.get('k');
  await clock.advance(1000);
  assert.deepEqual(b.heard, []);
});

hedging('no request overtakes an open or abandoned put of its key', async () => {
  for (const timeoutMs of [5000, 30]) {
    const { client, clock, b, silence } = await warm();
    client.put('pinned', 'v', { timeoutMs }).catch(() => undefined);
    await clock.advance(50);
    void client.get('pinned');
    await clock.advance(50);
    await silence();
    void client.delete('pinned');
    await clock.advance(50);
    assert.deepEqual(
      b.heard.map(({ request }) => request.key),
      ['k'],
    );
  }
});

hedging('a silent detour is hedged to the avoided node, which may resume first', async () => {
  const { client, clock, a, silence } = await warm();
  await silence();
  const reading = client.get('k');
  await clock.advance(5);
  assert.deepEqual([last(a).hedge, last(a).detour], ['b', undefined]);
  answer(a, value('from a'));
  assert.equal((await reading).text(), 'from a');
});

hedging('at most one request in ten is hedged', async () => {
  const { client, clock, b } = await warm();
  for (let i = 0; i < 100; i++) void client.get('k');
  await clock.advance(1000);
  assert.equal(b.heard.length, 20);
});

hedging.run();
