/** The headline's arithmetic, on servers whose CPU is known. */
import * as assert from 'node:assert/strict';
import { besideEchoes, costOf } from '../../bench/cluster/turns.ts';
import type { Turn } from '../../bench/cluster/turns.ts';
import { suite } from '../suite.ts';

const turns = suite('the cost of an operation in echoes');

const turn = (operations: number, seconds: number, echoMicroseconds: number): Turn => ({
  result: { operations },
  seconds,
  loopSeconds: seconds / 2,
  echoMicroseconds,
});

turns('includes what servers do after a turn, and nothing from before the first', async () => {
  let seconds = 100;
  const echoes = [10, 20, 40];
  const played = await besideEchoes(2, {
    operate: async () => {
      seconds += 3;
      return { operations: 1000 };
    },
    echo: async () => {
      seconds += 1;
      return echoes.shift()!;
    },
    spent: () => ({ seconds, loopSeconds: seconds / 2 }),
  });
  assert.deepEqual(played, [turn(1000, 4, 15), turn(1000, 4, 30)]);
});

turns('is not moved by a host that slows operations and echoes alike', () => {
  const { echoes, plusMinus } = costOf([turn(10_000, 1, 10), turn(5000, 1, 20)]);
  assert.deepEqual({ echoes, plusMinus }, { echoes: 10, plusMinus: 0 });
});

turns('counts a dear turn in full, and doubts the result for it', () => {
  const cheap = turn(10_000, 1, 10);
  assert.deepEqual(costOf([cheap, cheap, cheap, turn(10_000, 3, 10)]), {
    ...{ serverMicroseconds: 150, loopMicroseconds: 75, echoMicroseconds: 10 },
    // 10, 10, 10 and 30 echoes have a standard deviation of 10.
    ...{ echoes: 15, plusMinus: 5 },
  });
});

turns.run();
