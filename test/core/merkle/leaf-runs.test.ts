/** Which runs of leaves a stream reads as one. */
import * as assert from 'node:assert/strict';
import { joinedRuns } from '../../../src/core/merkle/leaf-runs.ts';
import { LEAVES } from '../../../src/core/merkle/merkle.ts';
import { suite } from '../../suite.ts';

const runs = suite('runs of leaves');

const everyFourth = (length) => Array.from({ length }, (_, at) => ({ first: 4 * at, count: 1 }));
const leavesWithEmpty = (count) => Array.from({ length: LEAVES }, (_, at) => BigInt(at >= count));

runs('many are joined where few rows lie between them', () => {
  assert.deepEqual(joinedRuns(everyFourth(100), leavesWithEmpty(200)), [{ first: 0, count: 397 }]);
});

runs('they stay apart if leaves are large, or if they are few', () => {
  assert.deepEqual(joinedRuns(everyFourth(100), leavesWithEmpty(0)), everyFourth(100));
  assert.deepEqual(joinedRuns(everyFourth(10), leavesWithEmpty(200)), everyFourth(10));
});

runs.run();
