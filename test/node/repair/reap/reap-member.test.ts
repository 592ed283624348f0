/** What a member confirms in a reap round, and what it forgets in the end (RULES A9). */
import * as assert from 'node:assert/strict';
import { keyOfText, nodeId } from '../../../../src/core/base/ids.ts';
import { encodeHashes } from '../../../../src/core/merkle/merkle.ts';
import type { RecordOfKey } from '../../../../src/core/record/record.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { ReapMember } from '../../../../src/node/repair/reap/reap-member.ts';
import type { ReapMemberDependencies } from '../../../../src/node/repair/reap/reap-member.ts';
import { ReapWatch } from '../../../../src/node/repair/reap/reap-watch.ts';
import type { RingView } from '../../../../src/node/runtime/ring/ring-view.ts';
import { LifeClock } from '../../../../src/sim/runtime/clock.ts';
import type { Reaping } from '../../../../src/wire/peer-messages.ts';
import { suite } from '../../../suite.ts';
import { SELF, StoreBench, recordOf } from '../../storage/store/store-bench.ts';

const members = suite('a member in a reap round');
const key = keyOfText('k');
const leader = nodeId('n2');
const history = new Uint8Array(16);

const deleted = (n: number): RecordOfKey => {
  const { siblings, ...rest } = recordOf(n);
  return { ...rest, siblings: siblings.map((each) => ({ ...each, value: 'tombstone' as const })) };
};

/** A member of which `owner` owns the key; it has held the delete long enough, if it is the owner. */
const member = (owner = SELF) => {
  const bench = new StoreBench();
  const { store, clock } = bench;
  const sees = {
    history,
    version: 1,
    isMoving: false,
    mayReturn: [] as string[],
    adoptedAtMs: 5000 as number | undefined,
    floor: 0,
  };
  const ring = {
    isOwner: () => owner === SELF,
    versionInAllSites: () => sees.version,
    isMovingInAnySite: () => sees.isMoving,
  } as unknown as RingView;
  const watch = new ReapWatch({
    clock: new LifeClock(clock),
    store: () => store,
    restMs: 10,
    ring,
    limits: DEFAULT_CONFIG.reap,
    clocks: { passedMs: () => 0 },
  });
  const reaping = new ReapMember({
    self: SELF,
    ring,
    store,
    watch,
    trace: { log: () => undefined },
    map: { historyDigest: () => sees.history, mayReturn: () => sees.mayReturn },
    rounds: {
      current: 1,
      adoptedAtMs: () => sees.adoptedAtMs,
      raiseFloor: (round: number) => (sees.floor = round),
      forgetting: () => new Uint8Array(1),
    },
  } as unknown as ReapMemberDependencies);
  const put = (record: RecordOfKey | 'removed'): void => {
    bench.put(key, record);
    watch.changed(key, store.open(key).place);
  };
  const answers: Reaping[] = [];
  const fence = (hash = store.hashOf(store.open(key))): void => {
    const slot = store.open(key);
    const { partition } = slot.place;
    const entries = [{ key, hash: encodeHashes([hash]) }];
    const message = { round: 1, batch: 1, history, partition, version: 1, entries };
    reaping.asked(leader, { type: 'fence', ...message }, (answer) => answers.push(answer));
  };
  /** What it has confirmed, once that is on its disk. */
  const agreed = () => {
    bench.commit();
    store.releaseDurable();
    const [answer] = answers.splice(0);
    return answer?.type === 'fence.up' ? answer.agreed : undefined;
  };
  const forget = (batch = 1): void =>
    reaping.asked(leader, { type: 'forget', batch, agreed: [0] }, () => assert.fail());
  return { store, clock, sees, put, fence, agreed, forget, answers };
};

members('confirms what it holds once that is on its disk', () => {
  const { clock, sees, put, fence, agreed, answers } = member();
  put(deleted(1));
  clock.advance(10_000);
  fence();
  assert.equal(sees.floor, 1, 'or an older record could come in after it has looked');
  assert.deepEqual(answers, [], 'a power cut may still bring back what was before');
  assert.deepEqual(agreed(), [0]);
});

members('confirms nothing of which the leader holds another record', () => {
  const { clock, put, fence, agreed } = member();
  put(deleted(1));
  clock.advance(10_000);
  fence(1n);
  assert.deepEqual(agreed(), []);
});

members('forgets nothing that was written, or began to move, since it confirmed it', () => {
  for (const meanwhile of ['nothing', 'a write', 'a move']) {
    const { store, clock, sees, put, fence, agreed, forget } = member();
    put(deleted(1));
    clock.advance(10_000);
    fence();
    assert.deepEqual(agreed(), [0]);
    if (meanwhile === 'a write') put(recordOf(2));
    sees.isMoving = meanwhile === 'a move';
    forget();
    assert.equal(store.open(key).held === 'nothing', meanwhile === 'nothing');
  }
});

members('forgets nothing for a batch other than the last one it confirmed', () => {
  const { store, clock, put, fence, agreed, forget } = member();
  put(deleted(1));
  clock.advance(10_000);
  fence();
  assert.deepEqual(agreed(), [0]);
  forget(0);
  assert.notEqual(store.open(key).held, 'nothing', 'that one was of other keys');
});

members('confirms nothing while it sees the cluster otherwise than the leader does', () => {
  const { clock, sees, put, fence, agreed } = member();
  put(deleted(1));
  clock.advance(10_000);
  const asTheLeader = { ...sees };
  for (const otherwise of [
    { history: new Uint8Array(16).fill(1) },
    { version: 2 },
    { isMoving: true },
    { mayReturn: ['n3'] },
    { adoptedAtMs: undefined },
  ]) {
    Object.assign(sees, asTheLeader, otherwise);
    fence();
    assert.deepEqual(agreed(), [], Object.keys(otherwise).join());
  }
  Object.assign(sees, asTheLeader);
  fence();
  assert.deepEqual(agreed(), [0]);
});

members('that is an owner confirms what rests long enough, and since the round began', () => {
  for (const [writtenMs, askedMs, expected] of [
    [4000, 5001, [0]],
    [4998, 5001, []],
    [6000, 9000, []],
  ] as const) {
    const { clock, put, fence, agreed } = member();
    clock.advance(writtenMs);
    put(deleted(1));
    clock.advance(askedMs - writtenMs);
    fence();
    assert.deepEqual(agreed(), expected, `written at ${writtenMs} ms`);
  }
});

members('that is no owner confirms only what was not here since the round began', () => {
  for (const [atMs, expected] of [
    [1000, [0]],
    [6000, []],
  ] as const) {
    const { clock, put, fence, agreed } = member(leader);
    clock.advance(atMs);
    put(deleted(1));
    put('removed');
    clock.advance(10_000 - atMs);
    fence();
    assert.deepEqual(agreed(), expected, 'what it gave away may be under way');
  }
});

members.run();
