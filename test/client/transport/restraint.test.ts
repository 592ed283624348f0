/** What keeps a client from making a bad hour worse: when a node is left alone, and how many retries. */
import * as assert from 'node:assert/strict';
import { Breakers, RetryBudget } from '../../../src/client/transport/restraint.ts';
import { suite } from '../../suite.ts';

const restraint = suite('restraint');

restraint(
  'a node is left alone after five failures in a row, however many there were before',
  () => {
    const breakers = new Breakers({ monotonicMs: () => 0 }, undefined);
    const fail = (times: number): boolean => {
      for (let i = 0; i < times; i++) breakers.failed('a', 'ws://a:1');
      return breakers.isOpen('a');
    };
    for (let round = 0; round < 3; round++) {
      assert.equal(fail(4), false);
      breakers.served('a');
    }
    assert.equal(fail(5), true);
  },
);

restraint('a node that was down all night is asked again within 15 s', () => {
  let nowMs = 0;
  const breakers = new Breakers({ monotonicMs: () => nowMs }, undefined);
  while (nowMs < 8 * 3_600_000) {
    breakers.failed('a', 'ws://a:1');
    const untilMs = breakers.openUntilMs('a');
    assert.ok(untilMs - nowMs <= 15_000, `${untilMs - nowMs} ms`);
    nowMs = Math.max(nowMs, untilMs);
  }
});

restraint('a client makes fifty retries at once, however long it was busy or quiet', () => {
  const budget = new RetryBudget(0);
  const retriesAt = (nowMs: number): number => {
    let retries = 0;
    while (retries < 1000 && budget.spend(nowMs) === 'granted') retries += 1;
    return retries;
  };
  for (let operation = 0; operation < 1000; operation++) budget.earn();
  assert.equal(retriesAt(0), 50);
  assert.equal(retriesAt(3_600_000), 50);
});

restraint.run();
