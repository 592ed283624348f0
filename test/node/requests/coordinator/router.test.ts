/** Puts that other nodes hand on, and what is wanted of a put that does not say. */
import * as assert from 'node:assert/strict';
import { forwardMachine } from '../../../../actors/forward.ts';
import type { GetReply } from '../../../../actors/get.ts';
import { putMachine } from '../../../../actors/put.ts';
import { Deadline } from '../../../../src/core/base/deadline.ts';
import { keyOfText, nodeId } from '../../../../src/core/base/ids.ts';
import type { NodeId } from '../../../../src/core/base/ids.ts';
import { planWrite } from '../../../../src/core/quorum/quorum.ts';
import { EMPTY_RECORD } from '../../../../src/core/record/record.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { CoordinatorPorts } from '../../../../src/node/requests/coordinator/coordinator-ports.ts';
import { Crowds } from '../../../../src/node/requests/coordinator/crowds.ts';
import type { Birth } from '../../../../src/node/requests/coordinator/nursery.ts';
import { RequestLoad } from '../../../../src/node/requests/coordinator/request-load.ts';
import { Router } from '../../../../src/node/requests/coordinator/router.ts';
import type { RouterParts } from '../../../../src/node/requests/coordinator/router.ts';
import { Ordering } from '../../../../src/node/requests/ordering/ordering.ts';
import { NO_RING } from '../../../../src/node/runtime/ring/rings.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import type { PutCommand, PutReply } from '../../../../src/wire/peer-messages.ts';
import { ForwardedRequests } from '../../../../src/node/requests/coordinator/forwarded-requests.ts';
import { Replies } from '../../../../src/node/requests/coordinator/replies.ts';
import { Deadlines } from '../../../../src/node/cluster/peers/deadlines.ts';
import { suite } from '../../../suite.ts';

const ONE_SITE = {
  refusalOf: () => undefined,
  afterPut: (_, __, reply) => reply,
  afterGet: (_, __, reply) => reply,
};

const DEADLINE = new Deadline({ nowMs: () => 0, stalls: () => 0 }, 1000);

const routerOf = (given) => {
  const parts = {
    state: () => 'serving',
    phases: { of: () => 'ready' },
    peers: { isOverdue: () => false },
    replica: { read: () => undefined },
    ...given,
    ring: { inForce: NO_RING, healthOf: () => 'healthy', ...given.ring },
  };
  return new Router({ ...parts, load: new RequestLoad(parts), ordering: new Ordering(parts) });
};

const routers = suite('the way of a put');

const PLACE = { partition: 0, fingerprint: new Uint8Array(16) };

routers('the requests for a key are counted apart from others, until each is answered', () => {
  const crowds = new Crowds();
  const [hot, other] = [new Uint8Array(16).fill(255), new Uint8Array(16).fill(1)];
  const answers: string[] = [];
  const [first, second] = ['first', 'second'].map((name) =>
    crowds.joined(hot, (answer: string) => answers.push(`${name} ${answer}`)),
  );
  crowds.joined(other, () => undefined);
  assert.deepEqual([crowds.of(hot), crowds.of(other)], [2, 1]);
  second!('ok');
  assert.equal(crowds.of(hot), 1);
  first!('failed');
  assert.deepEqual([crowds.of(hot), crowds.of(other)], [0, 1]);
  assert.deepEqual(answers, ['second ok', 'first failed']);
});

routers('one that was handed on is taken once, though its message comes twice', () => {
  const forwarded = new ForwardedRequests(new Deadlines(new LifeClock(new WorldClock())));
  const take = (from: string, request: number) =>
    forwarded.take(nodeId(from), { request }, () => assert.fail());
  assert.deepEqual(
    [take('a', 7), take('a', 7), take('a', 8), take('b', 7)],
    [true, false, true, true],
  );
});

routers('nor is it handed on again, though this node is no owner either', () => {
  const [self, a, b] = ['s', 'a', 'b'].map(nodeId) as [NodeId, NodeId, NodeId];
  const born: unknown[] = [];
  const router = routerOf({
    ...{
      self,
      clock: new LifeClock(new WorldClock()),
      config: DEFAULT_CONFIG,
      store: { refusalOf: () => undefined },
    },
    ...{
      prefixDefaults: [],
      sites: ONE_SITE,
      replica: { read: () => undefined, contexts: { fastestIn: () => undefined } },
    },
    nursery: {
      ...{ isFull: false, alive: 0, upcoming: 1 },
    },
    ports: {
      putReplies: { size: 0, start: ({ logic }) => born.push(logic) },
      getReplies: { size: 0 },
    },
    ring: {
      ...{ ownersOf: () => [a, b], ownersIn: () => [a, b], listedHealthOf: () => 'healthy' },
      ...{ placeOf: () => PLACE, readersIn: () => [a, b], writePlanIn: () => planWrite([], []) },
    },
    admission: { timed: () => undefined },
  } as unknown as RouterParts);
  const put = {
    key: keyOfText('k'),
    value: 'tombstone',
    contexts: [],
    strict: false,
    timeoutMs: 1000,
  };
  router.put(put as PutCommand, DEADLINE, () => undefined);
  router.forwarded(put as PutCommand, DEADLINE, () => undefined);
  assert.ok(born.length === 2 && born[0] === forwardMachine && born[1] === putMachine);
});

routers('a strict put that names no disks wants as many as acks, and is no bad quorum', () => {
  const [a, b, c] = ['a', 'b', 'c'].map(nodeId);
  const router = routerOf({
    ...{
      clock: new LifeClock(new WorldClock()),
      config: DEFAULT_CONFIG,
      prefixDefaults: [],
      sites: ONE_SITE,
    },
    nursery: { isFull: false, alive: 0, upcoming: 1, refused: () => undefined },
    ports: { putReplies: { size: 0 }, getReplies: { size: 0 } },
    // Nobody can be reached: what is wrong with the put itself would be said first.
    ring: {
      ...{ ownersOf: () => [a, b, c], ownersIn: () => [a, b, c] },
      ...{ placeOf: () => PLACE, readersIn: () => [] },
    },
    store: { refusalOf: () => undefined },
  } as unknown as RouterParts);
  const put = { key: keyOfText('k'), value: 'tombstone', contexts: [], strict: true } as PutCommand;
  const replies: PutReply[] = [];
  router.put(put, DEADLINE, (reply) => replies.push(reply));
  assert.deepEqual(
    replies.map((reply) => reply.type === 'failed' && [reply.code, reply.details['wanted']]),
    [['QUORUM_NOT_MET', DEFAULT_CONFIG.defaultW]],
  );
});

routers(
  'a put that is handed on again has what is left of its time, and none when that is over',
  () => {
    const world = new WorldClock();
    const handed = [];
    const { forward } = new CoordinatorPorts({
      deadlines: new Deadlines(new LifeClock(world)),
      send: (to, { put }) => handed.push([to, put.timeoutMs]),
    });
    const deadline = new Deadline({ nowMs: () => world.nowMs, stalls: () => 0 }, 1000);
    for (const to of ['a', 'b', 'c']) {
      forward.forward(1, { deadline }, to);
      world.advance(600);
    }
    assert.deepEqual(handed, [
      ['a', 1000],
      ['b', 400],
    ]);
  },
);

routers('a coordinator that crashes may have written a put, but never a get', () => {
  const [self, a, b] = ['s', 'a', 'b'].map(nodeId) as [NodeId, NodeId, NodeId];
  const outcomes: unknown[] = [];
  const answer = (_request: number, reply: PutReply): void =>
    void outcomes.push(reply.type === 'failed' && [reply.code, reply.details['outcome']]);
  for (const owners of [
    [self, a],
    [a, b],
  ]) {
    const bear = (_request: number, birth: Birth) => birth.onCrash(new Error('broken'));
    const replies = new Replies({ nextRequest: () => 1, bear, answer });
    const router = routerOf({
      ...{ self, clock: new LifeClock(new WorldClock()), config: DEFAULT_CONFIG },
      ...{
        prefixDefaults: [],
        sites: ONE_SITE,
        store: { refusalOf: () => undefined },
        replica: { read: () => undefined, contexts: { fastestIn: () => undefined } },
      },
      nursery: {
        ...{ isFull: false, alive: 0, upcoming: 1 },
      },
      ports: { putReplies: replies, getReplies: replies },
      ring: {
        ...{ ownersOf: () => owners, ownersIn: () => owners, listedHealthOf: () => 'healthy' },
        ...{ placeOf: () => PLACE, readersIn: () => owners },
        writePlanIn: () => planWrite([], []),
      },
      admission: { timed: () => undefined },
    } as unknown as RouterParts);
    const put = {
      key: keyOfText('k'),
      value: 'tombstone',
      contexts: [],
      strict: false,
      timeoutMs: 1000,
    };
    router.put(put as PutCommand, DEADLINE, () => undefined);
    router.get({ key: keyOfText('k'), strict: false }, DEADLINE, () => undefined);
  }
  const each = ['unknown', 'refused'].map((outcome) => ['INTERNAL', outcome]);
  assert.deepEqual(outcomes, [...each, ...each]);
});

routers('a put that reads first is refused if it cannot, or has lost its place meanwhile', () => {
  const [self, other] = ['s', 'a'].map(nodeId);
  const strict: boolean[] = [];
  const nursery = {
    ...{ isFull: false, alive: 7, upcoming: 1, refused: () => undefined },
  };
  let read: (reply: GetReply) => void = () => assert.fail('nothing was read');
  const router = routerOf({
    ...{ self, clock: new LifeClock(new WorldClock()), config: DEFAULT_CONFIG, nursery },
    ...{
      prefixDefaults: [],
      sites: ONE_SITE,
      store: { refusalOf: () => undefined },
      admission: { timed: <T>(_: string, reply: T) => reply },
    },
    ports: {
      putReplies: { size: 0, start: () => assert.fail('it was coordinated') },
      getReplies: {
        size: 0,
        start: ({ inputOf, hear }) => {
          strict.push(inputOf(1).tally.strict);
          read = hear;
        },
      },
    },
    ring: {
      ...{ ownersOf: () => [self, other], ownersIn: () => [self, other] },
      ...{ placeOf: () => PLACE, readersIn: () => [self, other] },
    },
  } as unknown as RouterParts);
  const put = {
    key: keyOfText('k'),
    value: 'tombstone',
    contexts: [],
    strict: false,
    timeoutMs: 1000,
  };
  const replies: PutReply[] = [];
  const ask = (change: Partial<PutCommand> = {}) =>
    router.put({ ...put, onlyIf: 'absent', ...change } as PutCommand, DEADLINE, (reply) =>
      replies.push(reply),
    );
  ask({ strict: true });
  read({ type: 'failed', code: 'QUORUM_NOT_MET', message: 'too few answers', details: {} });
  ask();
  nursery.isFull = true;
  read({ type: 'value', record: EMPTY_RECORD, fastest: self! });
  assert.deepEqual(
    replies.map((reply) => reply.type === 'failed' && reply.code),
    ['QUORUM_NOT_MET', 'OVERLOADED'],
  );
  assert.deepEqual(strict, [true, false], 'a strict one asks owners alone');
});

routers.run();
