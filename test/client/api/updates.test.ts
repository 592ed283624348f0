/** Updates: reads, merges, changes, writes. */
import * as assert from 'node:assert/strict';
import { addWinsMap, counter } from '../../../src/client/datatypes/causal-types.ts';
import { seenIn } from '../../../src/client/datatypes/mergeable.ts';
import { SocketTransport } from '../../../src/client/transport/socket-transport.ts';
import type { GetRequest, PutRequest, ServerReply } from '../../../src/wire/client-messages.ts';
import { suite } from '../../suite.ts';
import {
  bytes,
  world,
  answer,
  putsHeard,
  value,
  found,
  APPLIED,
  failed,
  errorOf,
} from '../world.ts';
import type { NodeSide, World } from '../world.ts';

const updates = suite('updates');

updates('deletes what its context has seen, and reads first without one', async () => {
  const w = world();
  const direct = w.client.delete('cart', { context: bytes('c') });
  await w.clock.advance(0);
  answer(w.dialled[0], APPLIED);
  await direct;
  const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
  const indirect = w.client.delete('cart', { w: 3, traceparent });
  await w.clock.advance(0);
  const read = w.dialled[0]!.heard.at(-1)!.request as GetRequest;
  assert.equal(read.traceparent, traceparent, 'the read belongs to the trace as well');
  answer(w.dialled[0], value('milk'));
  await w.clock.advance(0);
  answer(w.dialled[0], APPLIED);
  await indirect;
  const [first, second] = putsHeard(w);
  assert.deepEqual([first!.value, first!.contexts], ['tombstone', [bytes('c')]]);
  assert.deepEqual([second!.value, second!.contexts], ['tombstone', [bytes('seen milk')]]);
  assert.equal(second!.w, 3);
});

updates('a delete reads again when many others have left their tombstones meanwhile', async () => {
  const w = world();
  const deleting = w.client.delete('cart');
  await w.clock.advance(0);
  answer(w.dialled[0], value('milk'));
  await w.clock.advance(0);
  answer(w.dialled[0], failed('TOO_MANY_SIBLINGS'));
  await w.clock.advance(50);
  answer(w.dialled[0], value('nothing'));
  await w.clock.advance(0);
  answer(w.dialled[0], APPLIED);
  assert.equal((await deleting).outcome, 'applied');
  const contexts = putsHeard(w).map((put) => put.contexts);
  assert.deepEqual(contexts, [[bytes('seen milk')], [bytes('seen nothing')]]);
});

updates('updates: reads, merges siblings, changes, and writes with the context read', async () => {
  const w = world();
  const text = (value: Uint8Array | undefined): string => new TextDecoder().decode(value);
  const merge = (siblings: readonly Uint8Array[]): string => siblings.map(text).sort().join('+');
  const updating = w.client.update('cart', async (now) => `${text(now)}!`, { merge, dw: 2 });
  await w.clock.advance(0);
  answer(w.dialled[0], value('b', 'a'));
  await w.clock.advance(0);
  answer(w.dialled[0], APPLIED);
  assert.equal((await updating).outcome, 'applied');
  const [put] = putsHeard(w);
  assert.deepEqual(put!.value, bytes('a+b!'));
  assert.deepEqual(put!.contexts, [bytes('seen b,a')]);
  assert.equal(put!.dw, 2);
});

updates('updates again from a fresh read when its context was refused, and only then', async () => {
  const w = world();
  let changes = 0;
  const change = (): string => `change ${++changes}`;
  const updating = w.client.update('cart', change);
  await w.clock.advance(0);
  answer(w.dialled[0], value());
  await w.clock.advance(0);
  answer(w.dialled[0], failed('OVERLOADED'));
  await w.clock.advance(100);
  answer(w.dialled[0], failed('BAD_CONTEXT'));
  await w.clock.advance(0);
  assert.equal(w.dialled[0]!.heard.at(-1)!.request.type, 'put', 'clients would meet again');
  await w.clock.advance(50);
  answer(w.dialled[0], value('x'));
  await w.clock.advance(0);
  answer(w.dialled[0], APPLIED);
  await updating;
  const puts = putsHeard(w).map(({ attempt, value: written }) => [attempt, written]);
  const [one, two] = [bytes('change 1'), bytes('change 2')];
  assert.deepEqual(puts, [
    [1, one],
    [1, one],
    [1, two],
  ]);

  const unknown = errorOf(w.client.update('cart', change));
  await w.clock.advance(0);
  answer(w.dialled[0], value());
  await w.clock.advance(0);
  answer(w.dialled[0], failed('QUORUM_NOT_MET', { outcome: 'unknown' }));
  await w.clock.advance(100);
  answer(w.dialled[0], failed('BAD_CONTEXT'));
  assert.equal((await unknown).outcome, 'unknown');
  assert.equal(changes, 3);
});

updates('gives up an update whose context is refused again and again', async () => {
  const w = world();
  const error = errorOf(w.client.update('cart', () => 'x', { timeoutMs: 60_000 }));
  for (let round = 0; round < 20; round++) {
    await w.clock.advance(1000);
    const { id, request } = w.dialled[0]!.heard.at(-1)!;
    w.dialled[0]!.say(id, request.type === 'get' ? value() : failed('BAD_CONTEXT'));
  }
  const { code, outcome } = await error;
  assert.deepEqual([code, outcome, putsHeard(w).length], ['BAD_CONTEXT', 'refused', 10]);
});

updates('an update that may only create a value does not try again once there is one', async () => {
  const w = world();
  const error = errorOf(w.client.update('cart', () => 'x', { ifAbsent: true }));
  await w.clock.advance(0);
  answer(w.dialled[0], value('milk'));
  await w.clock.advance(0);
  answer(w.dialled[0], failed('CONDITION_NOT_MET'));
  await w.clock.advance(1000);
  assert.equal(w.dialled[0]!.heard.length, 2, 'it would be refused for seconds');
  assert.equal((await error).code, 'CONDITION_NOT_MET');
});

updates(
  'updates without merge: the change sees all siblings, and none of an unseen key',
  async () => {
    const w = world();
    const seen: number[] = [];
    const change = (siblings: readonly Uint8Array[]): string => `${seen.push(siblings.length)}`;
    for (const reply of [value('a', 'b'), value()]) {
      const updating = w.client.update('cart', change);
      await w.clock.advance(0);
      answer(w.dialled[0], reply);
      await w.clock.advance(0);
      answer(w.dialled[0], APPLIED);
      await updating;
    }
    assert.deepEqual(seen, [2, 0]);
    const broken = w.client.update('cart', () => assert.fail('the change failed'));
    await w.clock.advance(0);
    answer(w.dialled[0], value());
    await assert.rejects(broken, /the change failed/);
    assert.equal(putsHeard(w).length, 2);
  },
);

updates(
  'updates a mergeable: siblings merged, its face edited, the same writer each time',
  async () => {
    const { client: store, clock, dialled } = world();
    const carts = addWinsMap<number>();
    const written: Uint8Array[] = [];
    const update = async (
      siblings: readonly Uint8Array[],
      change: (cart: { set(k: string, v: number): unknown }) => void,
    ) => {
      const updating = store.update('cart', (cart) => change(cart), { merge: carts });
      await clock.advance(0);
      answer(dialled[0], {
        ...(value() as object),
        state: 'found',
        values: siblings,
      } as ServerReply);
      await clock.advance(0);
      answer(dialled[0], APPLIED);
      await updating;
      const put = putsHeard({ dialled } as World).at(-1)!;
      assert.ok(put.value instanceof Uint8Array);
      written.push(put.value);
      return put.value;
    };
    const milk = await update([], (cart) => void cart.set('milk', 2));
    const eggs = await update([milk], (cart) => void cart.set('eggs', 6));
    const bread = await update([], (cart) => void cart.set('bread', 1));
    const all = await update([eggs, bread], (cart) => void cart.set('milk', 3));
    const state = carts.codec.decode(all);
    assert.equal(
      Object.keys(state.seen).length,
      2,
      'milk and eggs by one writer, bread by another',
    );
    const reading = store.get('cart');
    await clock.advance(0);
    answer(dialled[0], found([all]));
    assert.deepEqual((await reading).as(carts).toObject(), { bread: 1, eggs: 6, milk: 3 });
  },
);

updates('merges all siblings, also where the last write wins by default', async () => {
  const modesOf = async (options: { readonly merge?: () => string; lastWriteWins?: boolean }) => {
    const w = world();
    const updating = w.client.update('cart', () => 'x', options);
    await w.clock.advance(0);
    answer(w.dialled[0], value('a', 'b'));
    await w.clock.advance(0);
    answer(w.dialled[0], APPLIED);
    await updating;
    return w.dialled[0]!.heard.map(({ request }) => (request as GetRequest | PutRequest).mode);
  };
  const merge = (): string => 'merged';
  assert.deepEqual(await modesOf({ merge }), ['causal', 'causal']);
  assert.deepEqual(await modesOf({}), [undefined, undefined], 'as the prefix of the key says');
  const asked = await modesOf({ merge, lastWriteWins: true });
  assert.deepEqual(asked, ['last-write-wins', 'last-write-wins']);
});

updates('has written nothing if the read before the write was not answered', async () => {
  const w = world(undefined, { timeoutMs: 1000 });
  const update = errorOf(w.client.update('visits', (n) => n.add(1), { merge: counter() }));
  const deletion = errorOf(w.client.delete('cart'));
  await w.clock.advance(1000);
  for (const { code, outcome } of await Promise.all([update, deletion])) {
    assert.deepEqual([code, outcome], ['TIMEOUT', 'refused']);
  }
  assert.deepEqual(putsHeard(w), []);
});

updates('is a new writer of a mergeable after an outcome it does not know', async () => {
  const { client: store, clock, dialled } = world(undefined, { retriesMax: 0 });
  const count = counter();
  const update = async (sibling: Uint8Array | undefined, reply: ServerReply) => {
    const updating = store.update('hits', (hits) => void hits.add(1), { merge: count });
    const settled = updating.catch(() => undefined);
    await clock.advance(0);
    const values = sibling === undefined ? [] : [sibling];
    answer(dialled[0], found(values));
    await clock.advance(0);
    answer(dialled[0], reply);
    await settled;
    return putsHeard({ dialled } as World).at(-1)!.value as Uint8Array;
  };
  const one = await update(undefined, APPLIED);
  const lost = await update(one, failed('TIMEOUT'));
  const three = await update(one, APPLIED);
  const all = [lost, three].map((each) => count.codec.decode(each)).reduce(count.merge);
  const total = Object.values(all).reduce((sum, [, up]) => sum + up, 0);
  assert.equal(total, 3, 'the write of unknown outcome and the one after it are both counted');
});

updates('stays the writer of a mergeable after a change that failed', async () => {
  const { client: store, clock, dialled } = world();
  const carts = addWinsMap<number>();
  const once = async (siblings: readonly Uint8Array[], change: 'made' | 'failed') => {
    const edit = (cart: { set(name: string, many: number): unknown }): void => {
      cart.set('milk', 1);
      cart.set('bread', 1);
      if (change === 'failed') throw new Error('of the application');
    };
    const updating = store.update('cart', edit, { merge: carts }).catch(() => undefined);
    await clock.advance(0);
    answer(dialled[0], found(siblings));
    await clock.advance(0);
    if (change === 'made') answer(dialled[0], APPLIED);
    await updating;
    return putsHeard({ dialled } as World).at(-1)!.value as Uint8Array;
  };
  const first = await once([], 'made');
  await once([first], 'failed');
  const last = await once([first], 'made');
  assert.equal(Object.keys(carts.codec.decode(last).seen).length, 1);
});

updates('all clients of a program are one writer of a mergeable', async () => {
  const count = counter();
  const [one, other] = [world(), world()];
  const finished = async (w: World, task: Promise<unknown>, read?: readonly Uint8Array[]) => {
    await w.clock.advance(0);
    if (read !== undefined) answer(w.dialled[0], found(read));
    await w.clock.advance(0);
    answer(w.dialled[0], APPLIED);
    await task;
    return putsHeard(w).at(-1)!.value as Uint8Array;
  };
  const add = (w: World): Promise<unknown> =>
    w.client.update('hits', (hits) => hits.add(1), { merge: count });
  const first = await finished(one, add(one), []);
  // It takes the first of the random bytes, which are the same for both.
  await finished(other, other.client.put('k', 'v'));
  const second = await finished(other, add(other), [first]);
  assert.deepEqual(Object.values(count.codec.decode(second)), [[2, 2, 0]]);
});

updates('is no more writers of a mergeable than it makes updates at once', async () => {
  const { client: store, clock, dialled } = world(undefined, { retriesMax: 0 });
  const count = counter();
  let siblings: readonly Uint8Array[] = [];
  const node = (): NodeSide => dialled[0]!;
  for (let round = 1; round <= 20; round++) {
    const updating = [1, 2].map(() =>
      store.update('hits', (hits) => void hits.add(1), { merge: count }),
    );
    await clock.advance(0);
    for (const { id } of node().heard.splice(0)) node().say(id, found(siblings));
    await clock.advance(0);
    const puts = node().heard.splice(0);
    siblings = puts.map(({ request }) => (request as PutRequest).value as Uint8Array);
    for (const { id } of puts) node().say(id, APPLIED);
    await Promise.all(updating);

    const refused = errorOf(store.update('hits', (hits) => void hits.add(1), { merge: count }));
    await clock.advance(0);
    answer(node(), found(siblings));
    await clock.advance(0);
    answer(node(), failed('INSUFFICIENT_STORAGE'));
    await refused;
    node().heard.splice(0);
  }
  const state = siblings.map((each) => count.codec.decode(each)).reduce(count.merge);
  assert.equal(Object.keys(state).length, 2);
  assert.equal(seenIn(count, siblings).value, 40);
});

/** A client that lets more than a few requests wait for its connection. */
const roomy = (): World =>
  world(
    undefined,
    {},
    (seeds, options) => new SocketTransport(seeds, { ...options, queueMax: 99 }),
  );

/** Answers all that a node was asked; returns how many gets and puts there were. */
const answerAll = async ({ clock, dialled }: World) => {
  await clock.advance(0);
  const heard = dialled[0]!.heard.splice(0);
  for (const { id, request } of heard) {
    dialled[0]!.say(id, request.type === 'get' ? value('read') : APPLIED);
  }
  const gets = heard.filter(({ request }) => request.type === 'get').length;
  return [gets, heard.length - gets];
};

updates('lets many updates of one key take turns, and those of others pass', async () => {
  const w = roomy();
  const many = Array.from({ length: 20 }, () => w.client.update('hits', () => 'x'));
  const other = w.client.update('cart', () => 'x');
  const asked = [await answerAll(w), await answerAll(w), await answerAll(w)];
  assert.deepEqual(asked, [
    [9, 0],
    [0, 9],
    [8, 0],
  ]);
  await other;
  for (let round = 0; round < 3; round++) await answerAll(w);
  assert.equal((await Promise.all(many)).length, 20);
  assert.equal(w.clock.pending, 0);
});

updates('gives up an update whose turn does not come in time', async () => {
  const w = roomy();
  const eight = () => Array.from({ length: 8 }, () => w.client.update('hits', () => 'x'));
  const first = eight();
  const hurried = errorOf(w.client.update('hits', () => 'x', { timeoutMs: 100 }));
  const signal = AbortSignal.abort();
  assert.equal((await errorOf(w.client.update('hits', () => 'x', { signal }))).code, 'CANCELLED');
  await w.clock.advance(100);
  const { code, outcome } = await hurried;
  assert.deepEqual([code, outcome], ['TIMEOUT', 'refused']);
  // Neither holds a turn.
  assert.deepEqual(await answerAll(w), [8, 0]);
  assert.deepEqual(await answerAll(w), [0, 8]);
  await Promise.all(first);
  const second = eight();
  assert.deepEqual(await answerAll(w), [8, 0]);
  assert.deepEqual(await answerAll(w), [0, 8]);
  await Promise.all(second);
});

updates(
  'does not let a slow change hold up others, nor wait for it beyond the deadline',
  async () => {
    const w = roomy();
    const never = new Promise<string>(() => undefined);
    const slow = Array.from({ length: 8 }, () => errorOf(w.client.update('cart', () => never)));
    const quick = w.client.update('cart', async () => 'x');
    assert.deepEqual(await answerAll(w), [8, 0]);
    assert.deepEqual(await answerAll(w), [1, 0]);
    assert.deepEqual(await answerAll(w), [0, 1]);
    await quick;
    await w.clock.advance(5000);
    const errors = (await Promise.all(slow)).map(({ code, outcome }) => `${code} ${outcome}`);
    assert.deepEqual([...new Set(errors)], ['TIMEOUT refused']);
    assert.equal(w.clock.pending, 0);
  },
);

updates.run();
