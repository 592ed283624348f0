/** What the marks of complete partitions keep across rings and restarts (RULES C7). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { keyOfText } from '../../../../src/core/base/ids.ts';
import type { NodeId } from '../../../../src/core/base/ids.ts';
import { RingView } from '../../../../src/node/runtime/ring/ring-view.ts';
import type { Ring } from '../../../../src/node/runtime/ring/rings.ts';
import { META } from '../../../../src/node/storage/meta/meta-rows.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { SimDisk } from '../../../../src/sim/runtime/disk.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { suite } from '../../../suite.ts';
import { A, B, C, D, E, P, node, register, ringOf } from '../../repair/streaming/rebuild-bench.ts';

const marks = suite('which partitions a node has whole');

marks('what a newcomer has lost it still knows in its next life', () => {
  const ring = ringOf([A, B, C], [A, D, E]);
  const disk = new SimDisk();
  const first = node(D, ring, disk);
  first.completeness.forget([P]);
  assert.ok(!first.rebuild.wants(E), 'a row, and no register');
  first.completeness.forgetAll();
  first.sync();
  const { rebuild, arrived, looks } = node(D, ring, disk);
  assert.ok(rebuild.wants(E));
  for (const peer of [A, B, C]) looks(peer, 'complete');
  assert.deepEqual(arrived, []);
  looks(E, 'incomplete');
  assert.deepEqual(arrived, [P]);
});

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
  assert.ok(seen({}), 'not strict');
  assert.ok(!seen({ register: 1, owners, next }));
  assert.ok(!seen({ register: version, owners: [A, B, D], next }), 'another of that version');
  assert.ok(!seen({ register: version, owners, next: [A, C, E] }), 'who steps in');
  assert.ok(!seen({ register: version, owners, next: [A, B, D] }), 'who goes');
});

marks('who owns a partition once more has to be filled once more', () => {
  const { rebuild, view, looks, isWhole } = node(A, ringOf([A, B, C], [A, B, C]));
  for (const peer of [B, C]) looks(peer, 'complete');
  assert.ok(isWhole());
  for (const owners of [
    [B, C, D],
    [A, B, C],
  ]) {
    view.replaceRing(ringOf(owners, owners));
    rebuild.ringChanged();
  }
  assert.ok(!isWhole(), 'it has given away what it held, and missed what came meanwhile');
});

marks.run();
