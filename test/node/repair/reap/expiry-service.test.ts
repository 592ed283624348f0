import * as assert from 'node:assert/strict';
import { ExpiryService } from '../../../../src/node/repair/reap/expiry-service.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { suite } from '../../../suite.ts';

const sweeps = suite('the schedule of sweeps');

/** A sweep has `steps` steps of 10 ms, and client load makes each rest for 240 ms. */
const setUp = (steps, cache = { limitBytes: 0, roomBytes: Infinity }) => {
  let [nowMs, left] = [0, steps];
  const counted = [];
  const step = ({ countsDead }) => {
    nowMs += 10;
    if (--left > 0) return 'more';
    counted.push(countsDead);
    left = steps;
    return 'rest';
  };
  const store = { roomBytes: Infinity, grownBytes: 0, cache, sweep: { step, dropped: 0 } };
  const service = new ExpiryService({
    store,
    config: DEFAULT_CONFIG,
    clock: { monotonicMs: () => nowMs },
    clocks: { passedMs: () => nowMs },
    random: { fraction: () => 0 },
    admission: { begin: () => {} },
    keys: { isEmpty: true, isFull: false, removed: 0 },
    deadKeys: { isCounting: true, counted: () => {} },
  });
  const sweep = () => {
    while (service.sweepOn() !== 'none') nowMs += 240;
  };
  return { service, store, sweep, counted, wait: (ms) => (nowMs += ms) };
};

sweeps('the rest after a sweep follows its work, and not its pauses', () => {
  const { service, sweep } = setUp(500);
  sweep();
  assert.equal(service.restMs(), 20 * 500 * 10);
});

sweeps(
  'a full cache hurries the sweep once records have grown, and rarely counts dead keys',
  () => {
    const { service, store, sweep, counted, wait } = setUp(1, { limitBytes: 1000, roomBytes: 0 });
    assert.equal(service.hurryIfShort(), false);
    for (const waitMs of [1000, 1000, 60_000]) {
      wait(waitMs);
      store.grownBytes += 10;
      assert.equal(service.hurryIfShort(), true);
      sweep();
    }
    assert.deepEqual(counted, [true, false, true]);
  },
);

sweeps.run();
