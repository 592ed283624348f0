/** What a replica says that it has, and under which actor it mints (RULES A4, A9, A10). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { actorId, keyOfText, nodeId, putId, startId } from '../../../../src/core/base/ids.ts';
import { encodeRecord } from '../../../../src/core/record/record-bytes.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { spaceRefusal } from '../../../../src/node/storage/store/free-space.ts';
import { Replica } from '../../../../src/node/requests/replica/replica.ts';
import type { ReplicaParts } from '../../../../src/node/requests/replica/replica.ts';
import { LifeClock } from '../../../../src/sim/runtime/clock.ts';
import { suite } from '../../../suite.ts';
import { PARTS, SELF, StoreBench, recordOf } from '../../storage/store/store-bench.ts';

const replicas = suite('what a replica takes');
const key = keyOfText('k');

const replicaOf = ({ store, ring }: StoreBench, floor = 0): Replica =>
  new Replica({
    ...{ self: SELF, start: startId('00000000000000bb'), store, ring, digest: nodeDigest },
    clock: { wallMs: () => 0, monotonicMs: () => 0 },
    clocks: { nowMs: () => 0, passedMs: () => 0 },
    rounds: { floor, current: floor },
    completeness: { isComplete: () => false },
    limits: DEFAULT_CONFIG.replica,
    contextSecret: () => new Uint8Array(16),
  } as unknown as ReplicaParts);

/** How often it says that it has a delivery: at once, and once its disk has everything. */
const delivered = (round: number, floor: number, ...records: readonly Uint8Array[]) => {
  const bench = new StoreBench();
  const entries = records.map((record, at) => ({ key: keyOfText(`k${at}`), record }));
  let said = 0;
  if (replicaOf(bench, floor).takeAll({ round, entries })) bench.store.whenAllDurable(() => said++);
  const atOnce = said;
  bench.commit();
  bench.store.releaseDurable();
  return { atOnce, then: said };
};

replicas('says that it has a delivery once all of it is on its disk', () => {
  const whole = [1, 2].map((n) => encodeRecord(recordOf(n), 'with-values'));
  assert.deepEqual(delivered(3, 3, ...whole), { atOnce: 0, then: 1 });
  const [first = assert.fail()] = whole;
  assert.deepEqual(delivered(3, 3, first, new Uint8Array(3)), { atOnce: 0, then: 0 }, 'not a part');
  const header = encodeRecord(recordOf(1), 'header');
  assert.deepEqual(delivered(3, 3, header), { atOnce: 0, then: 0 }, 'nor what has no values');
});

replicas('takes no delivery that was read before its fence: it may be forgotten since', () => {
  const record = encodeRecord(recordOf(1), 'with-values');
  assert.deepEqual(delivered(2, 3, record), { atOnce: 0, then: 0 });
});

replicas('acknowledges no write that was read before its fence', () => {
  const record = encodeRecord(recordOf(1), 'with-values');
  for (const round of [2, 3]) {
    const bench = new StoreBench();
    const answers: string[] = [];
    const message = { type: 'write', request: 1, key, record, durable: false, round } as const;
    replicaOf(bench, 3).receive(message, ({ type }) => answers.push(type));
    assert.deepEqual(answers, round === 2 ? [] : ['written']);
    assert.equal(bench.store.open(key).held === 'nothing', round === 2);
  }
});

replicas('says that a put is on its disk only if it still has that put after a crash', () => {
  const bench = new StoreBench();
  bench.put(key, recordOf(1));
  const [{ putId: held } = assert.fail()] = recordOf(1).siblings;
  const answers: number[] = [];
  for (const [request, wanted] of [held, putId('00000000000000ee')].entries()) {
    const message = { type: 'sync', request, key, putId: wanted } as const;
    replicaOf(bench).receive(message, (reply) => answers.push(reply.request));
  }
  assert.deepEqual(answers, [], 'it is still in memory only');
  bench.commit();
  bench.store.releaseDurable();
  assert.deepEqual(answers, [0]);
});

replicas('who stands in for an owner says what it has; an owner that is not whole does not', () => {
  for (const [isOwner, expected] of [
    [true, 'refused'],
    [false, 'fallback'],
  ] as const) {
    const bench = new StoreBench();
    bench.put(key, recordOf(1));
    bench.ring.isOwner = () => isOwner;
    const answers: string[] = [];
    const message = { type: 'read', request: 1, key, want: 'with-values' } as const;
    replicaOf(bench).receive(message, (reply) =>
      answers.push(reply.type === 'answer' ? reply.role : reply.type),
    );
    assert.deepEqual(answers, [expected]);
  }
});

replicas('a hint that was renewed while its record was under way stays', () => {
  const { store } = new StoreBench();
  const owner = nodeId('away');
  const keep = (): void => store.change(() => store.hints.keep(owner, key, 0));
  keep();
  const [sent = assert.fail()] = store.hints.next(owner, 1);
  keep();
  store.change(() => store.hints.forget(sent));
  assert.equal(store.hints.total, 1, 'the owner lacks what came meanwhile');
});

replicas(
  'mints as another actor once its own entry was lowered, or in another life: no dot comes twice',
  () => {
    for (const [start, last, actors] of [
      ['00000000000000bb', 3, 1],
      ['00000000000000bb', 5, 2],
      ['00000000000000cc', 3, 2],
    ] as const) {
      const bench = new StoreBench();
      const { store } = bench;
      const actor = actorId(startId(start), 99);
      const dot = { actor, n: 3, time: 1 };
      const siblings = recordOf(1).siblings.map((each) => ({ ...each, dot }));
      const record = { ...recordOf(1), vector: [dot], siblings };
      store.change(() => store.put(store.open(key), { record, me: { actor, n: last } }));
      const put = { key, contexts: [], writtenAt: 0, attempt: 1, value: new Uint8Array(1) };
      const how = { mode: 'causal', strict: false, timeoutMs: 1 } as const;
      const replica = replicaOf(bench);
      // The second goes on with the actor of the first: a record has room for few.
      for (const id of ['00000000000000ee', '00000000000000ff']) {
        assert.equal(replica.mint({ ...put, ...how, putId: putId(id) }).type, 'minted');
      }
      const { held } = store.open(key);
      assert.ok(held !== 'nothing' && held !== 'corrupt');
      assert.equal(held.record.vector.length, actors);
    }
  },
);

replicas('takes nothing for another owner once its hint store is full (A10)', () => {
  const bench = new StoreBench();
  const record = encodeRecord(recordOf(1), 'with-values');
  const answers: string[] = [];
  for (let at = 0; at <= 100; at++) {
    const message = { request: at, key: keyOfText(`k${at}`), record, durable: false, round: 0 };
    replicaOf(bench).receive({ type: 'write', ...message, hintFor: nodeId('away') }, (reply) =>
      answers.push(reply.type === 'refused' ? reply.code : reply.type),
    );
  }
  assert.deepEqual(answers.slice(99), ['written', 'OVERLOADED']);
  assert.equal(bench.store.hints.total, 100);
});

replicas('mints nothing that it has no room for: for other owners, or on its disk', () => {
  const away = nodeId('away');
  const bench = new StoreBench();
  const { ring, store } = bench;
  ring.replaceRing({ ...ring.inForce, table: PARTS.map(() => [away]) });
  const how = { mode: 'causal', strict: false, timeoutMs: 1, writtenAt: 0, attempt: 1 } as const;
  const mintAt = (at: number, replica = replicaOf(bench)): string => {
    const put = { key: keyOfText(`k${at}`), contexts: [], putId: putId('00000000000000ee') };
    const minted = replica.mint({ ...put, ...how, value: new Uint8Array(1) });
    return minted.type === 'refused' ? minted.error.code : minted.type;
  };
  const answers = Array.from({ length: 101 }, (_, at) => mintAt(at));
  assert.deepEqual(answers.slice(99), ['minted', 'OVERLOADED']);
  assert.equal(store.open(keyOfText('k100')).held, 'nothing');

  const full = {
    refusalOf: () => spaceRefusal('low', 'disk'),
    open: store.open.bind(store),
  } as never;
  assert.equal(mintAt(101, replicaOf({ store: full, ring } as StoreBench)), 'INSUFFICIENT_STORAGE');
});

replicas('says once a second that its hint store is full, and how often it did not', () => {
  const { store, ring, clock } = new StoreBench();
  const logged: unknown[] = [];
  const replica = new Replica({
    ...{ store, ring, clock: new LifeClock(clock) },
    trace: { log: (_: string, event: string, facts: object) => logged.push({ event, ...facts }) },
  } as unknown as ReplicaParts);
  const [owner, other] = [nodeId('away'), nodeId('gone')];
  const keys = Array.from({ length: 100 }, (_, at) => keyOfText(`k${at}`));
  store.change(() => {
    for (const each of keys) {
      store.put(store.open(each), { record: recordOf(1) });
      store.hints.keep(owner, each, 0);
    }
  });
  for (const each of keys) replica.keepHint(each, other);
  clock.advance(1000);
  replica.keepHint(keys[1]!, other);
  const refused = { event: 'hint.refused', peer: other };
  assert.deepEqual(logged, [
    { ...refused, key: keys[0] },
    { ...refused, key: keys[1], unsaid: 99 },
  ]);
});

replicas.run();
