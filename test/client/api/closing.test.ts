/** Closing a client, and the events it tells. */
import * as assert from 'node:assert/strict';
import type { ClientEvent } from '../../../src/client/transport/events.ts';
import { connect } from '../../../src/client/index.ts';
import { suite } from '../../suite.ts';
import { world, answer, value, APPLIED, failed, errorOf, inProcess } from '../world.ts';

const closing = suite('closing, and what is told');

closing('ends what is under way when it is closed, and does nothing afterwards', async () => {
  const { client: store, clock, dialled } = world();
  const sent = errorOf(store.put('cart', 'milk'));
  await clock.advance(0);
  const unsent = errorOf(store.get('cart'));
  await store.close('now');
  assert.deepEqual([(await sent).code, (await sent).outcome], ['CANCELLED', 'unknown']);
  assert.equal((await unsent).code, 'CANCELLED');
  assert.equal(dialled[0]!.state, 'closed');
  const after = await errorOf(store.put('cart', 'milk'));
  assert.deepEqual([after.code, after.outcome], ['CANCELLED', 'refused']);
  await clock.advance(10_000);
  assert.equal(clock.pending, 0);
  assert.equal(dialled.length, 1);
});

closing('drains on close: what is under way is heard out, nothing new is taken', async () => {
  const { client: store, clock, dialled } = world();
  const told: ClientEvent[] = [];
  store.on((event) => told.push(event));
  const reading = store.get('cart');
  await clock.advance(0);
  const closing = store[Symbol.asyncDispose]();
  const late = await errorOf(store.get('cart'));
  assert.deepEqual([late.code, late.outcome], ['CANCELLED', 'refused']);
  await clock.advance(100);
  assert.equal(dialled[0]!.state, 'open');
  answer(dialled[0], value('x'));
  assert.equal((await reading).text(), 'x');
  await closing;
  assert.equal(dialled[0]!.state, 'closed');
  assert.deepEqual(told.at(-1), { type: 'closed' });
  assert.equal(clock.pending, 0);
});

closing('hears out all that is under way, not only what ends first', async () => {
  const { client: store, clock, dialled } = world();
  const [first, second] = [store.get('cart'), store.get('list')];
  await clock.advance(0);
  const closing = store.close();
  const [one, other] = dialled[0]!.heard;
  dialled[0]!.say(one!.id, value('x'));
  await first;
  await clock.advance(100);
  dialled[0]!.say(other!.id, value('y'));
  assert.equal((await second).text(), 'y');
  await closing;
});

closing(
  'drains an update to its end: between its read and its write nothing is in flight',
  async () => {
    const { client: store, clock, dialled } = world();
    const updating = store.update('cart', () => 'more');
    await clock.advance(0);
    const closing = store.close();
    answer(dialled[0], value('x'));
    await clock.advance(0);
    assert.equal(dialled[0]!.heard.at(-1)!.request.type, 'put');
    answer(dialled[0], APPLIED);
    assert.equal((await updating).outcome, 'applied');
    await closing;
    assert.equal(dialled[0]!.state, 'closed');
    assert.equal(clock.pending, 0);
  },
);

closing('waits no longer than drainMs on close', async () => {
  const { client: store, clock } = world(undefined, { drainMs: 300 });
  const reading = errorOf(store.get('cart'));
  await clock.advance(0);
  const closing = store.close();
  await clock.advance(299);
  let state = 'closing';
  void closing.then(() => (state = 'closed'));
  await clock.advance(0);
  assert.equal(state, 'closing');
  await clock.advance(1);
  await closing;
  assert.equal((await reading).code, 'CANCELLED');
  assert.equal(clock.pending, 0);
});

closing('is closed once, however often it is told to: only `now` cuts a drain off', async () => {
  for (const second of ['drained', 'now'] as const) {
    const { client: store, clock, dialled } = world();
    const told: string[] = [];
    store.on(({ type }) => told.push(type));
    const reading = store.get('cart').then(
      () => 'read',
      () => 'cancelled',
    );
    await clock.advance(0);
    const ends = [store.close(), store.close(second), store.close()];
    await clock.advance(0);
    if (second === 'drained') answer(dialled[0], value('x'));
    await Promise.all(ends);
    assert.equal(await reading, second === 'drained' ? 'read' : 'cancelled');
    assert.equal(told.filter((type) => type === 'closed').length, 1);
    assert.equal(clock.pending, 0);
  }
});

closing('goes on when a listener throws, and lets the process know', async () => {
  const { client: store, clock, dialled } = world();
  const unhandled = new Promise((resolve) => process.once('unhandledRejection', resolve));
  store.on(() => {
    throw new Error('of the application');
  });
  const reading = store.get('cart');
  await clock.advance(0);
  answer(dialled[0], value('x'));
  assert.equal((await reading).text(), 'x');
  assert.match(String(await unhandled), /of the application/);
});

closing('ends the statuses, also while a node is asked for one', async () => {
  for (const how of ['a signal', 'a close'] as const) {
    const { client: store, clock } = world();
    const over = new AbortController();
    const next = store.statuses({ signal: over.signal }).next();
    await clock.advance(0);
    if (how === 'a signal') over.abort();
    else void store.close('now');
    assert.deepEqual(await next, { done: true, value: undefined }, how);
  }
});

/** What Node warns of meanwhile. */
const warningsOf = async (task: () => Promise<void>): Promise<readonly Error[]> => {
  const warnings: Error[] = [];
  const warned = (warning: Error): void => void warnings.push(warning);
  process.on('warning', warned);
  await task();
  // Node says it in a turn of its own.
  await new Promise(setImmediate);
  process.off('warning', warned);
  return warnings;
};

closing('lets one signal end many operations without a word', async () => {
  const warnings = await warningsOf(async () => {
    await using store = connect('ws://127.0.0.1:1');
    const over = new AbortController();
    const reading = Array.from({ length: 30 }, (_, i) =>
      errorOf(store.get(`cart:${i}`, { signal: over.signal })),
    );
    over.abort();
    const codes = (await Promise.all(reading)).map(({ code }) => code);
    assert.deepEqual([...new Set(codes)], ['CANCELLED']);
  });
  assert.deepEqual(warnings, []);
});

closing('lets one signal end many keys that are asked for again, without a word', async () => {
  const warnings = await warningsOf(async () => {
    const { clock, store } = inProcess([failed('QUORUM_NOT_MET')]);
    const over = new AbortController();
    const keys = Array.from({ length: 30 }, (_, i) => `cart:${i}`);
    const reading = store.getMany(keys, { signal: over.signal });
    await clock.advance(0);
    over.abort();
    for await (const { error } of reading) assert.equal(error?.code, 'CANCELLED');
  });
  assert.deepEqual(warnings, []);
});

closing('takes a signal that Node does not know', async () => {
  await using store = connect('ws://127.0.0.1:1');
  const signal = { aborted: true, addEventListener: () => 0, removeEventListener: () => 0 };
  const { code } = await errorOf(store.get('cart', { signal: signal as unknown as AbortSignal }));
  assert.equal(code, 'CANCELLED');
});

closing('iterates over its events until it is closed', async () => {
  const { client: store, clock, dialled } = world();
  const types: string[] = [];
  const events = store.events();
  const reading = store.get('cart');
  await clock.advance(0);
  const iterating = (async () => {
    for await (const { type } of events) types.push(type);
  })();
  answer(dialled[0], failed('NOT_READY'));
  await clock.advance(100);
  dialled[1]!.say(0, { type: 'ring-changed', ringVersion: 9, addresses: [] });
  answer(dialled[1], value());
  await reading;
  await store.close();
  await iterating;
  assert.deepEqual(types, [
    'connected',
    'disconnected',
    'retrying',
    'connected',
    'ring-changed',
    'disconnected',
    'closed',
  ]);
});

closing('ends an iteration by hand at once, also while it waits', async () => {
  const { client: store, clock, dialled } = world();
  const reading = store.get('cart');
  await clock.advance(0);
  answer(dialled[0], value());
  await reading;
  const statuses = store.statuses({ everyMs: 3_600_000 });
  const first = statuses.next();
  await clock.advance(0);
  answer(dialled[0], { type: 'status-is', status: {} });
  await first;
  const events = store.events();
  for (const stream of [events, statuses, store.statuses()]) {
    const ended: string[] = [];
    void stream.next().then(({ done }) => ended.push(`next ${done}`));
    void stream.return!().then(({ done }) => ended.push(`return ${done}`));
    await clock.advance(0);
    assert.deepEqual(ended, ['next true', 'return true']);
  }
});

closing.run();
