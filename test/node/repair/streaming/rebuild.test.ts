/** Whose snapshots make a partition complete again, or a pending replica ready (RULES C4, C7). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import type { NodeId } from '../../../../src/core/base/ids.ts';
import type { Register } from '../../../../src/core/ring/registers.ts';
import type { Health } from '../../../../src/core/ring/suspicion.ts';
import { Snapshot, encodeViews } from '../../../../src/node/repair/streaming/snapshot.ts';
import { RingView } from '../../../../src/node/runtime/ring/ring-view.ts';
import { SimDisk } from '../../../../src/sim/runtime/disk.ts';
import { suite } from '../../../suite.ts';
import { A, B, C, D, E, P, node, ringOf } from './rebuild-bench.ts';

const rebuilds = suite('filling a partition');

rebuilds('an owner without its disk needs N - W + 1 complete owners, or all', () => {
  const first = node(A, ringOf([A, B, C], [A, B, C]));
  first.looks(B, 'complete');
  assert.ok(!first.isWhole());
  first.looks(C, 'complete');
  assert.ok(first.isWhole());
  const second = node(A, ringOf([A, B, C], [A, B, C], [C]));
  second.looks(B, 'incomplete');
  assert.ok(second.isWhole(), 'c is removed');
});

rebuilds('a newcomer where an owner has left needs as many as before', () => {
  const { looks, arrived } = node(D, ringOf([A, B], [A, B, D]));
  looks(A, 'complete');
  assert.deepEqual(arrived, [], 'b and who left may have acknowledged what a has not');
  looks(B, 'complete');
  assert.deepEqual(arrived, [P]);
});

rebuilds('an owner that is being refilled is none of the N - W + 1', () => {
  const { looks, arrived } = node(D, ringOf([A, B, C], [A, B, D]));
  looks(A, 'incomplete');
  looks(B, 'complete');
  assert.deepEqual(arrived, [], 'a may lack what only it and c acknowledged');
  looks(C, 'complete');
  assert.deepEqual(arrived, [P]);
});

rebuilds('where N was lowered, a newcomer needs as many as the owners until then call for', () => {
  const { looks, arrived } = node(D, { ...ringOf([A, B, C], [A, D]), n: 2 });
  looks(A, 'complete');
  assert.deepEqual(arrived, [], 'b and c may have acknowledged what a has not');
  looks(B, 'complete');
  assert.deepEqual(arrived, [P]);
});

rebuilds('the last owner to stay lets nobody go before it has what they alone acknowledged', () => {
  const { rebuild, view, looks, isWhole } = node(A, ringOf([A, B, C], [A, B, C]));
  for (const peer of [B, C]) looks(peer, 'complete');
  view.replaceRing(ringOf([A, B, C], [A]));
  rebuild.ringChanged();
  assert.ok(isWhole());
  assert.ok(!rebuild.canSpareLeavers(P));
  for (const peer of [B, C]) looks(peer, 'complete');
  assert.ok(rebuild.canSpareLeavers(P));
});

rebuilds('while its partition moves it also needs whoever may have stepped in long since', () => {
  for (const removed of [[], [C]]) {
    const ring = ringOf([A, B, C], [A, B, D], removed);
    const { rebuild, view, looks, isWhole } = node(A, ring);
    for (const peer of [B, C]) if (!removed.includes(peer)) looks(peer, 'complete');
    assert.ok(!isWhole());
    view.replaceHealth(new Map([[D, 'down']]), new Set());
    assert.deepEqual(rebuild.neededFor(P), [D], 'status says whom it waits for');
    assert.ok(rebuild.wants(D));
    looks(D, 'incomplete');
    assert.ok(isWhole());
    assert.ok(!rebuild.wants(D));
  }
});

rebuilds('an owner that gave a partition up for a damaged row needs no newcomer for it', () => {
  const { completeness, rebuild, looks, isWhole } = node(A, ringOf([A, B, C], [A, B, D]));
  completeness.forget([P]);
  for (const peer of [B, C]) looks(peer, 'complete');
  assert.ok(!isWhole(), 'it had lost more than that row');
  looks(D, 'complete');
  assert.ok(isWhole());
  completeness.forget([P]);
  assert.ok(!rebuild.wants(D));
  for (const peer of [B, C]) looks(peer, 'complete');
  assert.ok(isWhole());
  completeness.forgetAll();
  for (const peer of [B, C]) looks(peer, 'complete');
  assert.ok(!isWhole(), 'registers may be lost, too');
});

rebuilds('a new ring is not digested for partitions without a snapshot', () => {
  const { completeness, rebuild, view } = node(A, ringOf([A, B, C], [A, B, C]));
  view.seenAs = () => assert.fail('digested');
  rebuild.ringChanged();
  assert.deepEqual(completeness.missing(), [P]);
});

rebuilds('a snapshot taken for another register or history is taken again', () => {
  const before = ringOf([A, B, C], [A, B, D]);
  const { rebuild, view, looks, arrived } = node(D, before);
  looks(A, 'complete');
  const event = { lamport: 2, issuer: A, sequence: 1, issuedAtMs: 0 };
  view.replaceRing({ ...before, history: [{ ...event, type: 'set-weight', node: D, weight: 1 }] });
  rebuild.ringChanged();
  assert.ok(rebuild.wants(A));
  looks(B, 'complete');
  assert.deepEqual(arrived, []);
  looks(A, 'complete');
  assert.deepEqual(arrived, [P]);
});

rebuilds('a newcomer waits for no other newcomer, unless it has lost something', () => {
  const { completeness, rebuild, arrived, looks } = node(D, ringOf([A, B, C], [A, D, E]));
  assert.ok(!rebuild.wants(E));
  looks(A, 'complete');
  assert.deepEqual(arrived, []);
  looks(B, 'complete');
  assert.deepEqual(arrived, [P]);
  completeness.forgetAll();
  assert.ok(rebuild.wants(E));
  for (const peer of [A, B, C]) looks(peer, 'complete');
  assert.deepEqual(arrived, [P], 'it may have stepped in before, and e after it');
  looks(E, 'incomplete');
  assert.deepEqual(arrived, [P, P]);
});

rebuilds('nor after it has stepped in, though the history changed meanwhile', () => {
  const before = ringOf([A, B, C], [A, D, E]);
  const { rebuild, view, looks, arrived, isWhole } = node(D, before);
  for (const peer of [A, B]) looks(peer, 'complete');
  assert.deepEqual(arrived, [P]);
  const event = { lamport: 2, issuer: A, sequence: 1, issuedAtMs: 0 };
  const history = [{ ...event, type: 'set-weight', node: A, weight: 1 }] as const;
  view.replaceRing({ ...before, history });
  rebuild.ringChanged();
  view.replaceRing({ ...ringOf([A, B, D], [A, D, E]), history });
  rebuild.ringChanged();
  assert.ok(!isWhole(), 'what it looked through was for another ring');
  for (const peer of [A, B]) looks(peer, 'complete');
  assert.ok(isWhole(), 'e may be down');
});

rebuilds('a newcomer steps in only when it is its turn', () => {
  const { rebuild, view, looks, arrived } = node(E, ringOf([A, B, C], [A, D, E]));
  for (const peer of [A, B, C]) looks(peer, 'complete');
  assert.deepEqual(arrived, []);
  view.replaceRing(ringOf([A, B, D], [A, D, E]));
  rebuild.ringChanged();
  for (const peer of [A, B]) looks(peer, 'complete');
  assert.deepEqual(arrived, [P]);
});

rebuilds(
  'nor does it wait for more than others once all were found to know just what it knows',
  () => {
    const members = [A, B, C, D, E].map((id) => ({ id, seat: id, zone: '', weight: 1 }));
    const ring = { ...ringOf([A, B, C], [A, D, E]), members };
    const disk = new SimDisk();
    const { completeness, rebuild, looks, arrived, sync } = node(D, ring, disk);
    completeness.forgetAll();
    const foundEqual = (...peers: readonly NodeId[]): void => {
      for (const peer of peers) {
        completeness.foundEqual(peer, 'history');
        completeness.foundEqual(peer, 'registers');
      }
    };
    foundEqual(A, B, C);
    rebuild.ringChanged();
    foundEqual(E);
    assert.ok(rebuild.wants(E), 'what the others know now is another thing');
    for (const knowledge of ['history', 'registers'] as const) {
      rebuild.ringChanged();
      for (const peer of [A, B, C, E]) completeness.foundEqual(peer, knowledge);
      assert.ok(rebuild.wants(E), `no more than the ${knowledge}`);
    }
    for (const peer of [A, B]) looks(peer, 'complete');
    assert.deepEqual(arrived, []);
    foundEqual(A, B, C, E);
    assert.deepEqual(arrived, [P], 'e may be down from here on');
    sync();
    assert.ok(!node(D, ring, disk).rebuild.wants(E), 'in its next life, too');
  },
);

rebuilds('who sees another register or target than the peer counts no snapshot of it', () => {
  const seen = (entry: Register, target: readonly NodeId[]) =>
    new RingView(A, nodeDigest, {
      ...ringOf(entry.owners, target),
      registers: new Map([[P, entry]]),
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
});

rebuilds('what was looked through before a loss is looked through again', () => {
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

rebuilds('who leaves is let go once all that stay have said that they lack nothing', () => {
  const { completeness, rebuild, view, looks } = node(A, ringOf([A, B, C, D], [A, B, D]));
  const canGo = () => rebuild.canSpareLeavers(P);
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

rebuilds('a newcomer that steps in is whole at once', () => {
  const { rebuild, view, looks, isWhole } = node(D, ringOf([A, B, C], [A, B, D]));
  for (const peer of [A, B]) looks(peer, 'complete');
  view.replaceRing(ringOf([A, B, D], [A, B, D]));
  rebuild.ringChanged();
  assert.ok(isWhole());
});

rebuilds(
  'a newcomer that loses something before it has stepped in is not whole as an owner',
  () => {
    const { completeness, rebuild, view, looks, arrived, isWhole } = node(
      D,
      ringOf([A, B, C], [A, B, D]),
    );
    for (const peer of [A, B]) looks(peer, 'complete');
    assert.deepEqual(arrived, [P]);
    completeness.forget([P]);
    view.replaceRing(ringOf([A, B, D], [A, B, D]));
    rebuild.ringChanged();
    assert.ok(!isWhole());
  },
);

rebuilds('paused moves hold back a pending replica, on both sides, but not a wiped owner', () => {
  const ring = ringOf([A, B, C], [A, B, D]);
  const [pending, wiped, complete] = [node(D, ring), node(A, ring), node(B, ring)];
  complete.completeness.markComplete([P]);
  assert.ok(pending.rebuild.wants(A) && !pending.rebuild.isPaused(P, A));
  for (const { moves } of [pending, wiped, complete]) moves.arePaused = true;
  assert.ok(!pending.rebuild.wants(A) && pending.rebuild.isPaused(P, A));
  assert.ok(complete.rebuild.isPaused(P, D));
  assert.ok(!complete.rebuild.isPaused(P, A), 'two owners still compare');
  assert.ok(wiped.rebuild.wants(D) && !wiped.rebuild.isPaused(P, D));
});

rebuilds('a complete owner leaves the work to a peer that fills itself', () => {
  const { completeness, rebuild } = node(A, ringOf([A, B, C], [A, B, C]));
  assert.ok(!rebuild.isLeftToPeer({ partition: P, complete: false }), 'both are incomplete');
  completeness.markComplete([P]);
  assert.ok(rebuild.isLeftToPeer({ partition: P, complete: false }));
  assert.ok(!rebuild.isLeftToPeer({ partition: P, complete: true }));
});

rebuilds.run();
