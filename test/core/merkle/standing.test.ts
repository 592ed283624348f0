/** Which comparisons count towards having caught up (RULES C11). */
import * as assert from 'node:assert/strict';
import {
  longestWaiting,
  withApart,
  withSettled,
  withShared,
  withTry,
} from '../../../src/core/merkle/standing.ts';
import { suite } from '../../suite.ts';

const standing = suite('standings with co-owners');

const sharing = (shared) => new Map(Object.entries(shared));
const STARTED = withShared(new Map(), sharing({ a: [0, 1], b: [1] }), 10);
const settled = (before, partitions, begunAtMs) =>
  withSettled(before, { peer: 'a', partitions, begunAtMs });

standing('comparisons add up, unless they began before the two fell apart', () => {
  assert.deepEqual(settled(STARTED, [0, 1], 9).get('a').open, [0, 1]);
  const caughtUp = settled(settled(STARTED, [0], 10), [1], 12);
  assert.deepEqual([caughtUp.get('a').open, caughtUp.get('a').settledAtMs], [[], 12]);
  assert.deepEqual(caughtUp.get('b').open, [1]);
  const { open, behindSinceMs } = settled(withApart(caughtUp, ['a'], 20), [0], 19).get('a');
  assert.deepEqual([open, behindSinceMs], [[0, 1], 20]);
});

standing('a partition is open when it is newly shared, also for the second time', () => {
  const lost = withShared(settled(STARTED, [0, 1], 10), sharing({ a: [1] }), 20);
  assert.deepEqual([[...lost.keys()], lost.get('a').open], [['a'], []]);
  assert.deepEqual(withShared(lost, sharing({ a: [0, 1] }), 30).get('a').open, [0]);
});

standing('a co-owner that keeps failing leaves the others their turn', () => {
  assert.equal(longestWaiting(STARTED, ['a', 'b'], 9), undefined);
  assert.equal(longestWaiting(withTry(STARTED, 'a', 20), ['a', 'b'], 30), 'b');
});

standing.run();
