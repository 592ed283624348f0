/** Whose snapshots make a partition whole again, or a newcomer ready to step in (RULES C4, C7). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../src/adapters/node-digest.ts';
import { keyOfText, nodeId, partitionId } from '../../../src/core/base/ids.ts';
import type { NodeId } from '../../../src/core/base/ids.ts';
import type { Register } from '../../../src/core/ring/registers.ts';
import type { Health } from '../../../src/core/ring/suspicion.ts';
import { Snapshot, encodeViews } from '../../../src/node/streaming/snapshot.ts';
import { NO_RING, RingView } from '../../../src/node/ring/ring-view.ts';
import type { Ring } from '../../../src/node/ring/ring-view.ts';
import { Completeness } from '../../../src/node/replica/completeness.ts';
import { META } from '../../../src/node/storage/meta-rows.ts';
import type { RecordStore } from '../../../src/node/storage/record-store.ts';
import type { StorageOp } from '../../../src/ports/storage.ts';
import { LifeClock, WorldClock } from '../../../src/sim/runtime/clock.ts';
import { SimDisk } from '../../../src/sim/runtime/disk.ts';
import { randomStream } from '../../../src/sim/runtime/random.ts';
import { suite } from '../../suite.ts';

const marks = suite('which partitions a node has whole');

const P = partitionId(0);
const [A, B, C, D, E] = ['a', 'b', 'c', 'd', 'e'].map((id) => nodeId(id)) as [
  NodeId,
  NodeId,
  NodeId,
  NodeId,
  NodeId,
];

const ringOf = (owners: readonly NodeId[], target: readonly NodeId[], removed: NodeId[] = []) => ({
  ...NO_RING,
  ...{ table: [owners], target: [target], n: 3 },
  removed: removed.map((id) => ({ id, how: 'removed' })) as unknown as Ring['removed'],
});

const register = (...owners: readonly NodeId[]): Register => ({ version: 2, owners });

/** One life of a node, on an empty disk unless it is given one. */
const node = (self: NodeId, ring: Ring, disk = new SimDisk()) => {
  const arrived: number[] = [];
  const view = new RingView(self, nodeDigest, ring);
  const clock = new WorldClock();
  const storage = disk.open(new LifeClock(clock), randomStream(1, 'disk'));
  const written: StorageOp[] = [];
  const completeness = new Completeness({
    self,
    ring: view,
    storage,
    store: {
      change: (make: () => void) => make(),
      putMeta: (key: Uint8Array, value: Uint8Array) =>
        written.push({ type: 'put', table: 'meta', key, value }),
      whenAllDurable: () => storage.commit(written.splice(0), () => undefined),
    } as unknown as RecordStore,
    trace: { log: () => undefined },
    defaultW: 2,
    movesArePaused: () => false,
    filled: (partitions) => arrived.push(...partitions),
    lost: () => undefined,
  });
  const looks = (peer: NodeId, how: 'complete' | 'incomplete') =>
    completeness.recordSnapshots([P], peer, () => how === 'complete');
  const isWhole = () => completeness.isComplete(P);
  return { completeness, view, arrived, looks, isWhole, sync: () => clock.advance(100) };
};

marks('an owner without its disk needs N - W + 1 complete owners, or all', () => {
  const first = node(A, ringOf([A, B, C], [A, B, C]));
  first.looks(B, 'complete');
  assert.ok(!first.isWhole());
  first.looks(C, 'complete');
  assert.ok(first.isWhole());
  const second = node(A, ringOf([A, B, C], [A, B, C], [C]));
  second.looks(B, 'incomplete');
  assert.ok(second.isWhole(), 'c is removed');
});

marks('a newcomer where an owner has left needs as many as before', () => {
  const { looks, arrived } = node(D, ringOf([A, B], [A, B, D]));
  looks(A, 'complete');
  assert.deepEqual(arrived, [], 'b and who left may have acknowledged what a has not');
  looks(B, 'complete');
  assert.deepEqual(arrived, [P]);
});

marks('an owner that is being refilled is none of the N - W + 1', () => {
  const { looks, arrived } = node(D, ringOf([A, B, C], [A, B, D]));
  looks(A, 'incomplete');
  looks(B, 'complete');
  assert.deepEqual(arrived, [], 'a may lack what only it and c acknowledged');
  looks(C, 'complete');
  assert.deepEqual(arrived, [P]);
});

marks('where N was lowered, a newcomer needs as many as the owners until then call for', () => {
  const { looks, arrived } = node(D, { ...ringOf([A, B, C], [A, D]), n: 2 });
  looks(A, 'complete');
  assert.deepEqual(arrived, [], 'b and c may have acknowledged what a has not');
  looks(B, 'complete');
  assert.deepEqual(arrived, [P]);
});

marks('the last owner to stay lets nobody go before it has what they alone acknowledged', () => {
  const { completeness, view, looks, isWhole } = node(A, ringOf([A, B, C], [A, B, C]));
  for (const peer of [B, C]) looks(peer, 'complete');
  view.replaceRing(ringOf([A, B, C], [A]));
  completeness.ringChanged();
  assert.ok(isWhole());
  assert.ok(!completeness.canSpareLeavers(P));
  for (const peer of [B, C]) looks(peer, 'complete');
  assert.ok(completeness.canSpareLeavers(P));
});

marks('while its partition moves it also needs whoever may have stepped in long since', () => {
  for (const removed of [[], [C]]) {
    const ring = ringOf([A, B, C], [A, B, D], removed);
    const { completeness, view, looks, isWhole } = node(A, ring);
    for (const peer of [B, C]) if (!removed.includes(peer)) looks(peer, 'complete');
    assert.ok(!isWhole());
    view.replaceHealth(new Map([[D, 'down']]), new Set());
    assert.deepEqual(completeness.neededFor(P), [D], 'status says whom it waits for');
    assert.ok(completeness.wants(D));
    looks(D, 'incomplete');
    assert.ok(isWhole());
    assert.ok(!completeness.wants(D));
  }
});

marks('an owner that gave a partition up for a damaged row needs no newcomer for it', () => {
  const { completeness, looks, isWhole } = node(A, ringOf([A, B, C], [A, B, D]));
  completeness.forget([P]);
  for (const peer of [B, C]) looks(peer, 'complete');
  assert.ok(!isWhole(), 'it had lost more than that row');
  looks(D, 'complete');
  assert.ok(isWhole());
  completeness.forget([P]);
  assert.ok(!completeness.wants(D));
  for (const peer of [B, C]) looks(peer, 'complete');
  assert.ok(isWhole());
  completeness.forgetAll();
  for (const peer of [B, C]) looks(peer, 'complete');
  assert.ok(!isWhole(), 'registers may be lost, too');
});

marks('a new ring is not digested for partitions without a snapshot', () => {
  const { completeness, view } = node(A, ringOf([A, B, C], [A, B, C]));
  view.seenAs = () => assert.fail('digested');
  completeness.ringChanged();
  assert.deepEqual(completeness.missing(), [P]);
});

marks('a snapshot taken for another register or history is taken again', () => {
  const before = ringOf([A, B, C], [A, B, D]);
  const { completeness, view, looks, arrived } = node(D, before);
  looks(A, 'complete');
  const event = { lamport: 2, issuer: A, sequence: 1, issuedAtMs: 0 };
  view.replaceRing({ ...before, history: [{ ...event, type: 'set-weight', node: D, weight: 1 }] });
  completeness.ringChanged();
  assert.ok(completeness.wants(A));
  looks(B, 'complete');
  assert.deepEqual(arrived, []);
  looks(A, 'complete');
  assert.deepEqual(arrived, [P]);
});

marks('a newcomer waits for no other newcomer, unless it has lost something', () => {
  const { completeness, arrived, looks } = node(D, ringOf([A, B, C], [A, D, E]));
  assert.ok(!completeness.wants(E));
  looks(A, 'complete');
  assert.deepEqual(arrived, []);
  looks(B, 'complete');
  assert.deepEqual(arrived, [P]);
  completeness.forgetAll();
  assert.ok(completeness.wants(E));
  for (const peer of [A, B, C]) looks(peer, 'complete');
  assert.deepEqual(arrived, [P], 'it may have stepped in before, and e after it');
  looks(E, 'incomplete');
  assert.deepEqual(arrived, [P, P]);
});

marks('nor after it has stepped in, though the history changed meanwhile', () => {
  const before = ringOf([A, B, C], [A, D, E]);
  const { completeness, view, looks, arrived, isWhole } = node(D, before);
  for (const peer of [A, B]) looks(peer, 'complete');
  assert.deepEqual(arrived, [P]);
  const event = { lamport: 2, issuer: A, sequence: 1, issuedAtMs: 0 };
  const history = [{ ...event, type: 'set-weight', node: A, weight: 1 }] as const;
  view.replaceRing({ ...before, history });
  completeness.ringChanged();
  view.replaceRing({ ...ringOf([A, B, D], [A, D, E]), history });
  completeness.ringChanged();
  assert.ok(!isWhole(), 'what it looked through was for another ring');
  for (const peer of [A, B]) looks(peer, 'complete');
  assert.ok(isWhole(), 'e may be down');
});

marks('a newcomer steps in only when it is its turn', () => {
  const { completeness, view, looks, arrived } = node(E, ringOf([A, B, C], [A, D, E]));
  for (const peer of [A, B, C]) looks(peer, 'complete');
  assert.deepEqual(arrived, []);
  view.replaceRing(ringOf([A, B, D], [A, D, E]));
  completeness.ringChanged();
  for (const peer of [A, B]) looks(peer, 'complete');
  assert.deepEqual(arrived, [P]);
});

marks('what a newcomer has lost it still knows in its next life', () => {
  const ring = ringOf([A, B, C], [A, D, E]);
  const disk = new SimDisk();
  const first = node(D, ring, disk);
  first.completeness.forget([P]);
  assert.ok(!first.completeness.wants(E), 'a row, and no register');
  first.completeness.forgetAll();
  first.sync();
  const { completeness, arrived, looks } = node(D, ring, disk);
  assert.ok(completeness.wants(E));
  for (const peer of [A, B, C]) looks(peer, 'complete');
  assert.deepEqual(arrived, []);
  looks(E, 'incomplete');
  assert.deepEqual(arrived, [P]);
});

marks(
  'nor does it wait for more than others once all were found to know just what it knows',
  () => {
    const members = [A, B, C, D, E].map((id) => ({ id, seat: id, zone: '', weight: 1 }));
    const ring = { ...ringOf([A, B, C], [A, D, E]), members };
    const disk = new SimDisk();
    const { completeness, looks, arrived, sync } = node(D, ring, disk);
    completeness.forgetAll();
    const foundEqual = (...peers: readonly NodeId[]): void => {
      for (const peer of peers) {
        completeness.foundEqual(peer, 'history');
        completeness.foundEqual(peer, 'registers');
      }
    };
    foundEqual(A, B, C);
    completeness.ringChanged();
    foundEqual(E);
    assert.ok(completeness.wants(E), 'what the others know now is another thing');
    for (const knowledge of ['history', 'registers'] as const) {
      completeness.ringChanged();
      for (const peer of [A, B, C, E]) completeness.foundEqual(peer, knowledge);
      assert.ok(completeness.wants(E), `no more than the ${knowledge}`);
    }
    for (const peer of [A, B]) looks(peer, 'complete');
    assert.deepEqual(arrived, []);
    foundEqual(A, B, C, E);
    assert.deepEqual(arrived, [P], 'e may be down from here on');
    sync();
    assert.ok(!node(D, ring, disk).completeness.wants(E), 'in its next life, too');
  },
);

marks('a node that never lost anything has no row that an earlier release takes for a loss', () => {
  const disk = new SimDisk();
  const { completeness, looks, isWhole, sync } = node(A, ringOf([A, B, C], [A, B, C]), disk);
  completeness.begin();
  for (const peer of [B, C]) looks(peer, 'complete');
  assert.ok(isWhole());
  sync();
  const storage = disk.open(new LifeClock(new WorldClock()), randomStream(2, 'disk'));
  assert.ok(storage.get('meta', META.complete) !== undefined);
  assert.equal(storage.get('meta', META.lost), undefined);
});

marks('who sees another register or target than the peer counts no snapshot of it', () => {
  const seen = (register: Register, target: readonly NodeId[]) =>
    new RingView(A, nodeDigest, {
      ...ringOf(register.owners, target),
      registers: new Map([[P, register]]),
    });
  const ours = seen({ version: 2, owners: [A, B, D] }, [A, B, D]);
  const roots = [{ partition: P, root: 1n, complete: true }];
  const counts = (views: Uint8Array | undefined) => {
    const counted: number[] = [];
    const store = { whenAllDurable: (task: () => void) => task() };
    const snapshot = new Snapshot(
      { ring: ours, store, completeness: { losses: 0 } },
      (partitions) => counted.push(...partitions),
    );
    snapshot.offered(roots, views);
    snapshot.received([P]);
    return counted.includes(P);
  };
  const differs = (view: RingView) => !counts(encodeViews(view, roots));
  assert.ok(!differs(ours));
  assert.ok(!differs(seen({ version: 2, owners: [D, A, B] }, [B, D, A])), 'in any order');
  assert.ok(differs(seen({ version: 1, owners: [A, B, D] }, [A, B, D])), 'the version');
  assert.ok(differs(seen({ version: 2, owners: [A, B, C] }, [A, B, D])), 'the owners');
  assert.ok(differs(seen({ version: 2, owners: [A, B, D] }, [A, B, E])), 'the target');
  assert.ok(!counts(new Uint8Array()), 'it says too little');
  assert.ok(counts(undefined), 'an older node');
});

marks('the partitions of each node are counted once for a ring, however many ask', () => {
  let looks = 0;
  const counted = (owners: readonly NodeId[]): Ring => ({
    ...ringOf(owners, owners),
    get table() {
      looks += 1;
      return [owners, owners];
    },
  });
  const view = new RingView(A, nodeDigest, counted([A, B, C]));
  const owned = () => [A, B, C, D].map((id) => view.partitionsOf(id));
  assert.deepEqual([owned(), owned()], Array(2).fill([2, 2, 2, 0]));
  assert.equal(looks, 1);
  view.replaceRing(counted([A, B, D]));
  assert.deepEqual(owned(), [2, 2, 0, 2]);
});

marks('a strict write counts under the same register and the same next step only', () => {
  const key = keyOfText('k');
  const ring = { ...ringOf([A, B, C], [A, D, E]), registers: new Map([[P, register(A, B, C)]]) };
  const seen = (said: Parameters<RingView['isSeenAs']>[1]) =>
    new RingView(A, nodeDigest, ring).isSeenAs(key, said);
  const [version, owners, next] = [2, [C, B, A], [D, A, C]];
  assert.ok(seen({ register: version, owners, next }));
  assert.ok(seen({ register: version }), 'an older node');
  assert.ok(seen({}), 'not strict');
  assert.ok(!seen({ register: 1, owners, next }));
  assert.ok(!seen({ register: version, owners: [A, B, D], next }), 'another of that version');
  assert.ok(!seen({ register: version, owners, next: [A, C, E] }), 'who steps in');
  assert.ok(!seen({ register: version, owners, next: [A, B, D] }), 'who goes');
});

marks('who owns a partition once more has to be filled once more', () => {
  const { completeness, view, looks, isWhole } = node(A, ringOf([A, B, C], [A, B, C]));
  for (const peer of [B, C]) looks(peer, 'complete');
  assert.ok(isWhole());
  for (const owners of [
    [B, C, D],
    [A, B, C],
  ]) {
    view.replaceRing(ringOf(owners, owners));
    completeness.ringChanged();
  }
  assert.ok(!isWhole(), 'it has given away what it held, and missed what came meanwhile');
});

marks('what was looked through before a loss is looked through again', () => {
  const { completeness, looks, isWhole } = node(A, ringOf([A, B, C], [A, B, C]));
  looks(B, 'complete');
  const { losses } = completeness;
  completeness.forget([P]);
  assert.ok(completeness.losses > losses, 'an exchange under way has to notice');
  looks(C, 'complete');
  assert.ok(!isWhole());
  looks(B, 'complete');
  assert.ok(isWhole());
});

marks('who leaves is let go once all that stay have said that they lack nothing', () => {
  const { completeness, view, looks } = node(A, ringOf([A, B, C, D], [A, B, D]));
  const canGo = () => completeness.canSpareLeavers(P);
  const say = (peer: NodeId, lacks: 'it' | 'nothing') =>
    completeness.heard(peer, {
      type: 'lacking',
      partitions: Uint8Array.of(Number(lacks === 'it')),
    });
  const seeAs = (health: Health) =>
    view.replaceHealth(new Map([B, C, D].map((peer) => [peer, health])), new Set());
  seeAs('healthy');
  for (const peer of [B, D]) say(peer, 'nothing');
  assert.ok(!canGo(), 'this node is not whole itself');
  for (const peer of [B, C, D]) looks(peer, 'complete');
  assert.ok(canGo());
  say(D, 'it');
  assert.ok(!canGo());
  say(D, 'nothing');
  completeness.met(D);
  assert.ok(!canGo(), 'it may have lost its disk since');
  say(D, 'nothing');
  assert.ok(canGo());
  seeAs('down');
  assert.ok(!canGo());
  view.replaceRing(ringOf([A, B, C, D], [A, B, D], [C]));
  assert.ok(canGo(), 'c is dead: nobody waits for it');
});

marks('a newcomer that steps in is whole at once', () => {
  const { completeness, view, looks, isWhole } = node(D, ringOf([A, B, C], [A, B, D]));
  for (const peer of [A, B]) looks(peer, 'complete');
  view.replaceRing(ringOf([A, B, D], [A, B, D]));
  completeness.ringChanged();
  assert.ok(isWhole());
});

marks('a newcomer that loses something before it has stepped in is not whole as an owner', () => {
  const { completeness, view, looks, arrived, isWhole } = node(D, ringOf([A, B, C], [A, B, D]));
  for (const peer of [A, B]) looks(peer, 'complete');
  assert.deepEqual(arrived, [P]);
  completeness.forget([P]);
  view.replaceRing(ringOf([A, B, D], [A, B, D]));
  completeness.ringChanged();
  assert.ok(!isWhole());
});

marks.run();
