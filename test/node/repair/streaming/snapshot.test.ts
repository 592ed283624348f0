/** When a snapshot counts, and when it is void (RULES C3, C4). */
import * as assert from 'node:assert/strict';
import { partitionId } from '../../../../src/core/base/ids.ts';
import { Snapshot, encodeViews } from '../../../../src/node/repair/streaming/snapshot.ts';
import { suite } from '../../../suite.ts';

const snapshots = suite('a snapshot');
const [P, Q] = [partitionId(0), partitionId(1)];
const OFFER = [
  { partition: P, complete: true },
  { partition: Q, complete: false },
];

/** A snapshot of two partitions. This node sees the ring of each as 7. */
const begun = (sourceView: (partition: number) => bigint = () => 7n) => {
  const views = [7n, 7n];
  const completeness = { losses: 3 };
  const waiting: (() => void)[] = [];
  const counted: [number, boolean][] = [];
  const snapshot = new Snapshot(
    {
      completeness,
      ring: { seenAs: (partition) => views[partition]! },
      store: { whenAllDurable: (task) => void waiting.push(task) },
    },
    (partitions, isComplete) => {
      for (const partition of partitions) counted.push([partition, isComplete(partition)]);
    },
  );
  snapshot.offered(OFFER, encodeViews({ seenAs: sourceView }, OFFER));
  const commit = () => {
    for (const task of waiting.splice(0)) task();
    return counted;
  };
  return { snapshot, views, completeness, counted, commit };
};

snapshots('counts once its records are durable, and says where the source was complete', () => {
  const { snapshot, counted, commit } = begun();
  snapshot.received([P, Q]);
  assert.equal(counted.length, 0);
  assert.deepEqual(commit(), [
    [P, true],
    [Q, false],
  ]);
});

snapshots('is void for a partition whose ring the source saw differently', () => {
  const { snapshot, commit } = begun((partition) => (partition === Q ? 8n : 7n));
  snapshot.received([P, Q]);
  assert.deepEqual(commit(), [[P, true]]);
});

snapshots('is void for a partition whose ring changes before the commit', () => {
  const { snapshot, views, commit } = begun();
  snapshot.received([P, Q]);
  views[P] = 8n;
  assert.deepEqual(commit(), [[Q, false]]);
});

snapshots('is void if this node loses records before the commit', () => {
  const { snapshot, completeness, commit } = begun();
  snapshot.received([P, Q]);
  completeness.losses += 1;
  assert.deepEqual(commit(), []);
});

snapshots('counts what was received before records were skipped, and nothing after', () => {
  const { snapshot, commit } = begun();
  snapshot.received([P]);
  snapshot.skipped();
  snapshot.received([Q]);
  assert.deepEqual(commit(), [[P, true]]);
});

snapshots('counts as one of an incomplete source if the source loses records', () => {
  const { snapshot, commit } = begun();
  snapshot.sourceIncomplete(P);
  snapshot.received([P]);
  assert.deepEqual(commit(), [[P, false]]);
});

snapshots('does not count for a partition that was not offered', () => {
  const { snapshot, views, commit } = begun();
  views.push(7n);
  snapshot.received([partitionId(2)]);
  assert.deepEqual(commit(), []);
});

snapshots.run();
