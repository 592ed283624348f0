/** The arithmetic by which a change is told from noise. */
import * as assert from 'node:assert/strict';
import { geometricMean, rounded } from '../../bench/support/numbers.ts';
import { suite } from '../suite.ts';

const numbers = suite('ratios of several starts');

numbers('twice and half as much cancel out, and leave a large error', () => {
  const { mean, error = assert.fail() } = geometricMean([2, 0.5]);
  assert.deepEqual([rounded(mean, 9), rounded(error, 9)], [1, rounded(Math.LN2, 9)]);
});

numbers('equal ratios have no error, and of a single one none is known', () => {
  assert.equal(rounded(geometricMean([0.9, 0.9, 0.9]).error!, 9), 0);
  assert.equal(geometricMean([0.9]).error, undefined);
});

numbers.run();
