/** What a node keeps for the Health view while no page is open. */
import * as assert from 'node:assert/strict';
import { HealthHistory } from '../../src/inspector/health-history.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { suite } from '../suite.ts';

const kept = suite('the history of a node');

kept('a peak of one sample is kept for an hour, and a failed sample is passed over', () => {
  const world = new WorldClock();
  let samples = 0;
  const history = new HealthHistory(new LifeClock(world), () => {
    if (++samples === 4) throw new Error('the disk failed');
    return { load: samples === 2 ? 9 : 1, unknown: undefined };
  });
  world.advance(3_590_000);
  assert.deepEqual(history.read().names, ['load', 'unknown']);
  assert.deepEqual(history.read().points[0], [3_579_000, [9, null]]);
  world.advance(60_000);
  assert.deepEqual(
    history.read().points.map(([, [load]]) => load),
    Array(240).fill(1),
  );
  history.close();
  const before = samples;
  world.advance(60_000);
  assert.equal(samples, before);
});

kept('a rising count is never dated before the node had it', () => {
  const world = new WorldClock();
  const clock = new LifeClock(world);
  const history = new HealthHistory(clock, () => ({ keys: clock.monotonicMs() }));
  world.advance(42_000);
  const { points } = history.read();
  assert.equal(points.length, 3);
  for (const [ageMs, [keys]] of points) assert.equal(keys, clock.monotonicMs() - ageMs);
  history.close();
});

kept.run();
