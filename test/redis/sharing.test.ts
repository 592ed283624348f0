/** Busy connections share a node: they are slowed, and not refused (RULES A20). */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { portWith, times } from './mock-port.ts';
import { MiB, SMALL_NODE, VALUE, gets, run, slowClients, statesOf } from './slow-clients.ts';

const sharing = suite('connections that share the Redis port');

const numbered = (count, textOf) => Array.from({ length: count }, (_, at) => textOf(at));
const increments = (count) => numbered(count, (at) => `INCR k${at}`);
const scripts = (count) => numbered(count, (at) => `EVAL return 1 k${at}`);
const clientsWith = ({ connect }, count, commands) =>
  times(count).map(() => {
    const client = connect();
    client.send(...commands);
    return client;
  });
const repliesOf = (clients) => clients.flatMap((client) => client.heard());
const holdReplies = ({ budget }, mib) =>
  budget.record({ cut: assert.fail }, { held: mib * MiB, reserved: 0, replies: mib * MiB });

/** A port whose node takes `capacity` requests at once. `serve` answers so many each 100 ms. */
const busyPort = (capacity, config) => {
  const world = portWith({ capacity, ...config });
  const serve = (seconds, count = capacity) => {
    for (let tick = 0; tick < 10 * seconds; tick++) {
      for (const { reply } of world.asked.splice(0, count))
        reply({ type: 'operated', results: [1n] });
      world.time.advance(100);
    }
  };
  return { ...world, serve };
};

for (const [memory, heldMiB] of Object.entries({ plentiful: 0, short: 70 })) {
  sharing(`long pipelines advance evenly, and all finish, while memory is ${memory}`, () => {
    const world = busyPort(20, SMALL_NODE);
    holdReplies(world, heldMiB);
    const clients = clientsWith(world, 20, increments(200));
    world.serve(10);
    const halves = clients.map((client) => client.heard());
    assert.ok(halves.every(({ length }) => length > 70));
    world.serve(11);
    assert.deepEqual([...halves.flat(), ...repliesOf(clients)], times(4000, ':1'));
    assert.deepEqual(statesOf(clients), ['open']);
  });
}

sharing('a single command does not wait behind the pipelines', () => {
  const world = busyPort(4);
  clientsWith(world, 20, increments(200));
  world.client.send('INCR single');
  world.serve(0.2);
  assert.deepEqual(world.client.heard(), [':1']);
});

sharing(
  'a lone pipeline has the whole window, and a frozen owner of its keys starves nobody',
  () => {
    const { client, connect, asked } = portWith();
    connect().send(...increments(200));
    assert.equal(asked.splice(0).length, 128);
    clientsWith({ connect }, 3, increments(200));
    asked.length = 0;
    client.send(...increments(3));
    assert.equal(asked.length, 1);
    for (const { answer } of asked) answer(1n);
    assert.deepEqual(client.heard(), times(3, ':1'));
  },
);

sharing('connections with single commands do not shrink the share of a pipeline', () => {
  const world = portWith();
  clientsWith(world, 40, increments(1));
  world.client.send(...increments(200));
  assert.equal(world.asked.length, 40 + 128);
});

sharing('fewer large values are under way to strong keys', () => {
  const underWay = (prefix) => {
    const { client, asked } = portWith();
    client.send(...numbered(20, (at) => `SET ${prefix}${at} ${'x'.repeat(100_000)}`));
    return asked.length;
  };
  assert.deepEqual(['plain', 'strong'].map(underWay), [20, 11]);
});

sharing('the window grows while requests are quick, and shrinks while they are not', () => {
  const world = busyPort(Infinity, { inFlightMax: 8 });
  clientsWith(world, 10, increments(300));
  world.serve(1);
  assert.ok(world.asked.length >= 60 && world.asked.length <= 74, `${world.asked.length}`);
  world.serve(10, 2);
  assert.equal(world.asked.length, 10);
});

sharing('the next command of a key goes before later commands of other keys', () => {
  const { client, connect, asked, texts } = portWith();
  clientsWith({ connect }, 4, increments(200));
  asked.length = 0;
  client.send('INCR a');
  client.send('DECR a', 'INCR b');
  asked.shift().answer(1n);
  assert.equal(texts()[0], 'a: decr');
});

sharing('a connection that waits a whole timeout for its turn begins no further write', () => {
  const { client, connect, asked, time } = portWith();
  clientsWith({ connect }, 4, increments(200));
  asked.length = 0;
  client.send('MSET a 1 b 2 c 3', 'INCR d');
  client.events.ended();
  for (const { answer } of asked) {
    time.advance(3000);
    answer(null);
  }
  time.advance(300);
  assert.deepEqual(
    [client.heard(), asked.length, client.state],
    [['-UNKNOWN', '-REFUSED'], 2, 'ended'],
  );
});

sharing('commands of many keys may share the node for longer than a timeout', () => {
  const world = busyPort(20);
  const clients = clientsWith(world, 3, [['DEL', ...numbered(1000, String)], 'INCR a']);
  world.serve(16);
  assert.deepEqual(repliesOf(clients), times(3, [':1000', ':1']).flat());
});

sharing('but not those of a client that may have closed', () => {
  const world = busyPort(20);
  const [client] = clientsWith(world, 3, [['DEL', ...numbered(1000, String)], 'INCR a']);
  client.send(`ECHO ${'x'.repeat(40_000)}`);
  client.unsent = [['PING']];
  assert.equal(client.isRead, false);
  world.serve(3);
  assert.deepEqual(client.unsent, []);
  client.events.ended();
  world.serve(7);
  assert.deepEqual(client.heard().slice(0, 2), ['-UNKNOWN', '-REFUSED']);
});

sharing('replies restart the count of waits for room', () => {
  const world = busyPort(Infinity, SMALL_NODE);
  const clients = clientsWith(world, 60, scripts(20));
  for (const { events } of clients) events.ended();
  world.serve(25, 5);
  assert.deepEqual(repliesOf(clients), times(1200, ':1'));
});

sharing('reservations alone refuse only a client that may have closed', () => {
  const world = busyPort(Infinity, SMALL_NODE);
  const commands = [...scripts(1), 'PING'];
  const [closed, ...open] = clientsWith(world, 150, commands).toReversed();
  for (const client of [closed, open[0]]) client.send(`ECHO ${'x'.repeat(40_000)}`);
  assert.equal(closed.isRead, true);
  closed.events.ended();
  world.serve(16, 1);
  assert.deepEqual(
    open.map((client) => client.heard()[0]),
    times(149, ':1'),
  );
  assert.equal(closed.heard()[0], '-REFUSED');
});

for (const before of [[], ['GET small']]) {
  sharing(`large reads fit the total and the links, after ${before.length} small ones`, () => {
    const world = portWith(SMALL_NODE);
    const readers = slowClients(world, 16, before);
    run(world, { seconds: 0.1, resultOf: () => null, readers });
    for (const client of readers) client.send(...gets(20));
    if (before.length === 0) assert.ok(world.asked.length < 32);
    const value = new Uint8Array(1e6);
    run(world, { seconds: 3, resultOf: () => value });
    run(world, { seconds: 3, resultOf: () => value, readers });
    assert.deepEqual(statesOf(readers), ['open']);
    assert.ok(readers.every(({ readBytes }) => readBytes > 20e6));
  });
}

sharing('small values are read many at a time beside thirty slow readers', () => {
  const world = portWith(SMALL_NODE);
  const readers = slowClients(world, 30, gets(200));
  run(world, { seconds: 2, resultOf: () => VALUE, readers, bytesPerSecond: 1000 });
  world.client.send(...gets(1000));
  for (const { answer } of world.asked.splice(0)) answer(null);
  assert.deepEqual([world.budget.isShort, world.asked.length], [true, 16]);
});

sharing('beside a waiter, a client that is behind starts no read, but can finish writing', () => {
  const world = portWith(SMALL_NODE);
  const { budget, asked } = world;
  const [client] = slowClients(world, 1, gets(3));
  run(world, { seconds: 0.1, resultOf: () => VALUE });
  holdReplies(world, 64);
  const room = budget.rooms['large reply'].reserve(MiB, assert.fail);
  client.send(...gets(3));
  for (const command of times(10, `ECHO ${'x'.repeat(40_000)}`)) client.send(command);
  assert.deepEqual([room.isGranted, asked.length, client.isRead], [false, 0, true]);
  run(world, { seconds: 1, resultOf: () => VALUE, readers: [client] });
  assert.deepEqual([Math.round(client.readBytes / 1e5), client.isRefused], [10, false]);
});

for (const [code, details] of [
  ['OVERLOADED', { sameKey: 8 }],
  ['NOT_READY', {}],
]) {
  sharing(`a key that is refused as ${code} holds up no other key`, () => {
    let isRefused = true;
    const intercept = (handle) => (request, reply, deadline) =>
      isRefused && request.key === 'hot'
        ? reply({ type: 'failed', code, details })
        : handle(request, reply, deadline);
    const { connect, texts, time } = portWith({ intercept });
    connect().send('INCR hot');
    connect().send('INCR other');
    assert.deepEqual(texts(), ['other: incr']);
    isRefused = false;
    time.advance(200);
    assert.deepEqual(texts(), ['other: incr', 'hot: incr']);
  });
}

sharing.run();
