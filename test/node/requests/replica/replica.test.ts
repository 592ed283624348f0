/** One replica on a simulated disk: what it makes of a write of what it holds already. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import {
  actorId,
  keyOfText,
  nodeId,
  putId as putIdOf,
  startId,
} from '../../../../src/core/base/ids.ts';
import { decodeRecord, encodeRecord } from '../../../../src/core/record/record-bytes.ts';
import type { RecordOfKey } from '../../../../src/core/record/record.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { latestDate } from '../../../../src/node/requests/replica/mint-refusals.ts';
import { Replica } from '../../../../src/node/requests/replica/replica.ts';
import type { ReplicaParts } from '../../../../src/node/requests/replica/replica.ts';
import { hashOfRecord } from '../../../../src/node/storage/rows/stored.ts';
import type { ReplicaReply } from '../../../../src/wire/peer-messages.ts';
import { suite } from '../../../suite.ts';
import { SELF, StoreBench, recordOf } from '../../storage/store/store-bench.ts';

const replicas = suite('a replica');
const key = keyOfText('k');

const replicaOf = ({ store, ring }: StoreBench): Replica =>
  new Replica({
    ...{ self: SELF, start: startId('00000000000000bb'), store, ring, digest: nodeDigest },
    clock: { wallMs: () => 0, monotonicMs: () => 0 },
    clocks: { nowMs: () => 0, passedMs: () => 0, agreedMs: () => 0 },
    contextSecret: () => new Uint8Array(16),
    rounds: { floor: 0, current: 0 },
    completeness: { isComplete: () => true },
    limits: DEFAULT_CONFIG.replica,
  } as unknown as ReplicaParts);

/** What a replica that holds version 2 has after version 1, falsely said to be made of `over`. */
const afterWrite = (over: (ofHeld: bigint) => bigint | undefined, committed = true) => {
  const bench = new StoreBench();
  const { store } = bench;
  bench.put(key, recordOf(2));
  if (committed) bench.commit();
  const replies: ReplicaReply[] = [];
  const said = over(store.hashOf(store.open(key)));
  const record = encodeRecord(recordOf(1), 'with-values');
  const message = { type: 'write', request: 1, key, record, durable: false, round: 0 } as const;
  replicaOf(bench).receive(said === undefined ? message : { ...message, over: said }, (reply) =>
    replies.push(reply),
  );
  assert.deepEqual(replies, [{ type: 'written', request: 1, durable: false }]);
  const { held } = store.open(key);
  assert.ok(held !== 'nothing' && held !== 'corrupt');
  return { held, store: bench };
};

replicas('takes over what was made of the very record it holds, without looking into it', () => {
  for (const committed of [true, false]) {
    const { held, store } = afterWrite((ofHeld) => ofHeld, committed);
    assert.deepEqual(held.record, recordOf(1));
    store.commit();
    assert.deepEqual(store.roots(), store.rebuiltRoots());
  }
});

replicas(
  'leaves alone what it has read, answered or minted, when it overwrites the cached row',
  () => {
    const bench = new StoreBench();
    const replica = replicaOf(bench);
    const mint = (n: number, contexts: readonly Uint8Array[]) => {
      const putId = putIdOf(`${n}`.repeat(16));
      const value = new Uint8Array(100).fill(n);
      const put = { key, value, contexts, putId, writtenAt: 0, attempt: 1, mode: 'causal' };
      const minted = replica.mint(put as never);
      assert.ok(minted.type === 'minted');
      bench.commit();
      return minted;
    };
    const valuesIn = ({ siblings }: RecordOfKey) =>
      siblings.map(({ value }) => [...new Set(value as Uint8Array)].join());
    const first = mint(1, []);
    const second = mint(2, [first.context]);
    const third = mint(3, []);
    const read = replica.read(key)!;
    const answers = (['with-values', 'header'] as const).map((want) => {
      const answer = replica.answerOf(key, want);
      assert.ok(answer !== 'not-ready');
      return { want, bytes: answer.record };
    });
    const fourth = mint(4, [second.context]);
    mint(5, [third.context]);
    assert.deepEqual(valuesIn(read), ['2', '3']);
    for (const { want, bytes } of answers) assert.deepEqual(bytes, encodeRecord(read, want));
    assert.deepEqual(valuesIn(decodeRecord(fourth.record)), ['3', '4']);
    assert.deepEqual(valuesIn(replica.read(key)!), ['4', '5']);
  },
);

replicas('keeps the value of a cached row that it merges with a concurrent one', () => {
  const bench = new StoreBench();
  const replica = replicaOf(bench);
  const actors = [3, 2, 1].map((n) => actorId(startId('00000000000000cc'), n));
  // Each sorts before the last, so the values that are held move within the row.
  const records = actors.map((actor, i): RecordOfKey => {
    const { siblings, seen } = recordOf(i + 1);
    const dot = { ...siblings[0]!.dot, actor };
    return { vector: [dot], siblings: [{ ...siblings[0]!, dot }], seen };
  });
  for (const record of records) {
    const entries = [{ key, record: encodeRecord(record, 'with-values') }];
    assert.ok(replica.takeAll({ entries, round: 0 }));
    bench.commit();
  }
  const values = replica.read(key)!.siblings.map(({ value }) => `${Buffer.from(value)}`);
  assert.deepEqual(values, ['value 3', 'value 2', 'value 1']);
  assert.deepEqual(bench.roots(), bench.rebuiltRoots());
});

replicas('merges what was made of another record, or of nobody says what', () => {
  for (const over of [(ofHeld: bigint) => ofHeld ^ 1n, () => undefined, () => 0n]) {
    const { held } = afterWrite(over);
    assert.deepEqual(held.record, recordOf(2));
  }
});

replicas('takes the hash that comes with a record only if it need not merge', () => {
  for (const isMadeOfHeld of [true, false]) {
    const bench = new StoreBench();
    const { store } = bench;
    const replica = replicaOf(bench);
    bench.put(key, recordOf(1));
    const before = store.hashOf(store.open(key));
    const record = encodeRecord(recordOf(2), 'with-values');
    const message = { type: 'write', request: 1, key, record, durable: false, round: 0 } as const;
    replica.receive({ ...message, over: isMadeOfHeld ? before : 1n, hash: 7n }, () => {});
    const computed = hashOfRecord(nodeDigest, key, replica.read(key)!);
    assert.notEqual(computed, before);
    assert.equal(store.hashOf(store.open(key)), isMadeOfHeld ? 7n : computed);
  }
});

replicas('tells the hashes of what it has minted, and of what that was made from', () => {
  const replica = replicaOf(new StoreBench());
  let before = 0n;
  for (const putId of ['00000000000000a1', '00000000000000a2']) {
    const put = { key, contexts: [], value: new Uint8Array(1), putId, writtenAt: 0, attempt: 1 };
    const minted = replica.mint({ ...put, mode: 'causal', strict: false, timeoutMs: 1 } as never);
    assert.ok(minted.type === 'minted');
    const hash = hashOfRecord(nodeDigest, key, replica.read(key)!);
    assert.deepEqual([minted.over, minted.hash], [before, hash]);
    before = hash;
  }
});

replicas('refuses a context that knows a later dot of its own than it has minted', () => {
  const bench = new StoreBench();
  const replica = replicaOf(bench);
  const write = (putId: string, contexts: readonly Uint8Array[]) => {
    const put = { key, contexts, value: new Uint8Array(1), putId, writtenAt: 0, attempt: 1 };
    return replica.mint({ ...put, mode: 'causal', strict: false, timeoutMs: 1 } as never);
  };
  assert.equal(write('00000000000000a1', []).type, 'minted');
  const held = replica.read(key)!;
  // The next acknowledged write would get that dot, and every reader of this context would drop it.
  const vector = held.vector.map((entry) => ({ ...entry, n: entry.n + 1 }));
  const ahead = write('00000000000000a2', [
    replica.contexts.ofRecord(key, { ...held, vector }, SELF),
  ]);
  assert.ok(ahead.type === 'refused' && ahead.error.code === 'BAD_CONTEXT');
  assert.equal(replica.read(key), held);
  assert.equal(
    write('00000000000000a2', [replica.contexts.ofRecord(key, held, SELF)]).type,
    'minted',
  );
});

replicas('keeps a hint by reference to its copy, and none once that is gone', () => {
  const bench = new StoreBench();
  const owner = nodeId('away');
  replicaOf(bench).keepHint(key, owner);
  assert.equal(bench.store.hints.total, 0, 'there is nothing it could refer to');
  bench.put(key, recordOf(1));
  replicaOf(bench).keepHint(key, owner);
  assert.equal(bench.store.hints.total, 1);
});

replicas('says "durable" only once a hint is on disk that came after its record', () => {
  const bench = new StoreBench();
  const owners = ['a', 'b'].map(nodeId);
  const record = encodeRecord(recordOf(1), 'with-values');
  const answers: ReplicaReply[] = [];
  for (const hintFor of owners) {
    const message = { type: 'write', request: 1, key, record, durable: true, round: 0 } as const;
    replicaOf(bench).receive({ ...message, hintFor }, (reply) => answers.push(reply));
    // The commit is under way when the same record comes for the other owner.
    if (hintFor === owners[0]) bench.store.commit(() => bench.store.releaseDurable());
  }
  bench.clock.advance(100);
  assert.equal(answers.length, 1);
  bench.disk.powerLoss();
  bench.restart();
  assert.deepEqual(
    owners.map((owner) => bench.store.hints.countOf(owner)),
    [1, 0],
  );
});

replicas(
  'takes nothing more while the disk is far behind, and goes on when it has caught up',
  () => {
    const bench = new StoreBench(1000);
    const replica = replicaOf(bench);
    const answers: string[] = [];
    const write = (at: number): void => {
      const siblings = recordOf(at).siblings.map((each) => ({
        ...each,
        value: new Uint8Array(600),
      }));
      const record = encodeRecord({ ...recordOf(at), siblings }, 'with-values');
      const message = { request: at, key: keyOfText(`k${at}`), record, durable: false, round: 0 };
      replica.receive({ type: 'write', ...message }, (reply) =>
        answers.push(reply.type === 'refused' ? reply.code : reply.type),
      );
    };
    for (const at of [1, 2, 3]) write(at);
    assert.deepEqual(answers.splice(0), ['written', 'written', 'OVERLOADED']);
    // What is on its way to the disk takes memory as well.
    bench.store.commit(() => undefined);
    write(4);
    bench.clock.advance(100);
    write(5);
    assert.deepEqual(answers, ['OVERLOADED', 'written']);
  },
);

replicas('takes a date for wrong only if both its own clock and most others say so', () => {
  const limits = { ...DEFAULT_CONFIG.replica, writtenAtAheadMs: 10 };
  const latest = (ownMs: number, agreedMs: number | undefined): number =>
    latestDate({ agreedMs: () => agreedMs }, ownMs, limits);
  assert.equal(latest(500, 100), 510, 'it has slept since it heard the others');
  assert.equal(latest(100, 500), 510, 'its own clock is behind');
  assert.equal(latest(500, undefined), Infinity);
});

replicas.run();
