/** A client that asks the owners of a key: which of them, and when it leaves one alone. */
import * as assert from 'node:assert/strict';
import type { ClientEvent } from '../../../src/client/transport/events.ts';
import { RingTransport } from '../../../src/client/transport/ring-transport.ts';
import { nodeId } from '../../../src/core/base/ids.ts';
import { suite } from '../../suite.ts';
import { APPLIED, answer, errorOf, failed, promises, value, world } from '../world.ts';
import type { NodeSide } from '../world.ts';

const owners = suite('clients that ask owners');

const NODES = ['a', 'b', 'c'];

/** Knows a ring in which `owned`, b and c, own every key; connected to all three nodes if that helps. */
const acquainted = async (
  owned: readonly number[] = [1, 2],
  gets: 'owner' | 'client' = 'owner',
  retriesMax = 0,
) => {
  const made = world(
    ['ws://a:1'],
    { retriesMax },
    (seeds, options) =>
      new RingTransport(seeds, { ...options, md5: () => new Uint8Array(16), gets }),
  );
  const { client: store, clock, dialled } = made;
  const told = new Set<object>();
  /** Whoever was asked for the ring tells it; whoever is in it is connected to. */
  const tellRing = async (ringVersion = 1, owners = owned): Promise<void> => {
    const nodes = NODES.map((id) => ({
      ...{ id: nodeId(id), address: `ws://${id}:1`, health: 'healthy' },
    }));
    const is = { ringVersion, partitions: 1, n: owners.length, prefixes: [] };
    const ring = { ...is, nodes, owners: [owners] };
    for (const side of dialled) {
      for (const each of side.heard) {
        if (each.request.type !== 'ring' || told.has(each)) continue;
        told.add(each);
        side.say(each.id, { type: 'ring-is', ...ring });
      }
    }
    await clock.advance(0);
  };
  const first = store.get('before the ring is known');
  await clock.advance(0);
  await tellRing();
  answer(dialled[0], value('x'));
  await first;
  const side = (id: string): NodeSide =>
    dialled.findLast(({ address, state }) => address === `ws://${id}:1` && state === 'open')!;
  /** How often each was asked. */
  const asked = (): readonly number[] => NODES.map((id) => side(id).heard.length);
  return { ...made, store, side, asked, tellRing };
};

owners('a put goes where the key was read, and elsewhere once it failed there', async () => {
  const { store, side, clock, tellRing } = await acquainted();
  side('b').events.closed(1006, 'gone');
  const reading = store.get('cart');
  answer(side('c'), value('milk'));
  await reading;
  await tellRing();
  const putting = store.put('cart', 'bread');
  answer(side('c'), APPLIED);
  await putting;
  const refused = errorOf(store.put('cart', 'butter'));
  answer(side('c'), failed('INSUFFICIENT_STORAGE'));
  await refused;
  const again = store.put('cart', 'butter');
  await clock.advance(0);
  answer(side('b'), APPLIED);
  await again;
});

owners('with full disks, a write goes to each connected owner once, without a pause', async () => {
  const { store, side, asked, clock } = await acquainted([1, 2], 'owner', 10);
  for (const last of [failed('INSUFFICIENT_STORAGE'), APPLIED]) {
    const [a, b, c] = asked();
    let outcome;
    store.put('cart', 'bread').then(
      () => (outcome = 'applied'),
      (error) => (outcome = error.outcome),
    );
    answer(side('b'), failed('INSUFFICIENT_STORAGE'));
    answer(side('c'), last);
    await clock.advance(0);
    assert.deepEqual(
      [outcome, asked()],
      [last === APPLIED ? 'applied' : 'refused', [a, b + 1, c + 1]],
    );
  }
});

owners('an owner that lets every request run out of time is left alone, and said so', async () => {
  const { store, side, asked } = await acquainted();
  const told: ClientEvent[] = [];
  store.on((event) => told.push(event));
  const before = asked();
  for (let i = 0; i < 5; i++) {
    const reading = errorOf(store.get('cart'));
    answer(side('b'), failed('TIMEOUT'));
    assert.equal((await reading).code, 'TIMEOUT');
  }
  const reading = store.get('cart');
  answer(side('c'), value('x'));
  assert.equal((await reading).text(), 'x');
  assert.deepEqual(
    asked().map((count, at) => count - before[at]!),
    [0, 5, 1],
  );
  assert.deepEqual(
    told.map((event) => [event.type, 'address' in event ? event.address : undefined]),
    [['breaker-opened', 'ws://b:1']],
  );
});

owners(
  'requests that ran out of time together open a breaker once, not for longer each',
  async () => {
    const { store, side, asked, clock } = await acquainted();
    const before = asked();
    const readings = Array.from({ length: 40 }, () => errorOf(store.get('cart')));
    for (const { id } of side('b').heard.slice(before[1])) side('b').say(id, failed('TIMEOUT'));
    await Promise.all(readings);
    const meanwhile = store.get('cart');
    answer(side('c'), value('x'));
    await meanwhile;
    await clock.advance(600);
    const after = store.get('cart');
    answer(side('b'), value('y'));
    assert.equal((await after).text(), 'y', 'half a second later');
  },
);

owners('what its caller gives up says nothing against the owner', async () => {
  const { store, side, asked } = await acquainted();
  const before = asked();
  for (let i = 0; i < 10; i++) {
    const abort = new AbortController();
    const reading = errorOf(store.get('cart', { signal: abort.signal }));
    abort.abort();
    assert.equal((await reading).code, 'CANCELLED');
  }
  const reading = store.get('cart');
  answer(side('b'), value('x'));
  assert.equal((await reading).text(), 'x');
  const counts = asked().map((count, at) => count - before[at]!);
  assert.equal(counts[2], 0, 'nobody else is asked');
});

owners('one that is silent until the time is up is left alone after a while', async () => {
  const { store, side, clock } = await acquainted();
  const told: ClientEvent[] = [];
  store.on((event) => told.push(event));
  for (let i = 0; i < 10; i++) {
    const reading = errorOf(store.get('cart', { timeoutMs: 100 }));
    await clock.advance(100);
    assert.equal((await reading).code, 'TIMEOUT');
  }
  assert.ok(told.some(({ type }) => type === 'breaker-opened'));
  const gets = side('b').heard.filter(({ request }) => request.type === 'get');
  assert.equal(gets.length, 5, 'then the other owner is asked');
});

owners('a put that waits for room on a connection has not left this process', async () => {
  const { store, clock } = await acquainted();
  const caller = new AbortController();
  const puts = Array.from({ length: 600 }, () =>
    errorOf(store.put('cart', 'x', { signal: caller.signal })),
  );
  await clock.advance(0);
  caller.abort();
  const outcomes = (await Promise.all(puts)).map(({ outcome }) => outcome);
  assert.equal(outcomes.filter((outcome) => outcome === 'unknown').length, 3 * 128);
  assert.equal(outcomes.filter((outcome) => outcome === 'refused').length, 600 - 3 * 128);
});

owners('goes to a new owner once a change is announced, and not back to an old one', async () => {
  const { store, side, clock, tellRing } = await acquainted();
  const putting = async (): Promise<void> => {
    const put = store.put('cart', 'milk');
    assert.equal(side('b').heard.length, 0, 'b owns it no more');
    answer(side('c'), APPLIED);
    await put;
  };
  // A node that is behind may be the one that is asked.
  for (const [version, owned] of [
    [2, [2]],
    [1, [1]],
  ] as const) {
    side('a').say(0, { type: 'ring-changed', ringVersion: 9, addresses: [] });
    await clock.advance(0);
    await tellRing(version, owned);
    await putting();
  }
});

owners('connects to nobody else where whichever node it talks to is an owner', async () => {
  const { dialled, store, side } = await acquainted([1, 2, 0]);
  assert.deepEqual(
    dialled.map(({ address }) => address),
    ['ws://a:1'],
  );
  const reading = store.get('cart');
  answer(side('a'), value('milk'));
  assert.equal((await reading).text(), 'milk');
});

owners('asks for the ring again after a time at which no request could wait', async () => {
  const {
    client: store,
    clock,
    dialled,
    behaviour,
  } = world(
    ['ws://a:1'],
    { timeoutMs: 60_000 },
    (seeds, options) =>
      new RingTransport(seeds, { ...options, md5: () => new Uint8Array(16), gets: 'owner' }),
  );
  behaviour.set('ws://a:1', 'refuse');
  const read = () => errorOf(store.get('cart'));
  const waiting = Array.from({ length: 4 }, read);
  await clock.advance(3000);
  waiting.push(read());
  await clock.advance(8000);
  assert.equal((await read()).code, 'OVERLOADED');
  behaviour.set('ws://a:1', 'welcome');
  await clock.advance(11_000);
  void read();
  await clock.advance(0);
  const kinds = dialled.at(-1)!.heard.map(({ request }) => request.type);
  assert.deepEqual(kinds, ['get', 'get', 'get', 'get', 'get', 'ring', 'get']);
  await store.close('now');
  for (const each of waiting) assert.equal((await each).code, 'CANCELLED');
});

owners('an r that is no number is refused also where the client coordinates', async () => {
  const { store, clock } = await acquainted([1, 2], 'client');
  const reading = errorOf(store.get('cart', { r: Symbol() as unknown as number }));
  await clock.advance(0);
  assert.equal((await reading).code, 'BAD_ARGUMENT');
});

owners('has one node read what the client cannot read from the replicas itself', async () => {
  const { store, side, clock, dialled } = await acquainted([1, 2], 'client');
  const reading = store.get('cart', { r: 2 });
  await clock.advance(0);
  for (const id of ['b', 'c']) {
    assert.equal(side(id).heard.at(-1)!.request.type, 'replica-get');
    answer(side(id), failed('NOT_READY'));
  }
  await clock.advance(100);
  assert.equal(dialled[0]!.heard.at(-1)!.request.type, 'get');
  answer(dialled[0], value('milk'));
  assert.equal((await reading).text(), 'milk');
});

owners(
  'a client that coordinates its reads and does not hedge asks another replica after 200 ms',
  async () => {
    const { store, side, clock } = await acquainted([1, 2], 'client');
    const before = side('c').heard.length;
    const readings = Array.from({ length: 30 }, () => errorOf(store.get('cart', { r: 1 })));
    await clock.advance(199);
    assert.equal(side('c').heard.length - before, 0);
    await clock.advance(1);
    assert.equal(side('c').heard.length - before, 30);
    await store.close('now');
    await Promise.all(readings);
  },
);

owners('nobody works on for a read that its caller gives up', async () => {
  const { store, side, clock, dialled } = await acquainted([1, 2], 'client');
  const before = side('c').heard.length;
  const early = new AbortController();
  const first = errorOf(store.get('cart', { r: 1, signal: early.signal }));
  await clock.advance(0);
  early.abort();
  await clock.advance(200);
  assert.equal((await first).code, 'CANCELLED');
  assert.equal(side('c').heard.length, before, 'no other replica is asked');

  const late = new AbortController();
  const second = errorOf(store.get('cart', { r: 2, signal: late.signal }));
  await clock.advance(0);
  for (const id of ['b', 'c']) answer(side(id), failed('NOT_READY'));
  await clock.advance(100);
  const { id, request } = dialled[0]!.heard.at(-1)!;
  assert.equal(request.type, 'get');
  late.abort();
  assert.equal((await second).code, 'CANCELLED');
  assert.deepEqual(dialled[0]!.heard.at(-1), { id, request: { type: 'cancel' } });
});

owners('one that only finishes its answers is left with the client, too', async () => {
  const { store, side } = await acquainted();
  const leaving = side('b');
  const reading = errorOf(store.get('cart'));
  leaving.say(0, { type: 'going-away' });
  assert.equal(leaving.state, 'open');
  await store.close('now');
  assert.equal((await reading).code, 'CANCELLED');
  assert.equal(leaving.state, 'closed');
});

owners('what owners have not answered ends with the client, and not later', async () => {
  for (const gets of ['owner', 'client'] as const) {
    const { store, clock } = await acquainted([1, 2], gets);
    const reading = errorOf(store.get('cart'));
    let state: string = 'reading';
    void reading.then(({ code }) => (state = code));
    await store.close('now');
    await promises();
    assert.equal(state, 'CANCELLED', gets);
    assert.equal(clock.pending, 0, gets);
  }
});

owners(
  'of 300 nodes it connects to an owner of each key in use, and closes the others',
  async () => {
    let partition = 0;
    const md5 = () => Uint8Array.of(partition << 7, ...new Uint8Array(15));
    const { client, clock, dialled } = world(
      ['ws://n0:1'],
      { retriesMax: 0 },
      (seeds, options) => new RingTransport(seeds, { ...options, md5, gets: 'owner' }),
    );
    const nodes = Array.from({ length: 300 }, (_, i) => ({
      ...{ id: nodeId(`n${i}`), address: `ws://n${i}:1`, health: i === 10 ? 'down' : 'healthy' },
    }));
    const owned = [
      [10, 11],
      [20, 21],
    ];
    const ring = { ringVersion: 1, partitions: 2, n: 2, prefixes: [], nodes, owners: owned };
    const answered = new Set<object>();
    /** Reads a key of `partition`, and returns who was asked. */
    const read = async (): Promise<string> => {
      const reading = client.get('cart');
      await clock.advance(0);
      let asked = '';
      for (const side of [...dialled]) {
        for (const each of side.heard.filter((heard) => !answered.has(heard))) {
          answered.add(each);
          if (each.request.type === 'ring') side.say(each.id, { type: 'ring-is', ...ring });
          if (each.request.type !== 'get') continue;
          asked = side.address;
          side.say(each.id, value('x'));
        }
      }
      await reading;
      return asked;
    };
    const open = () =>
      dialled.filter(({ state }) => state === 'open').map(({ address }) => address);
    assert.deepEqual(
      [await read(), await read(), await read()],
      ['ws://n0:1', 'ws://n0:1', 'ws://n11:1'],
    );
    assert.deepEqual(open(), ['ws://n0:1', 'ws://n11:1']);
    partition = 1;
    for (let minute = 0; minute < 3; minute++) {
      await read();
      await clock.advance(61_000);
    }
    assert.deepEqual(open(), ['ws://n0:1', 'ws://n20:1']);
  },
);

owners('an owner that is aside is asked nothing until it is back', async () => {
  const { store, side, asked } = await acquainted();
  const read = async (id) => {
    const reading = store.get('cart');
    answer(side(id), value('milk'));
    await reading;
  };
  side('b').say(0, { type: 'aside', isAside: true });
  await read('c');
  side('b').say(0, { type: 'aside', isAside: false });
  side('c').say(0, { type: 'aside', isAside: true });
  await read('b');
  assert.deepEqual(asked(), [0, 1, 1]);
});

owners('a publisher stays at a node that is aside, and reads elsewhere', async () => {
  const { store, side, clock, dialled } = await acquainted([0, 1, 2]);
  const [home] = dialled;
  const publish = async () => {
    const publishing = store.publish('news', 'hello');
    await clock.advance(0);
    answer(home, { type: 'operated', results: [1n], node: 'a', degraded: false });
    await publishing;
  };
  await publish();
  home.say(0, { type: 'ring-changed', ringVersion: 1, addresses: ['ws://a:1', 'ws://c:1'] });
  home.say(0, { type: 'aside', isAside: true });
  for (const id of ['a', 'b']) {
    const reading = store.get('cart');
    answer(side(id), value('milk'));
    await reading;
    await clock.advance(0);
  }
  await publish();
  assert.deepEqual([home.state, side('c')], ['open', undefined]);
});

owners('a client without watches or messages leaves a node that is aside', async () => {
  const { client, clock, dialled } = world(['ws://a:1', 'ws://b:1']);
  const reading = client.get('cart');
  await clock.advance(0);
  dialled[0].say(0, { type: 'aside', isAside: true });
  answer(dialled[0], value('milk'));
  await reading;
  await clock.advance(0);
  assert.deepEqual(
    dialled.map(({ state }) => state),
    ['closed', 'open'],
  );
});

owners.run();
