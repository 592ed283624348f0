import * as assert from 'node:assert/strict';
import { Shedding } from '../../../src/core/load/shedding.ts';
import { suite } from '../../suite.ts';

const shedding = suite('shedding load');

/** Returns when shedding begins, for a queue that 100 requests leave in each 50 ms. */
const beginsAtMs = (lengthAt) => {
  const it = new Shedding();
  it.queueFormed(0);
  for (let ms = 50; ms < 10_000; ms += 50) {
    for (let left = 0; left < 100; left++) it.departed();
    it.observe(ms, lengthAt(ms));
    if (it.refuses(ms)) return ms;
  }
  return undefined;
};

shedding('a queue that grows is overload, and one that shrinks or stays level is not', () => {
  const lengths = [(ms) => 4 * ms, (ms) => ms, (ms) => 20_000 - 2 * ms, (ms) => 700 + (ms % 150)];
  assert.deepEqual(lengths.map(beginsAtMs), [200, 450, undefined, undefined]);
});

shedding('each relapse lasts longer, and a calm second ends it', () => {
  const it = new Shedding();
  it.queueFormed(0);
  it.timedOut(500);
  assert.equal(it.refuses(500), false);
  let nowMs = 1000;
  const periodMs = () => {
    const fromMs = nowMs;
    it.timedOut(nowMs);
    while (it.refuses(nowMs)) nowMs += 100;
    return nowMs - fromMs;
  };
  assert.deepEqual(Array.from({ length: 5 }, periodMs), [1000, 4000, 16_000, 64_000, 64_000]);
  it.timedOut(nowMs);
  assert.equal(it.refuses((nowMs += 1000)), false);
  assert.equal(periodMs(), 1000);
});

shedding.run();
