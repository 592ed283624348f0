/** The client over fake sockets and a fake clock: what its operations ask for, and what they give. */
import * as assert from 'node:assert/strict';
import { json } from '../../../src/client/datatypes/codecs.ts';
import { connect } from '../../../src/client/index.ts';
import { Values } from '../../../src/client/calls/values.ts';
import { CoterieError } from '../../../src/core/base/errors.ts';
import { keyOfText } from '../../../src/core/base/ids.ts';
import type { PutRequest, ServerReply } from '../../../src/wire/client-messages.ts';
import { suite } from '../../suite.ts';
import {
  bytes,
  world,
  answer,
  putsHeard,
  value,
  APPLIED,
  failed,
  errorOf,
  inProcess,
} from '../world.ts';
import type { World } from '../world.ts';

const client = suite('the client');

client('gets the siblings, their context and their texts', async () => {
  const { client: store, clock, dialled } = world();
  const reading = store.get('cart', { r: 2, strict: true, timeoutMs: 800 });
  await clock.advance(0);
  assert.deepEqual(dialled[0]!.heard, [
    {
      id: 2,
      request: { type: 'get', key: keyOfText('cart'), r: 2, strict: true, timeoutMs: 750 },
    },
  ]);
  answer(dialled[0], value('1', '2'));
  const read = await reading;
  assert.equal(read.state, 'found');
  assert.deepEqual(read.texts(), ['1', '2']);
  assert.deepEqual(read.json(), [1, 2]);
  assert.deepEqual(read.context, bytes('seen 1,2'));
  assert.throws(() => read.text(), /2 siblings/);
  assert.equal(clock.pending, 0);
});

client('puts with the context given and tells who has it', async () => {
  const w = world();
  const writing = w.client.put('cart', 'milk', { context: bytes('c'), w: 2, dw: 0 });
  await w.clock.advance(0);
  const [put] = putsHeard(w);
  assert.deepEqual(put!.value, bytes('milk'));
  assert.deepEqual(put!.contexts, [bytes('c')]);
  assert.deepEqual([put!.w, put!.dw, put!.attempt, put!.mode], [2, 0, 1, undefined]);
  assert.equal(put!.writtenAt, 1_760_000_000_000);
  answer(w.dialled[0], APPLIED);
  assert.deepEqual(await writing, {
    outcome: 'applied',
    acks: ['n1', 'n2'],
    durable: ['n1'],
    context: bytes('after'),
    contextText: 'YWZ0ZXI',
  });
});

client('writes by the time of the nodes where its own clock is far off', async () => {
  for (const aheadMs of [-7_200_000, 7_200_000]) {
    const w = world();
    w.nodes.aheadMs = aheadMs;
    const nowMs = w.clock.wallMs() + aheadMs;
    // Called before anybody was there who knew the time.
    const many = w.client.putMany([{ key: 'cart', value: 'milk' }], { ttlMs: 1000 });
    const writing = w.client.put('cart', 'eggs', { ttlMs: 1000 });
    await w.clock.advance(0);
    const [first, second] = w.dialled[0]!.heard.map(({ request }) =>
      request.type === 'put-many' ? request.requests[0]! : (request as PutRequest),
    );
    assert.deepEqual([first!.writtenAt, first!.expiresAt], [nowMs, nowMs + 1000]);
    assert.deepEqual([second!.writtenAt, second!.expiresAt], [nowMs + 1, nowMs + 1001]);
    // A retry is the same put, also where another node shows another time.
    w.nodes.aheadMs = 0;
    w.dialled[0]!.events.closed(1006, '');
    await w.clock.advance(1000);
    const again = putsHeard(w).filter(({ attempt }) => attempt > 1);
    assert.deepEqual(again.map(({ writtenAt }) => writtenAt).sort(), [nowMs, nowMs + 1]);
    w.dialled[1]!.heard.forEach(({ id }) => w.dialled[1]!.say(id, APPLIED));
    await writing;
    for await (const { error } of many) assert.equal(error, undefined);
  }
});

client('orders a burst of puts of one key by time and put id, close to its clock', async () => {
  const w = world();
  for (let i = 0; i < 24; i++) {
    const writing = w.client.put('k', `${i}`);
    await w.clock.advance(0);
    w.dialled[0].say(w.dialled[0].heard.at(-1).id, APPLIED);
    await writing;
  }
  const last = putsHeard(w).slice(-5);
  assert.deepEqual(
    last.map(({ writtenAt, putId }) => `${writtenAt - w.clock.wallMs()} ${putId.slice(0, 6)}`),
    ['19 141414', '20 000115', '20 000216', '20 000317', '20 000418'],
  );
});

client('dates a put anew if its own clock was set far ahead since it connected', async () => {
  const w = world();
  const ahead = failed('BAD_TIMESTAMP', { now: w.clock.wallMs() - 7_200_000 });
  const writing = w.client.put('cart', 'milk');
  await w.clock.advance(0);
  answer(w.dialled[0], ahead);
  await w.clock.advance(0);
  const [first, second] = putsHeard(w);
  assert.equal(second!.writtenAt, first!.writtenAt - 7_200_000);
  assert.notEqual(second!.putId, first!.putId);
  answer(w.dialled[0], APPLIED);
  await writing;
  const dated = errorOf(w.client.put('cart', 'milk', { writtenAtMs: first!.writtenAt }));
  await w.clock.advance(0);
  answer(w.dialled[0], ahead);
  assert.equal((await dated).code, 'BAD_TIMESTAMP');
});

client('dates no put anew that may have been written: it would be another one', async () => {
  const w = world();
  const writing = errorOf(w.client.put('cart', 'milk'));
  await w.clock.advance(0);
  w.dialled[0]!.events.closed(1006, '');
  await w.clock.advance(1000);
  answer(w.dialled[1], failed('BAD_TIMESTAMP', { now: w.clock.wallMs() - 7_200_000 }));
  const { code, outcome } = await writing;
  assert.deepEqual([code, outcome], ['BAD_TIMESTAMP', 'unknown']);
  await w.clock.advance(1000);
  assert.equal(putsHeard(w).length, 2);
});

client('a put is as it was called, and leaves nothing behind if it was never sent', async () => {
  const w = world(['ws://a:1'], { timeoutMs: 1000 });
  w.behaviour.set('ws://a:1', 'refuse');
  const unsent = errorOf(w.client.put('cart', 'milk'));
  await w.clock.advance(1000);
  assert.equal((await unsent).code, 'UNREACHABLE');
  w.behaviour.set('ws://a:1', 'welcome');
  const options = { ttlMs: 1000, timeoutMs: 60_000 };
  const writing = w.client.put('cart', 'eggs', options);
  options.ttlMs = 1;
  let connectedMs = 0;
  w.client.on((event) => {
    if (event.type === 'connected') connectedMs = w.clock.wallMs();
  });
  await w.clock.advance(30_000);
  const [put] = putsHeard(w);
  // Had the first still a claim to this millisecond, it would be the next.
  assert.deepEqual([put!.writtenAt, put!.expiresAt], [connectedMs, connectedMs + 1000]);
  answer(w.dialled.at(-1), APPLIED);
  await writing;
});

client('dates a put as a file is dated, which has parts of a millisecond', async () => {
  const w = world();
  const writing = w.client.put('cart', 'milk', { writtenAtMs: 1_750_000_000_000.75 });
  await w.clock.advance(0);
  assert.equal(putsHeard(w)[0]!.writtenAt, 1_750_000_000_000);
  answer(w.dialled[0], APPLIED);
  await writing;
});

client('refuses what no node would accept before anything is sent [bad input 11c]', async () => {
  const { client: store, dialled } = world();
  const wrong = [
    [store.get(''), 'KEY_EMPTY'],
    [store.get('k'.repeat(1025)), 'KEY_TOO_LONG'],
    [store.get('é'.repeat(513)), 'KEY_TOO_LONG'],
    [store.get('cart 🛒'.slice(0, -1)), 'BAD_ARGUMENT'],
    [store.get('🛒'.repeat(257)), 'KEY_TOO_LONG'],
    [store.get(7 as unknown as string), 'BAD_ARGUMENT'],
    [store.put('k', null as unknown as string), 'BAD_ARGUMENT'],
    [store.put('k', undefined as unknown as string), 'BAD_ARGUMENT'],
    [store.put('k', 'v', { ttlMs: 0 }), 'BAD_ARGUMENT'],
    [store.put('k', 'v', { ttlMs: Number.MAX_SAFE_INTEGER }), 'BAD_ARGUMENT'],
    [store.put('k', 'v', { writtenAtMs: -1 }), 'BAD_ARGUMENT'],
    [store.put('k', 'v', { writtenAtMs: NaN }), 'BAD_ARGUMENT'],
    [store.put('k', 'v', { writtenAtMs: 2 ** 53 }), 'BAD_ARGUMENT'],
    [store.get('k', { timeoutMs: 0 }), 'BAD_TIMEOUT'],
    [store.get('k', { timeoutMs: Infinity }), 'BAD_TIMEOUT'],
    [store.get('k', { timeoutMs: 1.5 }), 'BAD_TIMEOUT'],
  ] as const;
  for (const [promise, code] of wrong) assert.equal((await errorOf(promise)).code, code);
  assert.deepEqual(dialled, []);
  const strange = ['http://a:1', 'ws://a:65536', 'ws://a:1?token=x', 'ws://a:1#b'];
  for (const seeds of [[], ['ws://a:1', ''], ...strange.map((seed) => [seed])]) {
    assert.throws(() => world(seeds), /expected ws:\/\/host:port/);
  }
  const copied = world(['ws://a:1/']);
  void copied.client.get('k').catch(() => undefined);
  assert.equal(copied.dialled[0]?.address, 'ws://a:1');
});

client('is refused without an address, such as a variable that is not set', () => {
  for (const seeds of [undefined, null, '', []] as readonly unknown[] as readonly string[]) {
    assert.throws(
      () => connect(seeds),
      (error) => error instanceof CoterieError && error.code === 'BAD_ARGUMENT',
    );
  }
});

client('refuses options that would be ignored, or taken for something else', async () => {
  const wrong: readonly [object, RegExp][] = [
    [{ timeout: 100 }, /timeout is not an option/],
    [{ retriesMax: -1 }, /retriesMax: expected a number from 0, found -1/],
    [{ retriesMax: NaN }, /retriesMax/],
    [{ queueMax: '5' }, /queueMax/],
    [{ drainMs: Infinity }, /drainMs/],
    [{ session: 'true' }, /session: expected true or false/],
    [{ addresses: 'fixed' }, /learnt or given/],
    [{ name: 7 }, /name: expected text, found 7/],
    [{ timeoutMs: null }, /timeoutMs: expected .*, found null/],
  ];
  for (const [options, message] of wrong) {
    assert.throws(() => connect('ws://a:1', options), { code: 'BAD_ARGUMENT', message });
  }
  const store = connect('ws://a:1', { retriesMax: Infinity, drainMs: 0 });
  const wrongHere: readonly [object, RegExp][] = [
    [{ ttl: 1000 }, /ttl is not an option/],
    [{ lastWriteWins: 'false' }, /lastWriteWins: expected true or false/],
    [{ signal: new AbortController() }, /signal: expected an AbortSignal/],
    [{ writtenAtMs: null }, /writtenAtMs: expected .*, found null/],
  ];
  for (const [options, message] of wrongHere) {
    const error = await errorOf(store.put('k', 'v', options));
    assert.equal(error.code, 'BAD_ARGUMENT');
    assert.match(error.message, message);
    assert.throws(() => store.putMany([], options), { message });
  }
  await store.close();
});

client('takes an option that is undefined for one that is not given', async () => {
  const unset = { timeoutMs: undefined, writtenAtMs: undefined, ttlMs: undefined, w: undefined };
  const w = world();
  for (const options of [undefined, { ...unset, ifAbsent: undefined, lastWriteWins: undefined }]) {
    const writing = w.client.put('k', 'v', options);
    await w.clock.advance(0);
    answer(w.dialled[0], APPLIED);
    await writing;
  }
  const [plain, same] = putsHeard(w).map((put) => ({ ...put, putId: '', writtenAt: 0 }));
  assert.deepEqual(same, plain);
  await connect('ws://a:1', { token: undefined, name: undefined, session: undefined }).close();
});

client('says by a code that a value is no text, or no JSON', () => {
  const holding = (stored: Uint8Array): Values =>
    new Values({ type: 'value', state: 'found', values: [stored], context: bytes('') }, 'k');
  const [binary, torn] = [holding(Uint8Array.of(0xff)), holding(bytes('{'))];
  const reads = [() => binary.text(), () => binary.texts(), () => binary.json(), () => torn.json()];
  for (const read of reads) {
    assert.throws(read, (error) => error instanceof CoterieError && error.code === 'BAD_ARGUMENT');
  }
});

client('speaks through a codec', async () => {
  const { client: store, clock, dialled } = world();
  const typed = store.as(json<{ milk: number }>());
  const writing = typed.put('cart', { milk: 2 });
  await clock.advance(0);
  answer(dialled[0], APPLIED);
  await writing;
  assert.deepEqual(putsHeard({ dialled } as World)[0]!.value, bytes('{"milk":2}'));
  const reading = typed.get('cart');
  await clock.advance(0);
  answer(dialled[0], value('{"milk":2}', '{"milk":3}'));
  assert.deepEqual((await reading).values, [{ milk: 2 }, { milk: 3 }]);
  const wrong = errorOf(typed.get('cart'));
  await clock.advance(0);
  answer(dialled[0], value('{'));
  assert.equal((await wrong).code, 'BAD_ARGUMENT');
});

client('gives text back as it was stored, and takes no byte order mark for JSON', async () => {
  const { store } = inProcess([value('\uFEFF[1]')]);
  const read = await store.get('cart');
  assert.equal(read.text(), '\uFEFF[1]');
  assert.deepEqual(read.json(), [[1]]);
});

client('runs over a handler in the same process with the same retries', async () => {
  const { store, clock, heard } = inProcess([failed('OVERLOADED'), APPLIED, value('{"a":1}')]);
  const writing = store.putJson('cart', { a: 1 });
  await clock.advance(100);
  assert.equal((await writing).outcome, 'applied');
  const puts = heard as PutRequest[];
  assert.equal(puts[0]!.putId, puts[1]!.putId);
  // What was refused has written nothing.
  assert.deepEqual([puts[0]!.attempt, puts[1]!.attempt], [1, 1]);
  assert.deepEqual((await store.getJson('cart')).values, [{ a: 1 }]);
  assert.equal(clock.pending, 0);
});

client('shares no bytes with a handler in the same process', async () => {
  const held = bytes('milk');
  const reply = { ...value(), state: 'found', values: [held] } as ServerReply;
  const { store, heard } = inProcess([APPLIED, reply]);
  const written = bytes('eggs');
  await store.put('cart', written);
  written.fill(0);
  assert.deepEqual((heard[0] as PutRequest).value, bytes('eggs'));
  const read = await store.get('cart');
  held.fill(0);
  assert.equal(read.text(), 'milk');
});

client('ends at its deadline when a handler in the same process stays silent', async () => {
  const { store, clock } = inProcess([]);
  const error = errorOf(store.put('cart', 'milk', { timeoutMs: 100 }));
  await clock.advance(100);
  assert.deepEqual([(await error).code, (await error).outcome], ['TIMEOUT', 'unknown']);
});

client('asks for the status', async () => {
  const { store } = inProcess([{ type: 'status-is', status: { state: 'serving' } }]);
  assert.deepEqual(await store.status(), { state: 'serving' });
});

client.run();
