/** Requests wait at a node whose throttle is full (RULES A27). */
import * as assert from 'node:assert/strict';
import { clientOver } from '../../src/client/direct-transport.ts';
import { keyOfText, putId } from '../../src/core/base/ids.ts';
import { withKnobs } from '../../src/core/base/knobs.ts';
import { WaitingLine } from '../../src/node/requests/coordinator/waiting-line.ts';
import { Stages } from '../../src/node/runtime/turns/stages.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { suite } from '../suite.ts';
import { codeOf } from './cluster.ts';
import { signedCluster } from './signed-cluster.ts';
import { requestOf, typed } from './typed-cluster.ts';

const stories = suite('the waiting line');

let serial = 0;
const numbered = (count, make) => Array.from({ length: count }, (_, at) => make(at));
const getOf = (name = `k${++serial}`, timeoutMs = 5000) => ({
  type: 'get',
  key: keyOfText(name),
  strict: false,
  timeoutMs,
});
const putOf = ({ hosts }, name = `k${++serial}`, bytes = 1) => ({
  ...getOf(name),
  type: 'put',
  value: new Uint8Array(bytes),
  contexts: [],
  putId: putId(`${++serial}`.padStart(16, '0')),
  writtenAt: hosts[0].clock.wallMs(),
  attempt: 1,
  mode: 'causal',
});
const queuedAt = ({ hosts }) =>
  hosts[0].node.metrics().find(({ name }) => name === 'coterie_requests_queued').values[0].value;

/** The result gets `code` and `ms` once the request is answered. */
const send = ({ hosts, clock }, connection, request, leftMs = request.timeoutMs) => {
  const [{ handler }, sent, sentMs] = [hosts[0].node, {}, clock.nowMs];
  const deadline = handler.deadlineOf({ ...request, timeoutMs: leftMs });
  deadline.caller = connection && { connection };
  const hear = (reply) =>
    Object.assign(sent, { reply, code: codeOf(reply), ms: clock.nowMs - sentMs });
  handler.handle(request, hear, deadline);
  return sent;
};
const codesOf = (all) => [...new Set(all.map(({ code }) => code))];

/** Fills the first node's throttle with puts, whose commits take `ms`. */
const fill = (world, ms) => {
  for (const { disk } of world.hosts) disk.faults.commitMs = [ms, ms];
  while (send(world, undefined, putOf(world)).code === undefined);
};
/** The room of this node cannot grow. */
const smallWorld = (nodes = 1) => typed({ nodes, config: { coordinatorsMax: 8 } }).world;

stories('a burst is served whole, and another connection does not wait behind it', () => {
  const { world } = typed();
  const burst = numbered(2000, () => send(world, 'busy', getOf()));
  const single = send(world, 'other', getOf());
  assert.equal(queuedAt(world), 2001 - 256);
  world.clock.advance(1000);
  assert.deepEqual([codesOf([...burst, single]), queuedAt(world)], [['value'], 0]);
  assert.ok(single.ms < burst[1000].ms);
});

stories('reads of one key wait for half of the throttle, and all else passes them', () => {
  const { world } = typed();
  const burst = numbered(2000, (at) => send(world, 1 + (at % 4), getOf('hot')));
  assert.equal(queuedAt(world), 2000 - 128);
  const others = [send(world, 'other', getOf()), send(world, 'other', putOf(world, 'hot'))];
  world.clock.advance(0);
  assert.equal(queuedAt(world), 2000 - 128);
  assert.equal(send(world, 'hasty', getOf('hot', 40)).reply.details.sameKey, 128);
  world.hosts[0].clock.pause(60);
  world.clock.advance(1000);
  assert.deepEqual(codesOf([...burst, ...others]), ['value', 'applied']);
});

stories('the reads and puts of one key share its half, and puts cannot shut out reads', () => {
  for (const [puts, begun] of [
    [20, 108],
    [100, 64],
  ]) {
    const { world } = typed();
    numbered(puts, () => send(world, 'one', putOf(world, 'hot')));
    numbered(200, () => send(world, 'one', getOf('hot')));
    assert.equal(queuedAt(world), 200 - begun);
  }
});

/**
 * Floods a line from `connectionAt` with twice what its throttle admits, one request at a time.
 * Returns the requests of the flood and of `other` from the time of shedding.
 */
const besideFlood = (connectionAt, other, everyMs, floodedKey) => {
  const time = new WorldClock();
  const clock = new LifeClock(time);
  let isFull = true;
  const line = new WaitingLine({
    clock,
    stages: new Stages(clock, { log: assert.fail }),
    turns: { meter: () => () => true },
    load: {
      room: 32,
      isFull: () => isFull,
      blockingReads: () => 0,
      isHot: (key) => key === keyOfText('hot'),
    },
    nursery: { refused() {} },
  });
  const ask = (connection, key) => {
    const [sent, sentMs] = [{}, time.nowMs];
    const end = (code) => Object.assign(sent, { code, ms: time.nowMs - sentMs });
    const caller = { connection, isRedis: connection === 'redis' };
    const begin = () => {
      isFull = true;
      end('served');
    };
    const deadline = { caller, leftMs: 5000, beginWithinMs: 5000 };
    if (line.takes(getOf(key), ({ code }) => end(code), deadline, begin)) return sent;
    if (isFull) end('OVERLOADED');
    else begin();
    return sent;
  };
  const [flood, others] = [[], []];
  for (let ms = 0; ms < 3000; ms++) {
    flood.push(ask(connectionAt(ms), floodedKey));
    if (ms >= 2400 && ms < 2900 && ms % everyMs === 0) others.push(ask(other));
    if (ms % 2 === 0) isFull = false;
    line.advanceSoon();
    time.advance(1);
  }
  return { flood: flood.slice(2400, 2900), others };
};

stories('a light client is served beside a flood', () => {
  for (const connectionAt of [() => 'redis', (ms) => 1 + (ms % 3)])
    assert.deepEqual(codesOf(besideFlood(connectionAt, 'light', 70).others), ['served']);
});

stories('the clients of a hot key leave the exempt places to others', () => {
  assert.deepEqual(codesOf(besideFlood((ms) => 1 + ms, 'light', 70, 'hot').others), ['served']);
});

stories('many small clients are shed together, and do not starve Redis commands', () => {
  const { flood, others } = besideFlood((ms) => 1 + ms, 'redis', 6);
  const shed = flood.filter(({ code, ms }) => code === 'OVERLOADED' && ms === 0);
  assert.ok(shed.length > flood.length / 2);
  assert.ok(others.every(({ code, ms }) => code === 'served' && ms < 100));
});

stories('a get does not overtake the write before it', () => {
  const world = smallWorld();
  fill(world, 50);
  send(world, 'one', requestOf('incr'));
  const read = send(world, 'one', getOf('k'));
  world.clock.advance(1000);
  assert.equal(read.reply.state, 'found');
});

stories('a request waits an eighth of its timeout, and half a second, at most', () => {
  const world = smallWorld();
  fill(world, 900);
  const sent = [60_000, 800, 40].map((ms) => send(world, 'one', getOf('k', ms)));
  world.clock.advance(600);
  assert.deepEqual([codesOf(sent), sent.map(({ ms }) => ms)], [['OVERLOADED'], [500, 100, 0]]);
});

stories('one connection fills half of the line, by bytes or by count', () => {
  for (const [count, bytes, queued] of [
    [20, 1e6, 16],
    [9000, 1, 8000],
  ]) {
    const world = smallWorld();
    fill(world, 900);
    const sent = numbered(count, () => send(world, 'busy', putOf(world, undefined, bytes)));
    assert.ok(Math.abs(queuedAt(world) / queued - 1) < 0.1);
    assert.equal(sent.at(-1).code, 'OVERLOADED');
    assert.equal(send(world, 'other', putOf(world, undefined, bytes)).code, undefined);
  }
});

stories('an urgent operation passes the line', () => {
  const { world } = typed();
  fill(world, 100);
  send(world, 'busy', requestOf('incr'));
  const urgent = send(world, 'late', requestOf('incr'), 2000);
  assert.deepEqual([queuedAt(world), urgent.code], [1, undefined]);
});

stories('under lasting overload few requests wait, and afterwards a burst does again', () => {
  const world = smallWorld();
  fill(world, 50);
  const sent = numbered(6000, (at) => {
    world.clock.advance(3);
    return send(world, 1 + (at % 10), putOf(world));
  });
  world.clock.advance(2000);
  const late = sent.slice(4000);
  assert.deepEqual(codesOf(late).toSorted(), ['OVERLOADED', 'applied']);
  assert.ok(late.every(({ code, ms }) => ms <= (code === 'applied' ? 160 : 0)));
  const burst = numbered(16, () => send(world, 1, putOf(world)));
  world.clock.advance(1000);
  assert.deepEqual(codesOf(burst), ['applied']);
});

stories('a write that has waited through a stall, or into a stop, is refused', () => {
  for (const [fault, code] of [
    [({ hosts }) => hosts[0].clock.pause(5000), 'TIMEOUT'],
    [(world) => world.stop(world.hosts[0], () => {}), 'GOING_AWAY'],
  ]) {
    const world = smallWorld();
    fill(world, 100);
    const put = { ...putOf(world), timeoutMs: 600_000 };
    const sent = withKnobs({ 'line.waitMs': 60_000 }, () => send(world, 'one', put));
    fault(world);
    world.clock.advance(8000);
    assert.deepEqual([sent.code, sent.reply.details.outcome], [code, 'refused']);
  }
});

const NAMES = ['user:42:a', 'user:42:b'];
/** Keeps the throttle full until the first commit, although its room grows. */
const keepFull = (world) => {
  fill(world, 80);
  for (let at = 0; at < 128; at++)
    send(world, undefined, requestOf('incr', { key: getOf().key }), 2000);
};
const writtenIn = ({ hosts }) =>
  NAMES.filter((name) => hosts[0].node.recordOf(keyOfText(name))).length;

for (const [what, written, leave] of [
  ['stays', 2, () => {}],
  ['cancels', 0, (socket) => socket.send({ type: 'cancel' }, socket.state.lastId)],
  ['closes', 0, (socket) => socket.close()],
  ['loses its token', 0, (_, { reload }) => reload()],
  [
    'loses its grant',
    0,
    (socket, { tokenOf }) =>
      socket.send({ type: 'token', token: tokenOf('42', { roles: ['read:room:7:'] }) }),
  ],
]) {
  stories(`a waiting batch writes ${written} keys if its connection ${what}`, () =>
    signedCluster(async (cluster) => {
      const { world, raw, tokenOf, after } = cluster;
      await after(5000);
      const socket = await raw(tokenOf('42'));
      keepFull(world);
      socket.send({ type: 'put-many', requests: NAMES.map((name) => putOf(world, name)) });
      await after(15);
      assert.equal(queuedAt(world), 2);
      leave(socket, cluster);
      await after(25);
      const queued = queuedAt(world);
      await after(1000);
      assert.deepEqual([writtenIn(world), queued], [written, written]);
    }),
  );
}

for (const [what, written, leave] of [
  ['stays', 2, () => {}],
  ['cancels', 0, (_, controller) => controller.abort()],
  ['closes', 0, (db) => db.close('now')],
]) {
  stories(`a client inside the node writes ${written} waiting keys if it ${what}`, () =>
    signedCluster(async ({ world, clock, after }) => {
      await after(5000);
      const db = clientOver(world.hosts[0].node.handler, { clock, random: world.random('db') });
      const controller = new AbortController();
      const { signal } = controller;
      keepFull(world);
      const calls = Promise.allSettled([
        db.set(NAMES[0], 'x', { signal }),
        db.put(NAMES[1], 'x', { signal }),
      ]);
      await after(15);
      assert.equal(queuedAt(world), 2);
      await leave(db, controller);
      await Promise.all([calls, after(1000)]);
      assert.equal(writtenIn(world), written);
    }),
  );
}

stories.run();
