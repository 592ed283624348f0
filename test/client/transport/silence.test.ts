/** After silence a client asks another node as well, and keeps the first try open. */
import * as assert from 'node:assert/strict';
import { RingTransport } from '../../../src/client/transport/ring-transport.ts';
import { nodeId } from '../../../src/core/base/ids.ts';
import type { FailedReply } from '../../../src/wire/peer-messages.ts';
import { suite } from '../../suite.ts';
import { APPLIED, answer, errorOf, failed, putsHeard, value, world } from '../world.ts';
import type { NodeSide } from '../world.ts';

const silence = suite('a silent node');

/** A quarter of the default deadline. */
const SILENCE_MS = 1250;

const typesOf = ({ heard }: NodeSide) => heard.map(({ request }) => request.type);

/** A put that the nodes a and b have both been asked for. */
const askedTwice = async () => {
  const w = world();
  const writing = w.client.put('cart', 'milk');
  await w.clock.advance(SILENCE_MS - 1);
  assert.equal(w.dialled.length, 1);
  await w.clock.advance(1);
  const [a, b] = w.dialled as [NodeSide, NodeSide];
  assert.deepEqual([typesOf(a), typesOf(b), b.address], [['put'], ['put'], 'ws://b:1']);
  return { ...w, writing, a, b };
};

silence('has the same put sent to another node, which takes later requests too', async () => {
  const w = await askedTwice();
  const [first, second] = putsHeard(w);
  assert.deepEqual({ ...second, timeoutMs: 0 }, { ...first, attempt: 2, timeoutMs: 0 });
  answer(w.b, APPLIED);
  assert.equal((await w.writing).outcome, 'applied');
  assert.deepEqual([typesOf(w.a), w.a.state, w.clock.pending], [['put', 'cancel'], 'closed', 0]);
  const reading = w.client.get('cart');
  answer(w.b, value('milk'));
  assert.equal((await reading).text(), 'milk');
});

silence('may still answer first, even after the other node has refused for good', async () => {
  const { a, b, clock, writing } = await askedTwice();
  answer(b, failed('TOO_MANY_SIBLINGS'));
  await clock.advance(3000);
  assert.deepEqual(typesOf(b), ['put']);
  answer(a, APPLIED);
  assert.equal((await writing).outcome, 'applied');
});

silence('leaves the outcome unknown until it has refused, too', async () => {
  for (const [isAnswered, expected] of [
    [true, 'CONDITION_NOT_MET refused'],
    [false, 'TIMEOUT unknown'],
  ] as const) {
    const { a, b, clock, writing } = await askedTwice();
    const error = errorOf(writing);
    answer(b, failed('CONDITION_NOT_MET'));
    if (isAnswered) answer(a, failed('CONDITION_NOT_MET'));
    await clock.advance(5000);
    assert.equal(`${(await error).code} ${(await error).outcome}`, expected);
  }
});

silence('does not keep the other node from being asked again when it says so', async () => {
  const { b, clock, writing } = await askedTwice();
  answer(b, failed('OVERLOADED', { retryAfterMs: 400 }));
  await clock.advance(399);
  assert.equal(b.heard.length, 1);
  await clock.advance(200);
  assert.equal(b.heard.length, 2);
  answer(b, APPLIED);
  await writing;
});

silence('is retried as usual if it fails while no other node can be reached', async () => {
  const w = world();
  w.behaviour.set('ws://b:1', 'refuse');
  const writing = w.client.put('cart', 'milk');
  await w.clock.advance(2000);
  answer(w.dialled[0], failed('OVERLOADED'));
  await w.clock.advance(100);
  answer(w.dialled[0], APPLIED);
  await writing;
  assert.deepEqual(
    putsHeard(w).map(({ attempt }) => attempt),
    [1, 1],
  );
});

silence('is not asked twice under another address, and dead nodes are passed over', async () => {
  const w = world(['ws://a:1', 'ws://a:2', 'ws://dead:1', 'ws://c:1']);
  w.behaviour.set('ws://dead:1', 'refuse');
  const reading = w.client.get('cart');
  await w.clock.advance(SILENCE_MS + 200);
  assert.deepEqual(w.dialled.map(typesOf), [['get'], [], [], ['get']]);
  answer(w.dialled[3], value('milk'));
  assert.equal((await reading).text(), 'milk');
});

silence('keeps an operator’s command to itself', async () => {
  const w = world();
  const error = errorOf(w.client.admin('backup.plan'));
  await w.clock.advance(5000);
  assert.deepEqual([(await error).code, w.dialled.length], ['TIMEOUT', 1]);
});

silence('holds up none of more puts than the retry budget has in reserve', async () => {
  const w = world();
  const puts = [];
  await Promise.all([errorOf(w.client.status({ timeoutMs: 1 })), w.clock.advance(1)]);
  for (let i = 0; i < 120; i++) puts.push(w.client.put(`cart:${i}`, 'milk'));
  for (let ms = 0; ms < 2500; ms += 10) {
    await w.clock.advance(10);
    for (const { id } of w.dialled[1]?.heard.splice(0) ?? []) w.dialled[1]!.say(id, APPLIED);
  }
  assert.equal(w.clock.pending, 0);
  assert.equal((await Promise.all(puts)).length, 120);
});

silence('has its batch sent to another node, whose refusals are then not certain', async () => {
  const w = world();
  const results = w.client.putMany(['x', 'y'].map((key) => ({ key, value: 'milk' })));
  await w.clock.advance(SILENCE_MS);
  const b = w.dialled[1]!;
  const { request } = b.heard[0]!;
  assert.ok(request.type === 'put-many');
  assert.deepEqual(
    request.requests.map(({ attempt }) => attempt),
    [2, 2],
  );
  answer(b, { type: 'part', index: 0, answer: APPLIED as never });
  answer(b, { type: 'part', index: 1, answer: failed('TOO_MANY_SIBLINGS') as FailedReply });
  answer(b, { type: 'done' });
  const outcomes = [];
  for await (const { applied, error } of results) outcomes.push((applied ?? error).outcome);
  assert.deepEqual(outcomes, ['applied', 'unknown']);
});

silence('that owns the key is followed by another owner', async () => {
  const md5 = () => new Uint8Array(16);
  const w = world(
    ['ws://a:1'],
    {},
    (seeds, options) => new RingTransport(seeds, { ...options, md5, gets: 'owner' }),
  );
  const first = w.client.get('before the ring is known');
  await w.clock.advance(0);
  const nodes = ['a', 'b', 'c'].map((id) => ({
    id: nodeId(id),
    address: `ws://${id}:1`,
    health: 'healthy',
  }));
  const ring = { ringVersion: 1, partitions: 1, n: 2, prefixes: [], nodes, owners: [[1, 2]] };
  w.dialled[0]!.say(w.dialled[0]!.heard[0]!.id, { type: 'ring-is', ...ring });
  answer(w.dialled[0], value());
  await Promise.all([first, w.clock.advance(0)]);
  const writing = w.client.put('cart', 'milk');
  await w.clock.advance(SILENCE_MS);
  const asked = w.dialled.filter((side) => typesOf(side).includes('put'));
  assert.deepEqual(
    asked.map(({ address }) => address),
    ['ws://b:1', 'ws://c:1'],
  );
  answer(asked[1], APPLIED);
  assert.equal((await writing).outcome, 'applied');
});

silence('is like one that answers degraded: the client moves on, if it can', async () => {
  for (const [manner, next] of [
    ['welcome', 1],
    ['refuse', 0],
  ] as const) {
    const w = world();
    w.behaviour.set('ws://b:1', manner);
    for (let i = 0; i < 10; i++) {
      const reading = w.client.get('cart');
      await w.clock.advance(10);
      answer(w.dialled[i === 0 ? 0 : next], { ...value('milk'), degraded: true } as never);
      assert.equal((await reading).degraded, true);
      await w.clock.advance(10);
    }
    assert.equal(w.dialled.length, 2);
  }
});

silence.run();
