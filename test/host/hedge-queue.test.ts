/** When hedges are due, and how many the budget allows. */
import * as assert from 'node:assert/strict';
import { HedgeBudget } from '../../src/core/load/hedging.ts';
import { HedgeQueue } from '../../src/host/hedge-queue.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { suite } from '../suite.ts';

const policy = suite('the hedging policy');

const queueOf = (coldMs) => {
  const world = new WorldClock();
  const clock = new LifeClock(world);
  const state = { mayHedge: true, hedgedAfterMs: [] };
  const queue = new HedgeQueue({
    clock,
    coldMs,
    mayHedge: () => state.mayHedge,
    hedge: (fromMs) => state.hedgedAfterMs.push(world.nowMs - fromMs),
  });
  const begin = () => queue.begin(world.nowMs, 200, clock.monotonicMs());
  /** Returns after how long a request that takes `ms` was hedged, if it was. */
  const request = (ms) => {
    const entry = begin();
    world.advance(ms);
    queue.end(entry, true);
    return state.hedgedAfterMs.pop();
  };
  return { world, clock, queue, state, begin, request };
};

const spendAll = (budget) => {
  let spent = 0;
  for (; !budget.isEmpty; spent++) budget.spend();
  return spent;
};

policy('the delay is twice the p90, and at least 5 ms', () => {
  for (const [usualMs, least, most] of [
    [0.1, 5, 5],
    [20, 38, 43],
  ]) {
    const { world, request } = queueOf(Infinity);
    for (let i = 0; i < 100; i++) request(i % 20 === 0 ? 90 : usualMs);
    world.advance(100);
    const delayMs = Math.round(request(150));
    assert.ok(least <= delayMs && delayMs <= most, `${delayMs} ms`);
  }
});

policy('with few samples, or only old ones, the cold delay holds', () => {
  assert.equal(queueOf(Infinity).request(150), undefined);
  const { world, request } = queueOf(10);
  assert.equal(request(150), 10);
  for (let i = 0; i < 30; i++) request(40);
  world.advance(11_000);
  assert.equal(request(150), 10);
});

policy('a hedge that is held back stays due until the second step', () => {
  for (const [heldMs, hedges] of [
    [100, 1],
    [200, 0],
  ]) {
    const { world, state, begin } = queueOf(10);
    state.mayHedge = false;
    begin();
    world.advance(heldMs);
    state.mayHedge = true;
    world.advance(1000);
    assert.equal(state.hedgedAfterMs.length, hedges);
  }
});

policy('after a pause of its own, a process takes its answers before it hedges', () => {
  const { world, clock, queue, state, begin } = queueOf(10);
  const entry = begin();
  clock.setTimeout(() => queue.end(entry, true), 11);
  clock.pause(100);
  world.advance(1000);
  assert.deepEqual(state.hedgedAfterMs, []);
});

policy('ten requests earn one hedge, and the budget holds a burst or one second of them', () => {
  assert.equal(spendAll(new HedgeBudget('full')), 20);
  for (const [perSecond, seconds, hedges] of [
    [50, 1, 5],
    [50, 60, 20],
    [10_000, 5, 1000],
  ]) {
    const budget = new HedgeBudget('empty');
    for (let i = 0; i < perSecond * seconds; i++) budget.earn(10, (1000 * i) / perSecond);
    assert.equal(spendAll(budget), hedges);
  }
});

policy.run();
