/** The arithmetic by which a change is told from noise. */
import * as assert from 'node:assert/strict';
import { inPairs } from '../../bench/cluster/against.ts';
import { geometricMean, percentile, rounded } from '../../bench/support/numbers.ts';
import { suite } from '../suite.ts';

const numbers = suite('the arithmetic of benchmarks');

numbers('twice and half as much cancel out, and leave a large error', () => {
  const { mean, error = assert.fail() } = geometricMean([2, 0.5]);
  assert.deepEqual([rounded(mean, 9), rounded(error, 9)], [1, rounded(Math.LN2, 9)]);
});

numbers('equal ratios have no error, and of a single one none is known', () => {
  assert.equal(rounded(geometricMean([0.9, 0.9, 0.9]).error!, 9), 0);
  assert.equal(geometricMean([0.9]).error, undefined);
});

numbers('what the cluster started first takes more is no error of a comparison', () => {
  const starts = [1.04, 1 / 1.04, 1.04, 1 / 1.04].map((bias) => 0.9 * bias);
  const { mean, error = assert.fail() } = geometricMean(inPairs(starts));
  assert.deepEqual([rounded(mean, 9), rounded(error, 9)], [0.9, 0]);
});

numbers('of a thousand, only the highest lies beyond p99.9', () => {
  const falling = Array.from({ length: 1000 }, (_, i) => 1000 - i);
  assert.deepEqual(
    [0, 50, 99.9, 100].map((percent) => percentile(falling, percent)),
    [1, 500, 999, 1000],
  );
  assert.equal(percentile([], 50), NaN);
});

numbers.run();
