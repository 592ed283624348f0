import * as assert from 'node:assert/strict';
import { warmUntilLevel } from '../../bench/support/warm-up.ts';
import { suite } from '../suite.ts';

const warmUp = suite('bench: the warm-up');

const turnsOf = async (rateAt) => {
  let turns = 0;
  await warmUntilLevel(async () => rateAt(turns++));
  return turns;
};

warmUp('it ends three turns after the last rise, and outlasts a dip', async () => {
  assert.equal(await turnsOf(() => 100), 4);
  assert.equal(await turnsOf((turn) => [100, 200, 150, 190, 300][turn] ?? 305), 8);
});

warmUp('a slow, steady rise keeps it going, up to its bound', async () => {
  assert.equal(await turnsOf((turn) => 1.02 ** turn), 20);
});

warmUp.run();
