import * as assert from 'node:assert/strict';
import { SharedHalf } from '../../../../src/node/repair/reap/shared-half.ts';
import { suite } from '../../../suite.ts';

const half = suite('the half of the time that eviction and a hurried sweep share');

/** Runs tasks whose steps take `stepsMs` on one thread, and returns their share of the time. */
const shareOf = (stepsMs, grantedMs = 1000) => {
  let [nowMs, workedMs] = [0, 0];
  const shared = new SharedHalf({ monotonicMs: () => nowMs });
  const tasks = stepsMs.map((stepMs) => ({ stepMs, dueMs: 0 }));
  while (nowMs < 100_000) {
    const [task] = tasks.sort((a, b) => a.dueMs - b.dueMs);
    const begunMs = Math.max(nowMs, task.dueMs);
    nowMs = begunMs + task.stepMs;
    workedMs += task.stepMs;
    task.dueMs = nowMs + shared.restMs(begunMs, grantedMs);
  }
  return Math.round((100 * workedMs) / nowMs);
};

half('one task takes half, and so do two together', () => {
  assert.deepEqual([shareOf([10]), shareOf([10, 10]), shareOf([1, 30])], [50, 50, 50]);
});

half('a node without clients does not rest', () => {
  assert.equal(shareOf([10, 10], 0), 100);
});

half.run();
