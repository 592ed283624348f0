/** Connections: which node a client speaks to, when it leaves it, and how much waits. */
import * as assert from 'node:assert/strict';
import { connect } from '../../../src/client/index.ts';
import type { ClientEvent } from '../../../src/client/transport/events.ts';
import { SocketTransport } from '../../../src/client/transport/socket-transport.ts';
import type { SocketTransportOptions } from '../../../src/client/transport/socket-transport.ts';
import { encodeCbor } from '../../../src/wire/cbor.ts';
import { encodeServerReply } from '../../../src/wire/reply-codec.ts';
import { suite } from '../../suite.ts';
import { APPLIED, world, answer, value, failed, errorOf } from '../world.ts';

const connections = suite('connections');

connections(
  'ends with UNREACHABLE, refused, when nothing was ever sent, and says why',
  async () => {
    const { client: store, clock, dialled, behaviour } = world();
    for (const address of ['ws://a:1', 'ws://b:1']) behaviour.set(address, 'refuse');
    const error = errorOf(store.put('cart', 'milk', { timeoutMs: 1000 }));
    await clock.advance(1000);
    const { code, outcome, message } = await error;
    assert.deepEqual([code, outcome], ['UNREACHABLE', 'refused']);
    assert.match(message, /ws:\/\/[ab]:1: ECONNREFUSED/);
    assert.ok(dialled.length > 2 && dialled.length < 20, `${dialled.length} dials`);
    await clock.advance(60_000);
    assert.equal(clock.pending, 0);
  },
);

connections('dials the next node beside one that accepts and does not welcome', async () => {
  const { client: store, clock, dialled, behaviour } = world();
  behaviour.set('ws://a:1', 'silent');
  const told: ClientEvent[] = [];
  store.on((event) => told.push(event));
  const reading = store.get('cart');
  await clock.advance(499);
  assert.equal(dialled.length, 1);
  await clock.advance(1);
  // The first that welcomes is kept, and no other.
  assert.deepEqual(
    dialled.map(({ address, state }) => [address, state]),
    [
      ['ws://a:1', 'closed'],
      ['ws://b:1', 'open'],
    ],
  );
  answer(dialled[1], value('x'));
  assert.equal((await reading).text(), 'x');
  const connected = told.filter(({ type }) => type === 'connected');
  const nowMs = clock.wallMs();
  assert.deepEqual(connected, [{ type: 'connected', address: 'ws://b:1', node: 'b', nowMs }]);
  await clock.advance(60_000);
  assert.equal(dialled.length, 2);
});

connections('keeps the first node it dialled if that one welcomes late, but first', async () => {
  const { client: store, clock, dialled, behaviour, welcome } = world();
  for (const address of ['ws://a:1', 'ws://b:1']) behaviour.set(address, 'silent');
  const reading = store.get('cart');
  await clock.advance(600);
  assert.equal(dialled.length, 2);
  dialled[0]!.say(1, welcome('ws://a:1'));
  assert.equal(dialled[1]!.state, 'closed');
  answer(dialled[0], value('x'));
  assert.equal((await reading).text(), 'x');
});

connections('leaves a node that is cut off from the others', async () => {
  const { client: store, dialled, clock } = world(undefined, { retriesMax: 0 });
  for (let i = 0; i < 5; i++) {
    const refused = errorOf(store.put('cart', 'x'));
    await clock.advance(0);
    answer(dialled[0], failed('QUORUM_NOT_MET'));
    assert.equal((await refused).code, 'QUORUM_NOT_MET');
  }
  await clock.advance(0);
  const putting = store.put('cart', 'x');
  answer(dialled[1], APPLIED);
  await putting;
  assert.equal(dialled[0]!.state, 'closed');
});

connections('keeps a node that answers with failures until another has welcomed', async () => {
  const seeds = ['ws://a:1', 'ws://b:1', 'ws://c:1'];
  const { client: store, dialled, clock, behaviour } = world(seeds, { retriesMax: 0 });
  behaviour.set('ws://b:1', 'refuse').set('ws://c:1', 'refuse');
  const refuse = async (): Promise<void> => {
    const refused = errorOf(store.put('cart', 'x'));
    await clock.advance(0);
    answer(dialled[0], failed('QUORUM_NOT_MET'));
    assert.equal((await refused).code, 'QUORUM_NOT_MET');
    await clock.advance(100);
  };
  for (let i = 0; i < 50; i++) await refuse();
  assert.equal(dialled[0]!.state, 'open');
  assert.ok(dialled.length < 20, `${dialled.length} dials`);
  behaviour.delete('ws://c:1');
  await clock.advance(1000);
  assert.deepEqual([dialled[0]!.state, dialled.at(-1)!.address], ['closed', 'ws://c:1']);
  assert.equal(clock.pending, 0);
});

connections('asks every other node when its own and the next one are gone', async () => {
  const seeds = ['a', 'b', 'c', 'd', 'e'].map((id) => `ws://${id}:1`);
  const { client: store, clock, dialled, behaviour } = world(seeds);
  const reading = store.get('cart');
  await clock.advance(0);
  answer(dialled[0], value('x'));
  await reading;
  for (const address of seeds.slice(0, 4)) behaviour.set(address, 'refuse');
  dialled[0]!.events.closed(1006, 'reset');
  const again = store.get('cart');
  await clock.advance(3000);
  answer(dialled.at(-1), value('y'));
  assert.equal((await again).text(), 'y');
  const others = dialled.slice(1).map(({ address }) => address);
  assert.deepEqual(
    others,
    ['b', 'a', 'c', 'a', 'd', 'a', 'e'].map((id) => `ws://${id}:1`),
  );
});

/** Its one seed, a, has told it of b, says this of the ring, and is gone: where else it dialled. */
const afterwards = async (addresses: readonly string[], gone: readonly string[]) => {
  const { client: store, clock, dialled, behaviour, learn } = world(['ws://a:1']);
  learn.push('ws://a:1', 'ws://b:1');
  const reading = store.get('cart');
  await clock.advance(0);
  answer(dialled[0], value('x'));
  await reading;
  dialled[0]!.say(0, { type: 'ring-changed', ringVersion: 2, addresses });
  for (const address of gone) behaviour.set(address, 'refuse');
  dialled[0]!.events.closed(1006, 'reset');
  const again = store.get('cart');
  await clock.advance(1000);
  answer(dialled.at(-1), value('y'));
  assert.equal((await again).text(), 'y');
  return new Set(dialled.map(({ address }) => address).filter((each) => each !== 'ws://a:1'));
};

connections('finds nodes that have all moved since it came', async () => {
  const dialled = await afterwards(['ws://a:1', 'ws://b:2'], ['ws://a:1', 'ws://b:1']);
  assert.deepEqual([...dialled], ['ws://b:2'], 'and nobody where none is any more');
});

connections('connects with a name that was cut within a character', async () => {
  const name = 'Party 🎉'.slice(0, 7);
  const named = (seeds, options) => new SocketTransport(seeds, { name, ...options });
  const { client, clock, dialled } = world(['ws://a:1'], {}, named);
  void client.get('k');
  await clock.advance(0);
  assert.equal(dialled[0].heard.length, 1);
});

connections('still knows where nodes are when an older one names none with its push', async () => {
  assert.deepEqual([...(await afterwards([], ['ws://a:1']))], ['ws://b:1']);
});

connections('stays connected though nothing is asked, and so hears where nodes go', async () => {
  const { client: store, clock, dialled, behaviour } = world(['ws://a:1', 'ws://b:1']);
  const reading = store.get('cart');
  await clock.advance(0);
  answer(dialled[0], value('x'));
  await reading;
  behaviour.set('ws://a:1', 'refuse');
  dialled[0]!.events.closed(1006, 'reset');
  await clock.advance(2000);
  assert.equal(dialled.at(-1)!.address, 'ws://b:1');
  assert.equal(dialled.at(-1)!.state, 'open');
  await store.close();
  assert.equal(clock.pending, 0);
});

connections('comes back soon where only the address it was given can be reached', async () => {
  const { client: store, clock, dialled, behaviour, learn } = world(['ws://a:1']);
  for (let i = 0; i < 20; i++) {
    learn.push(`ws://inner${i}:1`);
    behaviour.set(`ws://inner${i}:1`, 'silent');
  }
  const reading = store.get('cart');
  await clock.advance(0);
  answer(dialled[0], value('x'));
  await reading;
  dialled[0]!.events.closed(1006, 'reset');
  const again = store.get('cart');
  await clock.advance(1200);
  answer(
    dialled.findLast(({ address }) => address === 'ws://a:1'),
    value('y'),
  );
  assert.equal((await again).text(), 'y');
});

connections('dials no node twice at once, and leaves those that never welcome', async () => {
  const { client: store, clock, dialled, behaviour } = world();
  for (const address of ['ws://a:1', 'ws://b:1']) behaviour.set(address, 'silent');
  const reading = store.get('cart', { timeoutMs: 10_000 });
  for (let ms = 0; ms < 5000; ms += 50) {
    await clock.advance(50);
    const open = dialled.filter(({ state }) => state === 'open').map(({ address }) => address);
    assert.equal(new Set(open).size, open.length, `${ms} ms: ${open.join()}`);
  }
  assert.equal(dialled[0]!.state, 'closed');
  behaviour.set('ws://b:1', 'welcome');
  await clock.advance(3000);
  answer(
    dialled.findLast(({ heard }) => heard.length > 0),
    value('x'),
  );
  assert.equal((await reading).text(), 'x');
});

connections('leaves a node that refuses its HELLO or talks nonsense', async () => {
  const w = world();
  w.behaviour.set('ws://a:1', 'silent');
  const reading = w.client.get('cart');
  await w.clock.advance(0);
  w.dialled[0]!.say(1, failed('UNSUPPORTED_VERSION'));
  await w.clock.advance(100);
  w.dialled[1]!.events.received(new Uint8Array([0xff]));
  assert.equal(w.dialled[1]!.state, 'closed');
  w.behaviour.set('ws://a:1', 'welcome');
  await w.clock.advance(200);
  answer(w.dialled[2], value('x'));
  assert.equal((await reading).text(), 'x');
});

connections('fails at once where no node takes its token, and asks all of them again', async () => {
  const { client: store, clock, dialled, behaviour } = world();
  for (const address of ['ws://a:1', 'ws://b:1']) behaviour.set(address, 'stranger');
  const error = errorOf(store.put('cart', 'milk'));
  await clock.advance(200);
  const { code, outcome, retryable } = await error;
  assert.deepEqual([code, outcome, retryable], ['FORBIDDEN', 'refused', false]);
  assert.equal(dialled.length, 2);
  // Tokens are reloaded node by node.
  behaviour.set('ws://b:1', 'welcome');
  const reading = store.get('cart');
  await clock.advance(500);
  answer(dialled.at(-1), value('x'));
  assert.equal((await reading).text(), 'x');
});

connections('tells soon that its token is refused where the other nodes are dead', async () => {
  for (const [a, b] of [
    ['refuse', 'stranger'],
    ['stranger', 'refuse'],
    ['silent', 'stranger'],
    ['stranger', 'silent'],
  ] as const) {
    const { client: store, clock, behaviour } = world();
    behaviour.set('ws://a:1', a).set('ws://b:1', b);
    let told = 'nothing';
    void errorOf(store.get('cart')).then(({ code }) => (told = code));
    await clock.advance(1000);
    assert.equal(told, 'FORBIDDEN', `${a}, ${b}`);
  }
});

connections('waits for the node that took its token where the others do not', async () => {
  const { client: store, clock, dialled, behaviour } = world();
  const first = store.get('cart');
  await clock.advance(0);
  answer(dialled[0], value());
  await first;
  behaviour.set('ws://a:1', 'refuse').set('ws://b:1', 'stranger');
  dialled[0]!.events.closed(1006, 'restarting');
  const reading = store.get('cart');
  await clock.advance(2000);
  behaviour.set('ws://a:1', 'welcome');
  await clock.advance(2000);
  answer(
    dialled.findLast(({ heard }) => heard.length > 0),
    value('x'),
  );
  assert.equal((await reading).text(), 'x');
});

connections('passes over an address that the platform refuses to dial', async () => {
  const { client: store, clock, dialled, behaviour } = world();
  behaviour.set('ws://a:1', 'impossible');
  const reading = store.get('cart');
  await clock.advance(100);
  assert.deepEqual(
    dialled.map(({ address }) => address),
    ['ws://a:1', 'ws://b:1'],
  );
  answer(dialled[1], value('x'));
  assert.equal((await reading).text(), 'x');
});

connections('goes to a node it learnt of when its only seed is gone', async () => {
  const { client: store, clock, dialled, learn } = world(['ws://a:1']);
  learn.push('ws://c:1', 'nonsense', 'ws://d:74000');
  const first = store.get('cart');
  await clock.advance(0);
  answer(dialled[0], value());
  await first;
  dialled[0]!.events.closed(1006, 'gone');
  const second = store.get('cart');
  await clock.advance(100);
  assert.deepEqual(
    dialled.map(({ address }) => address),
    ['ws://a:1', 'ws://c:1'],
  );
  answer(dialled[1], value('x'));
  assert.equal((await second).text(), 'x');
});

connections('moves when its node goes away, and hears out what is in flight there', async () => {
  const { client: store, clock, dialled } = world();
  const old = store.get('cart');
  await clock.advance(0);
  dialled[0]!.say(0, { type: 'going-away' });
  const next = store.get('other');
  await clock.advance(100);
  answer(dialled[1], value('new'));
  assert.equal((await next).text(), 'new');
  assert.equal(dialled[0]!.state, 'open');
  answer(dialled[0], value('old'));
  assert.equal((await old).text(), 'old');
  assert.equal(dialled[0]!.state, 'closed');
});

connections('retries an unanswered increment elsewhere after DRAINED', async () => {
  const { client, clock, dialled } = world();
  const counted = client.increment('n');
  await clock.advance(0);
  dialled[0]!.say(0, { type: 'drained' });
  await clock.advance(200);
  answer(dialled[1], { type: 'operated', results: [1n], node: 'b' });
  assert.deepEqual([await counted, dialled[0]!.state], [1, 'closed']);
});

connections('takes neither GOING_AWAY nor the close code 1001 for DRAINED', async () => {
  const { client, clock, dialled } = world();
  const counted = errorOf(client.increment('n'));
  await clock.advance(0);
  dialled[0]!.say(0, { type: 'going-away' });
  dialled[0]!.events.closed(1001, 'going away');
  await clock.advance(6000);
  const { code, outcome } = await counted;
  assert.deepEqual([code, outcome, dialled[1]!.heard], ['CONNECTION_LOST', 'unknown', []]);
});

connections('DRAINED refuses one attempt, and leaves an earlier one unknown', async () => {
  const { client, clock, dialled } = world(undefined, { retriesMax: 0 });
  const retried = errorOf(client.put('a', 'x'));
  await clock.advance(0);
  dialled[0]!.events.closed(1006, '');
  const fresh = errorOf(client.put('b', 'x'));
  await clock.advance(200);
  dialled[1]!.say(0, { type: 'drained' });
  const errors = await Promise.all([retried, fresh]);
  assert.deepEqual(
    errors.map(({ code, outcome }) => `${code} ${outcome}`),
    ['GOING_AWAY unknown', 'GOING_AWAY refused'],
  );
});

connections('full disks end a write at once, and an earlier attempt stays unknown', async () => {
  const { client, clock, dialled } = world();
  const retried = errorOf(client.put('a', 'x'));
  await clock.advance(0);
  dialled[0]!.events.closed(1006, '');
  const fresh = errorOf(client.increment('b'));
  await clock.advance(200);
  for (const { id } of dialled[1]!.heard.splice(0))
    dialled[1]!.say(id, failed('INSUFFICIENT_STORAGE'));
  await clock.advance(6000);
  assert.deepEqual(dialled[1]!.heard, []);
  assert.deepEqual([(await retried).outcome, (await fresh).outcome], ['unknown', 'refused']);
});

connections('full disks end the write of a strong key at once too', async () => {
  const { client, clock, dialled } = world();
  const putting = errorOf(client.put('lock:a', 'x'));
  await clock.advance(0);
  answer(dialled[0], failed('QUORUM_NOT_MET', { strong: true, diskFull: true }));
  await clock.advance(6000);
  const { code, outcome } = await putting;
  assert.deepEqual(
    [code, outcome, dialled.flatMap(({ heard }) => heard).length],
    ['QUORUM_NOT_MET', 'unknown', 1],
  );
});

connections('retries despite a full disk if the node says when', async () => {
  const { client, clock, dialled } = world();
  const putting = client.put('a', 'x');
  await clock.advance(0);
  answer(dialled[0], failed('INSUFFICIENT_STORAGE', { retryAfterMs: 100 }));
  await clock.advance(200);
  answer(dialled[0], APPLIED);
  assert.equal((await putting).acks.length, 2);
});

connections('has left a node that goes away once nobody waits for its answers', async () => {
  const { client: store, clock, dialled } = world();
  const unwanted = new AbortController();
  const reading = errorOf(store.get('cart', { signal: unwanted.signal }));
  await clock.advance(0);
  dialled[0]!.say(0, { type: 'going-away' });
  assert.equal(dialled[0]!.state, 'open');
  unwanted.abort();
  assert.equal((await reading).code, 'CANCELLED');
  assert.equal(dialled[0]!.state, 'closed');
});

connections(
  'hears news of an unknown kind, but stays with no node it cannot understand',
  async () => {
    for (const [frame, state] of [
      [encodeCbor([250, 0, 'news']), 'open'],
      [encodeCbor([250, 2, 'an answer']), 'closed'],
      // Some request was refused, and nobody can say which.
      [encodeServerReply(0, failed('BAD_ARGUMENT')), 'closed'],
    ] as const) {
      const { client: store, clock, dialled } = world(undefined, { retriesMax: 0 });
      void store.get('cart').catch(() => undefined);
      await clock.advance(0);
      dialled[0]!.events.received(frame);
      assert.equal(dialled[0]!.state, state);
    }
  },
);

connections('asks another node when one is not ready', async () => {
  const { client: store, clock, dialled } = world();
  const reading = store.get('cart');
  await clock.advance(0);
  answer(dialled[0], failed('NOT_READY'));
  await clock.advance(200);
  assert.equal(dialled[0]!.state, 'closed');
  answer(dialled[1], value('x'));
  assert.equal((await reading).text(), 'x');
});

connections('keeps within the in-flight limit of the node', async () => {
  const w = world();
  w.limitInFlight(2);
  const reads = ['a', 'b', 'c'].map((key) => w.client.get(key));
  await w.clock.advance(0);
  const [side] = w.dialled;
  assert.equal(side!.heard.length, 2);
  side!.say(side!.heard[0]!.id, value());
  assert.equal(side!.heard.length, 3);
  for (const { id } of side!.heard.slice(1)) side!.say(id, value());
  await Promise.all(reads);
  for (const key of ['a', 'b', 'c']) void w.client.get(key).catch(() => undefined);
  await w.clock.advance(0);
  assert.equal(side!.heard.length, 5, 'answers do not raise it');
});

connections('keeps no room for a request that cannot be written down', async () => {
  const w = world();
  w.limitInFlight(1);
  const first = w.client.get('cart');
  await w.clock.advance(0);
  answer(w.dialled[0], value());
  await first;
  const args = {
    get size() {
      throw new RangeError('no size');
    },
  };
  const resizing = errorOf(w.client.admin('resize', args));
  await w.clock.advance(0);
  const { code, message } = await resizing;
  assert.equal(code, 'BAD_ARGUMENT');
  assert.match(message, /no size/);
  const second = w.client.get('cart');
  await w.clock.advance(0);
  answer(w.dialled[0], value('x'));
  assert.equal((await second).text(), 'x');
});

connections('sends no frame that the node would end the connection for', async () => {
  const { client: store, clock, dialled } = world();
  const reading = store.get('a');
  const writing = errorOf(store.put('b', new Uint8Array(3 * 1024 * 1024)));
  await clock.advance(0);
  const { code, outcome } = await writing;
  assert.deepEqual([code, outcome], ['VALUE_TOO_LARGE', 'refused']);
  assert.equal(dialled[0]!.heard.length, 1);
  answer(dialled[0], value('x'));
  assert.equal((await reading).text(), 'x');
  assert.equal(clock.pending, 0);
});

connections('refuses what has no CBOR also where it is what the client begins with', async () => {
  const { client: store, clock } = world();
  const refused = [
    errorOf(store.admin('config', { value: () => 1 })),
    errorOf(store.get('cart', { r: Symbol() as unknown as number })),
  ];
  await clock.advance(0);
  for (const each of refused) assert.equal((await each).code, 'BAD_ARGUMENT');
  assert.equal(clock.pending, 0);
});

/** As in a page, which can send no pings but messages. */
const PINGING = [
  undefined,
  undefined,
  (seeds: readonly string[], options: SocketTransportOptions) =>
    new SocketTransport(seeds, { ...options, pingEveryMs: 4000 }),
] as const;

connections('gives a large value a megabit a second to get to a node', async () => {
  const { client: store, clock, dialled } = world(...PINGING);
  const reading = store.get('cart');
  await clock.advance(0);
  answer(dialled[0], value());
  await reading;
  await clock.advance(3900);
  const writing = store.put('cart', new Uint8Array(1024 * 1024), { timeoutMs: 60_000 });
  await clock.advance(9000);
  const [put, ping] = dialled[0]!.heard.slice(1);
  assert.deepEqual([put!.request.type, ping!.request.type], ['put', 'ping']);
  dialled[0]!.say(put!.id, APPLIED);
  assert.equal((await writing).outcome, 'applied');
  dialled[0]!.say(ping!.id, { type: 'pong' });
  await clock.advance(8000);
  assert.equal(dialled[0]!.state, 'closed', 'nothing was on its way any more');
});

connections('gives a large answer as much time, once the node has announced it', async () => {
  const { client: store, clock, dialled } = world(...PINGING);
  const reading = store.get('cart', { timeoutMs: 60_000 });
  await clock.advance(0);
  dialled[0]!.say(0, { type: 'coming', bytes: 1024 * 1024 });
  await clock.advance(11_000);
  assert.equal(dialled.length, 1);
  dialled[0]!.say(dialled[0]!.heard[0]!.id, value('x'));
  assert.equal((await reading).text(), 'x');
});

connections('waits ten heartbeats at most, whatever is announced', async () => {
  const { client: store, clock, dialled } = world(...PINGING);
  void store.get('cart', { timeoutMs: 60_000 }).catch(() => undefined);
  await clock.advance(0);
  dialled[0]!.say(0, { type: 'coming', bytes: 1024 * 1024 * 1024 });
  await clock.advance(50_000);
  assert.equal(dialled[0]!.state, 'closed');
});

connections('multiplexes: answers find their requests in any order', async () => {
  const { client: store, clock, dialled } = world();
  const [first, second] = [store.get('a'), store.get('b')];
  await clock.advance(0);
  const [one, two] = dialled[0]!.heard;
  dialled[0]!.say(two!.id, value('2'));
  dialled[0]!.say(one!.id, value('1'));
  assert.deepEqual([(await first).text(), (await second).text()], ['1', '2']);
});

connections(
  'bounds what waits while no node can be reached, and sends it once one can',
  async () => {
    const { client: store, clock, behaviour, dialled } = world(['ws://a:1']);
    behaviour.set('ws://a:1', 'refuse');
    const waiting = Array.from({ length: 5 }, (_, i) => store.get(`k${i}`));
    const full = await errorOf(store.get('one more'));
    assert.deepEqual([full.code, full.outcome, full.retryable], ['OVERLOADED', 'refused', true]);
    await clock.advance(100);
    behaviour.set('ws://a:1', 'welcome');
    await clock.advance(1000);
    const side = dialled.at(-1)!;
    for (const { id } of [...side.heard]) side.say(id, value('x'));
    for (const reading of waiting) assert.equal((await reading).text(), 'x');
  },
);

connections('leaves a node that fails one request after the other for another', async () => {
  const { client: store, clock, dialled } = world(undefined, { retriesMax: 0 });
  const told: ClientEvent[] = [];
  store.on((event) => told.push(event));
  for (let i = 0; i < 5; i++) {
    const reading = errorOf(store.get('cart'));
    await clock.advance(0);
    assert.equal(dialled.length, 1);
    answer(dialled[0], failed('INTERNAL'));
    assert.equal((await reading).code, 'INTERNAL');
  }
  await clock.advance(0);
  const reading = store.get('cart');
  assert.equal(dialled[1]!.address, 'ws://b:1');
  answer(dialled[1], value('x'));
  assert.equal((await reading).text(), 'x');
  assert.deepEqual(
    told.map(({ type }) => type),
    ['connected', 'breaker-opened', 'disconnected', 'connected'],
  );
});

connections('does not hold it against a node that callers lose interest', async () => {
  const { client: store, clock, dialled } = world();
  for (let i = 0; i < 10; i++) {
    const caller = new AbortController();
    const reading = errorOf(store.get('cart', { signal: caller.signal }));
    await clock.advance(0);
    caller.abort();
    assert.equal((await reading).code, 'CANCELLED');
  }
  const reading = store.get('cart');
  await clock.advance(0);
  assert.equal(dialled.length, 1);
  answer(dialled[0], value('x'));
  assert.equal((await reading).text(), 'x');
});

connections('leaves a node that lets one deadline after the other pass', async () => {
  const { client: store, clock, dialled } = world();
  for (let i = 0; i < 5; i++) {
    // A get would go to another node before its deadline.
    const repairing = errorOf(store.repair('cart', { timeoutMs: 100 }));
    await clock.advance(100);
    assert.equal((await repairing).code, 'TIMEOUT');
  }
  const reading = store.get('cart');
  await clock.advance(100);
  assert.equal(dialled.at(-1)!.address, 'ws://b:1');
  answer(dialled.at(-1), value('x'));
  assert.equal((await reading).text(), 'x');
});

connections(
  'passes over a node that cannot be reached, until its breaker lets one try pass',
  async () => {
    const { client: store, clock, dialled, behaviour } = world();
    behaviour.set('ws://a:1', 'refuse');
    for (let i = 0; i < 30; i++) {
      const reading = store.get('cart');
      await clock.advance(1000);
      answer(dialled.at(-1), value('x'));
      assert.equal((await reading).text(), 'x');
      dialled.at(-1)!.events.closed(1006, 'gone');
    }
    const toA = dialled.filter(({ address }) => address === 'ws://a:1').length;
    assert.ok(toA >= 6 && toA <= 12, `${toA} dials of the dead node, 30 of the other`);
  },
);

connections('refuses a way to coordinate that there is not', () => {
  const coordination = 'onwer' as 'owner';
  assert.throws(() => connect('ws://a:1', { coordination }), /expected server, owner or client/);
});

connections(
  'lets requests wait here while the node refuses some, and then sends more again',
  async () => {
    const { client: store, clock, dialled } = world();
    const get = (): void => void store.get('k').catch(() => undefined);
    for (let i = 0; i < 4; i++) get();
    await clock.advance(0);
    const { heard, say } = dialled[0]!;
    say(heard[0]!.id, failed('OVERLOADED', { retryAfterMs: 3000 }));
    get();
    get();
    await clock.advance(100);
    assert.equal(heard.length, 4, 'it took three');
    say(heard[1]!.id, value('x'));
    await clock.advance(0);
    assert.equal(heard.length, 5);
    for (const { id } of heard.slice(2)) say(id, value('x'));
    await clock.advance(0);
    assert.equal(heard.length, 6);
    for (let answered = 5; answered < 30; answered++) {
      get();
      await clock.advance(0);
      say(heard[answered]!.id, value('x'));
    }
    const before = heard.length;
    for (let i = 0; i < 8; i++) get();
    await clock.advance(0);
    assert.ok(heard.length - before > 4, 'in the end it is sent more than it ever refused');
  },
);

connections('requests for other keys do not wait because one key has too many', async () => {
  const { client: store, clock, dialled } = world(['ws://a:1']);
  const get = (): void => void store.get('k').catch(() => undefined);
  for (let i = 0; i < 3; i++) get();
  await clock.advance(0);
  const { heard, say } = dialled[0]!;
  say(heard[0]!.id, failed('OVERLOADED', { retryAfterMs: 3000, sameKey: 8 }));
  for (let i = 0; i < 3; i++) get();
  await clock.advance(0);
  assert.equal(heard.length, 6);
});

connections(
  'but a client that does not retry sends all, to hear of a refusal at once',
  async () => {
    const transport = (seeds: readonly string[], options: SocketTransportOptions) =>
      new SocketTransport(seeds, { ...options, retriesMax: 0 });
    const { client: store, clock, dialled } = world(['ws://a:1'], { retriesMax: 0 }, transport);
    const get = (): void => void store.get('k').catch(() => undefined);
    for (let i = 0; i < 3; i++) get();
    await clock.advance(0);
    const { heard, say } = dialled[0]!;
    for (const { id } of heard.slice(0, 2)) say(id, failed('OVERLOADED', { retryAfterMs: 3000 }));
    for (let i = 0; i < 3; i++) get();
    await clock.advance(0);
    assert.equal(heard.length, 6);
  },
);

connections('sends what waits when a request before it is given up', async () => {
  const { client: store, clock, dialled, limitInFlight } = world(['ws://a:1']);
  limitInFlight(1);
  const first = errorOf(store.get('a', { timeoutMs: 1000 }));
  const second = store.get('b');
  await clock.advance(1000);
  assert.equal((await first).code, 'TIMEOUT');
  answer(dialled[0], value('x'));
  assert.equal((await second).values.length, 1);
});

connections(
  'does not call a busy node unreachable, nor leave it for what it had no time for',
  async () => {
    const { client: store, clock, dialled, limitInFlight } = world();
    limitInFlight(6);
    const slow = Array.from({ length: 5 }, () => errorOf(store.repair('a')));
    await clock.advance(0);
    const quick = store.get('b');
    await clock.advance(100);
    answer(dialled[0], value('x'));
    await quick;
    void store.repair('c', { timeoutMs: 60_000 }).catch(() => undefined);
    const error = errorOf(store.get('d'));
    await clock.advance(4500);
    const { code, outcome, message } = await error;
    assert.deepEqual([code, outcome], ['OVERLOADED', 'refused']);
    assert.match(message, /Send fewer at once/);
    await clock.advance(500);
    for (const each of slow) assert.equal((await each).code, 'TIMEOUT');
    assert.deepEqual([dialled.length, dialled[0]!.state], [1, 'open']);
  },
);

for (const [when, details, pauseMs, isNamed] of [
  ['recently', {}, 0, true],
  ['long ago', {}, 6000, false],
  ['for one key', { sameKey: true }, 0, false],
] as const) {
  const says = isNamed ? 'says' : 'does not say';
  connections(`an unsent request ${says} that a node was overloaded ${when}`, async () => {
    const { client: store, clock, dialled, limitInFlight } = world(['ws://a:1'], { retriesMax: 0 });
    limitInFlight(1);
    const refused = errorOf(store.get('a'));
    await clock.advance(0);
    answer(dialled[0], failed('OVERLOADED', details));
    assert.equal((await refused).code, 'OVERLOADED');
    await clock.advance(pauseMs);
    void store.repair('b', { timeoutMs: 60_000 }).catch(() => undefined);
    const error = errorOf(store.get('c'));
    await clock.advance(4500);
    const { code, outcome, message } = await error;
    assert.deepEqual([code, outcome], ['OVERLOADED', 'refused']);
    assert.match(message, /queued in this client.*Send fewer at once/);
    assert.equal(/recently answered OVERLOADED.*add nodes/.test(message), isNamed, message);
  });
}

/** A client without retries whose node takes `inFlight` requests at once; many more may wait. */
const crowded = (inFlight: number) => {
  const roomy = (seeds: readonly string[], options: SocketTransportOptions) =>
    new SocketTransport(seeds, { ...options, queueMax: 10 });
  const made = world(undefined, { retriesMax: 0 }, roomy);
  made.limitInFlight(inFlight);
  return made;
};

for (const [what, waitedMs, dials] of [
  ['does not blame a node for requests that spent most of their time waiting here', 3000, 1],
  ['blames a node for requests that had most of their time left', 2000, 2],
] as const) {
  connections(`${what}: it fails them`, async () => {
    const { client: store, clock, dialled } = crowded(1);
    const first = store.repair('a');
    const later = Array.from({ length: 6 }, () => errorOf(store.repair('b')));
    await clock.advance(waitedMs);
    answer(dialled[0], { type: 'done' });
    await first;
    for (const each of later.slice(0, 5)) {
      answer(dialled[0], failed('TIMEOUT'));
      assert.equal((await each).code, 'TIMEOUT');
    }
    await clock.advance(1000);
    assert.equal(dialled.length, dials);
  });

  connections(`${what}: it is silent`, async () => {
    const { client: store, clock, dialled } = crowded(5);
    const over = new AbortController();
    for (let i = 0; i < 5; i++) void errorOf(store.repair('a', { signal: over.signal }));
    const later = Array.from({ length: 5 }, () => errorOf(store.repair('b')));
    await clock.advance(waitedMs);
    over.abort();
    await clock.advance(6000);
    for (const each of later) assert.equal((await each).code, 'TIMEOUT');
    assert.equal(dialled.length, dials);
  });
}

connections('a request that is served ends a row of failures, however long it waited', async () => {
  const { client: store, clock, dialled } = crowded(1);
  const fail = async (afterMs: number, meanwhile = (): unknown => undefined): Promise<void> => {
    const error = errorOf(store.repair('a'));
    meanwhile();
    await clock.advance(afterMs);
    answer(dialled[0], failed('TIMEOUT'));
    await error;
  };
  for (let i = 0; i < 3; i++) await fail(0);
  let late: Promise<unknown> | undefined;
  await fail(3000, () => (late = store.get('b')));
  answer(dialled[0], value('x'));
  await late;
  await fail(0);
  await clock.advance(1000);
  assert.equal(dialled.length, 1);
});

connections.run();
