/** The benchmarks choose keys as YCSB does, or their figures could not be set beside others. */
import * as assert from 'node:assert/strict';
import { sum } from '../../bench/support/numbers.ts';
import { chooserOf, seeded } from '../../bench/support/random.ts';
import type { KeyChoice } from '../../bench/support/random.ts';
import { suite } from '../suite.ts';

const KEYS = 10_000;
const DRAWS = 300_000;

/** The share of the draws that each key got, in percent. */
const sharesOf = (choice: KeyChoice): number[] => {
  const choose = chooserOf(choice, seeded(1));
  const shares = new Array<number>(KEYS).fill(0);
  for (let i = 0; i < DRAWS; i++) shares[choose(KEYS)]! += 100 / DRAWS;
  return shares;
};

const assertNear = (found: number, wanted: number): void =>
  assert.ok(Math.abs(found / wanted - 1) < 0.05, `${found} is not near ${wanted}`);

const choices = suite('choices of keys');

choices('zipfian: the first key gets 3.8 %, the first ten 11.8 %, and every key something', () => {
  const shares = sharesOf('zipfian').sort((a, b) => b - a);
  assertNear(shares[0]!, 3.8);
  assertNear(sum(shares.slice(0, 10)), 11.8);
  assert.ok(shares.at(-1)! > 0);
});

choices('latest: the newest key gets a tenth, the one before it half of that', () => {
  const shares = sharesOf('latest');
  assertNear(shares.at(-1)!, 9.8);
  assertNear(shares.at(-2)!, 4.9);
});

choices.run();
