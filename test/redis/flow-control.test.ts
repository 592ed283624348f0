/** Slow readers and large replies at the Redis port (RULES A20). */
import * as assert from 'node:assert/strict';
import { Listing } from '../../src/core/datatypes/listing.ts';
import { suite } from '../suite.ts';
import { portWith, times } from './mock-port.ts';
import { encoded } from './resp-client.ts';

const flow = suite('the flow control of the Redis port');

const MiB = 1 << 20;
/** These are the limits of `--memory 512MiB`. */
const SMALL_NODE = { allClientsBytesMax: 128 * MiB };
const VALUE = new Uint8Array(100_000);
const VALUE_REPLY_BYTES = '$100000\r\n\r\n'.length + VALUE.length;
const each = () => times(50, VALUE);
const LARGE = new Listing({ type: 'array', count: 50, bytes: 5e6, heldBytes: 5e6, each });
const SMALL = { type: 'array', items: [] };

/**
 * The node answers each command after 10 ms by `resultOf`, and the `readers` take bytes at their
 * rate.
 */
const run = (world, { seconds, resultOf, readers = [], bytesPerSecond = 1e9 }) => {
  const { asked, budget, port, time } = world;
  for (let tick = 1; tick <= seconds * 100; tick++) {
    for (const { text, reply } of asked.splice(0)) {
      const [key, ...names] = text.split(/:? /);
      reply({ type: 'operated', results: names.map((name) => resultOf(key, name)) });
    }
    for (const reader of readers) reader.read(bytesPerSecond / 100);
    time.advance(10);
    if (tick % 100 > 0) continue;
    budget.cutUnread();
    port.review();
  }
};

const slowClients = ({ connect }, count, commands) =>
  times(count).map(() => {
    const client = connect({ isSlow: true });
    client.send(...commands);
    return client;
  });

const gets = (count) => Array.from({ length: count }, (_, at) => `GET k${at}`);
const statesOf = (clients) => [...new Set(clients.map(({ state }) => state))];
const bySize = (key, name) => (name === 'expire' ? 1n : key.startsWith('large') ? LARGE : SMALL);

flow('while memory is plentiful, a client may read slowly or not at all', () => {
  const world = portWith();
  const [slow, stuck] = slowClients(world, 2, gets(200));
  run(world, { seconds: 120, resultOf: () => VALUE, readers: [slow], bytesPerSecond: 170_000 });
  assert.deepEqual([slow.readBytes, statesOf([slow, stuck])], [200 * VALUE_REPLY_BYTES, ['open']]);
});

flow(
  'while it is short, clients that read nothing go, and larger ones that read slowly stay',
  () => {
    const world = portWith(SMALL_NODE);
    const [slow, stuck] = [slowClients(world, 2, gets(200)), slowClients(world, 8, gets(80))];
    const reading = { resultOf: () => VALUE, readers: slow, bytesPerSecond: 1000 };
    run(world, { seconds: 29, ...reading });
    assert.deepEqual([world.budget.isShort, statesOf(stuck)], [true, ['open']]);
    run(world, { seconds: 60, ...reading });
    assert.deepEqual([world.budget.isShort, statesOf(slow)], [false, ['open']]);
    assert.deepEqual(statesOf(stuck).toSorted(), ['cut', 'open']);
  },
);

flow('beyond the total, a client that reads nothing goes before a larger one that reads', () => {
  const world = portWith(SMALL_NODE);
  const [[slow], [stuck]] = [slowClients(world, 1, gets(150)), slowClients(world, 1, gets(100))];
  run(world, { seconds: 3, resultOf: () => VALUE, readers: [slow], bytesPerSecond: 1000 });
  while (world.budget.counts.cuts === 0) {
    world.budget.record({ cut: assert.fail }, { held: MiB, reserved: 0 });
    world.budget.enforce();
  }
  assert.deepEqual([slow.state, stuck.state], ['open', 'cut']);
});

for (const [commands, replies, before = []] of [
  [['HGETALL large'], 1],
  [['HGETALL large'], 1, ['HGETALL small']],
  [['HGETALL large1', 'HGETALL large2', 'HGETALL large3'], 3, ['HGETALL small']],
  [['LPOP large 50'], 1],
  [['MULTI', 'HGETALL large1', 'EXPIRE large1 5', 'HGETALL large2', 'EXEC'], 2],
]) {
  flow(`50 clients are slowed and not cut off: ${[...before, ...commands].join(', ')}`, () => {
    const world = portWith(SMALL_NODE);
    const readers = slowClients(world, 50, before);
    run(world, { seconds: 1, resultOf: bySize, readers });
    for (const round of [1, 2]) {
      for (const client of readers) client.send(...commands);
      run(world, { seconds: 4, resultOf: bySize, readers });
      const counts = readers.map(({ readBytes }) => Math.round(readBytes / 5e6));
      assert.deepEqual([statesOf(readers), counts], [['open'], times(50, round * replies)]);
    }
    assert.equal(world.budget.heldBytes, 0);
  });
}

/**
 * Twenty clients have asked for a large reply and read nothing, so some of them still wait for
 * room.
 */
const crowded = (world = portWith(SMALL_NODE)) => {
  const stuck = slowClients(world, 20, ['HGETALL large']);
  run(world, { seconds: 1, resultOf: bySize });
  return { ...world, stuck, served: () => stuck.filter((it) => it.unreadBytes > 0).length };
};

flow('a GET and a small listing wait for no other connection', () => {
  const { client, asked, served } = crowded();
  client.send('GET a', 'HGETALL small', 'LPOP small2 5');
  [new Uint8Array(MiB), SMALL, SMALL].forEach((result, at) => asked[at].answer(result));
  assert.deepEqual([client.heard().length, served() < 20], [3, true]);
});

flow('replies that need room go on one after another while slow GETs hold the memory', () => {
  const world = portWith(SMALL_NODE);
  world.budget.record({ cut: assert.fail }, { held: 110 * MiB, reserved: 0 });
  const readers = slowClients(world, 10, ['MGET a b', 'HGETALL large']);
  run(world, { seconds: 3, resultOf: bySize, readers });
  assert.deepEqual(
    readers.map(({ readBytes }) => readBytes > 5e6),
    times(10, true),
  );
});

flow('the rest of a long pipeline does not take the room of its own replies', () => {
  const world = portWith(SMALL_NODE);
  world.budget.record({ cut: assert.fail }, { held: 70 * MiB, reserved: 0 });
  const [client] = slowClients(world, 1, times(5, 'LPOP large 50'));
  for (const command of times(10, `ECHO ${'x'.repeat(1e6)}`)) client.send(command);
  run(world, { seconds: 1, resultOf: bySize, readers: [client] });
  assert.equal(Math.round(client.readBytes / 1e6), 35);
});

/** Returns a crowded node, and a client of it that has had a large reply to `command`. */
const crowdedAfter = (command) => {
  const world = portWith(SMALL_NODE);
  const [client] = slowClients(world, 1, [command]);
  run(world, { seconds: 1, resultOf: bySize, readers: [client] });
  return { ...crowded(world), client };
};

flow('a read waits before it runs only if that very key was large', () => {
  const [same, other] = times(2, 'HGETALL large').map(crowdedAfter);
  same.client.send('HGETALL large');
  other.client.send('HGETALL small');
  assert.deepEqual([same.texts(), other.texts()], [[], ['small: hgetall']]);
});

flow('a command that waits for room is dropped with its connection', () => {
  const { client, texts, time } = crowdedAfter('LPOP large 50');
  client.send('LPOP mine 50');
  client.events.closed();
  time.advance(100_000);
  assert.ok(!texts().includes('mine: lpop'));
});

flow('the oldest waiter goes on after five seconds', () => {
  const world = crowded();
  const before = world.served();
  run(world, { seconds: 5, resultOf: bySize });
  assert.deepEqual([world.served(), world.stuck[before].unreadBytes > 0], [before + 1, true]);
});

flow('a command whose last reply was large waits before it runs, and later ones behind it', () => {
  const { client, stuck, texts, time } = crowdedAfter('LPOP large 50');
  client.send('LPOP mine 50', 'INCR b');
  assert.deepEqual(texts(), []);
  for (const { events } of stuck) events.closed();
  time.advance(20);
  assert.deepEqual(
    texts().filter((text) => !text.startsWith('large')),
    ['mine: lpop', 'b: incr'],
  );
});

flow(
  'a read that is put off stays before the writes of its key, also if its client is gone',
  () => {
    const { client, asked, texts, time } = crowded();
    client.send('HGETALL large');
    client.send('DEL large');
    asked.pop().answer(LARGE);
    assert.deepEqual(texts(), []);
    client.events.closed();
    time.advance(1);
    assert.deepEqual(texts(), ['large: hgetall del']);
  },
);

flow('50 KEYS run a few at a time, and count while they gather', async () => {
  const world = portWith({ ...SMALL_NODE, partitions: 1 });
  const clients = slowClients(world, 50, ['KEYS *']);
  const keys = times(100, 'k'.repeat(1000));
  const page = async (next) => {
    for (const { reply } of world.asked.splice(0)) reply({ type: 'keys', keys, next });
    await new Promise(setImmediate);
    world.time.advance(1);
  };
  const running = world.asked.length;
  await page(Uint8Array.of(1));
  assert.ok(running <= 2 && world.budget.heldBytes > running * 100_000, `${running} at once`);
  while (world.asked.length > 0) await page(undefined);
  assert.ok(clients.every(({ unreadBytes, state }) => unreadBytes > 100_000 && state === 'open'));
});

flow('input that waits for its stage is charged and marked, and comes before a close', () => {
  const { client, connect, budget, stall, time, texts } = portWith();
  const set = (key) => Buffer.from(encoded(['SET', key, 'x'.repeat(10_000)]));
  client.events.received(set('stalled'));
  assert.ok(budget.heldBytes > 10_000);
  stall();
  time.advance(200);
  assert.deepEqual(client.heard(), ['-REFUSED']);
  const { events } = connect();
  events.received(set('last'));
  events.closed();
  time.advance(1);
  assert.deepEqual([texts().length, /last/.test(texts()[0])], [1, true]);
});

flow.run();
