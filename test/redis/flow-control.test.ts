/** Slow readers and large replies at the Redis port (RULES A20). */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { portWith, times } from './mock-port.ts';
import { encoded } from './resp-client.ts';
import {
  LARGE,
  MiB,
  SMALL_NODE,
  VALUE,
  VALUE_REPLY_BYTES,
  bySize,
  crowded,
  gets,
  run,
  slowClients,
  statesOf,
} from './slow-clients.ts';

const flow = suite('the flow control of the Redis port');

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
  [['HGETALL large', 'EXPIRE large 5'], 1],
  [['MULTI', 'HGETALL large', 'EXEC'], 1],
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

flow('200 clients whose replies are small but long are slowed too, and not cut off', () => {
  const world = portWith(SMALL_NODE);
  const readers = slowClients(world, 200, ['HGETALL medium']);
  run(world, { seconds: 2, resultOf: bySize, readers });
  assert.deepEqual(statesOf(readers), ['open']);
  assert.ok(readers.every(({ readBytes }) => readBytes > 900_000));
});

flow('small replies wait for no slow reader, and none is cut off for them', async () => {
  const { client, asked, stuck, served, time } = crowded(
    portWith({ ...SMALL_NODE, partitions: 1 }),
  );
  const commands = ['GET a', 'HGETALL medium', 'LPOP jobs 40', 'MGET a b', 'EVAL return 1 a'];
  client.send(...commands, 'MULTI', ...times(5, 'LPOP jobs 40'), 'EXEC', 'KEYS *');
  const startedMs = time.nowMs;
  for (let step = 0; step < 10; step++) {
    for (const { text, reply } of asked.splice(0)) {
      const [key, ...names] = text.split(/:? /);
      const results = names.map((name) => (name === 'get' ? VALUE : bySize(key, name)));
      reply(key === '' ? { type: 'keys', keys: ['a'] } : { type: 'operated', results });
    }
    await new Promise(setImmediate);
    time.advance(1);
  }
  const heard = client.heard();
  assert.deepEqual([heard.length, heard.includes('-REFUSED')], [13, false]);
  assert.deepEqual([statesOf(stuck), served() < 20, time.nowMs - startedMs], [['open'], true, 10]);
});

flow('a reader is cut off only for a small reply, and last one that is owed a write', () => {
  const world = portWith(SMALL_NODE);
  const readers = slowClients(world, 3, gets(130));
  run(world, { seconds: 1, resultOf: () => VALUE });
  const poppers = slowClients(world, 15, ['LPOP large 50']);
  run(world, { seconds: 1, resultOf: bySize });
  assert.ok(world.budget.heldBytes > 112 * MiB, `${world.budget.heldBytes}`);
  const [large] = slowClients(world, 1, ['HGETALL large']);
  run(world, { seconds: 6, resultOf: bySize, readers, bytesPerSecond: 100 });
  assert.deepEqual([large.isRefused, statesOf([...poppers, ...readers])], [true, ['open']]);
  world.client.send('MULTI', ...times(5, 'LPOP jobs 40'), 'EXEC');
  run(world, { seconds: 0.6, resultOf: bySize, readers, bytesPerSecond: 100 });
  assert.deepEqual(world.client.heard().at(-1), ['*', ...times(5, ['*'])]);
  assert.deepEqual([statesOf(poppers), statesOf(readers).includes('cut')], [['open'], true]);
});

flow('slow readers that try again all finish', () => {
  const world = portWith(SMALL_NODE);
  let readers = slowClients(world, 30, ['HGETALL large']);
  for (let second = 0; second < 150; second++) {
    run(world, { seconds: 1, resultOf: bySize, readers, bytesPerSecond: 160_000 });
    readers = readers.map((it) =>
      it.isRefused ? slowClients(world, 1, ['HGETALL large'])[0] : it,
    );
  }
  assert.deepEqual(statesOf(readers), ['open']);
  assert.ok(readers.every(({ readBytes }) => readBytes > 5e6));
});

flow('the rest of a long pipeline does not take the room of its own replies', () => {
  const world = portWith(SMALL_NODE);
  world.budget.record({ cut: assert.fail }, { held: 70 * MiB, reserved: 0 });
  const [client] = slowClients(world, 1, times(5, 'LPOP large 50'));
  for (const command of times(10, `ECHO ${'x'.repeat(1e6)}`)) client.send(command);
  run(world, { seconds: 1, resultOf: bySize, readers: [client] });
  assert.equal(Math.round(client.readBytes / 1e6), 35);
});

flow('large replies get room oldest first', () => {
  const world = crowded();
  const before = world.served();
  for (const { events } of world.stuck.slice(0, 2)) events.closed();
  run(world, { seconds: 1, resultOf: bySize });
  assert.deepEqual([world.served(), world.stuck[before].unreadBytes > 0], [before + 1, true]);
});

flow('an MGET drops what it holds while it waits, and no later write of its keys passes it', () => {
  const world = crowded();
  const { client, asked, texts, budget, stuck, time } = world;
  const heldBytes = budget.heldBytes;
  const value = new Uint8Array(700_000);
  client.send('MGET a b c', 'INCR other', 'SET a new');
  assert.deepEqual(texts(), ['other: incr', 'a: get', 'b: get', 'c: get']);
  for (const { text, answer } of asked.splice(0)) answer(text === 'other: incr' ? 1n : value);
  assert.deepEqual([texts(), budget.heldBytes - heldBytes < 1000], [[], true]);
  for (const { events } of stuck) events.closed();
  time.advance(20);
  assert.deepEqual(texts(), ['a: get', 'b: get', 'c: get']);
  for (const { answer } of asked.splice(0)) answer(value);
  asked.pop().answer(null);
  assert.deepEqual(
    client.heard().map(({ length }) => length),
    [4, 2, 3],
  );
});

flow('while there is room, a listing and a write of its key still share an operation', () => {
  const { client, texts } = portWith(SMALL_NODE);
  client.send('ZRANGE k 0 9', 'ZADD k 1 a', 'ZRANGE k 0 9', 'ZADD k 2 b');
  assert.deepEqual(texts(), ['k: zrange zadd zrange zadd']);
});

flow('a union that had to wait starts afresh', () => {
  const { client, asked, stuck, time } = crowded();
  const setOf = (...members) => ({ type: 'set', items: members.map((it) => Buffer.from(it)) });
  client.send('SUNION a b');
  asked.shift().answer(setOf('gone'));
  asked.shift().answer(LARGE);
  for (const { events } of stuck) events.closed();
  time.advance(20);
  for (const { answer } of asked.splice(0)) answer(setOf('stays'));
  assert.deepEqual(client.heard(), [['*', '$stays']]);
});

flow('50 KEYS that turn out large go on a few at a time, and none is cut off', async () => {
  const world = portWith({ ...SMALL_NODE, partitions: 1 });
  const clients = slowClients(world, 50, ['KEYS *']);
  const keys = times(600, 'k'.repeat(1000));
  let mostBytes = 0;
  for (let step = 0; step < 1000 && clients.some(({ readBytes }) => readBytes < 3e6); step++) {
    for (const { reply, after = [0] } of world.asked.splice(0))
      reply({ type: 'keys', keys, next: after[0] < 4 ? Uint8Array.of(after[0] + 1) : undefined });
    await new Promise(setImmediate);
    world.time.advance(1);
    mostBytes = Math.max(mostBytes, world.budget.heldBytes);
    for (const client of clients) client.read(Infinity);
  }
  const sizes = new Set(clients.map(({ readBytes }) => readBytes));
  assert.deepEqual([[...sizes], statesOf(clients)], [[3000 * 1009 + 7], ['open']]);
  assert.ok(mostBytes > 3e6 && mostBytes < 64 * MiB, `${mostBytes} bytes`);
});

flow('a small result behind a slow reply keeps no shared block', () => {
  const world = portWith();
  const [client] = slowClients(world, 1, ['HGETALL large']);
  run(world, { seconds: 0.1, resultOf: bySize });
  const block = new Uint8Array(65_536);
  client.send('GET a');
  world.asked.pop().answer(block.subarray(0, 1));
  block.fill(1);
  run(world, { seconds: 1, resultOf: bySize, readers: [client] });
  assert.deepEqual([...client.lastBytes.subarray(-3)], [0, 13, 10]);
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
