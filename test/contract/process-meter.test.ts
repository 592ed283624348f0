/** The meter of a real process sees stalls that take no CPU time (RULES D5). */
import * as assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { processMeter } from '../../src/adapters/process-meter.ts';
import { suite } from '../suite.ts';

const meters = suite('the meter of a process');

meters('a stall counts by its length, and only in its own period', async () => {
  const meter = processMeter();
  meter.take();
  for (let turn = 0; turn < 5; turn++) await sleep(15);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
  await sleep(15);
  const fromMs = performance.now();
  const { delayMs, cpuMs } = meter.take();
  const next = meter.take();
  assert.ok(delayMs > 300 && cpuMs < 500, `${delayMs} ms late, with ${cpuMs} ms of CPU`);
  // The host may stop the process between the two readings, too.
  assert.ok(next.delayMs <= Math.max(0, performance.now() - fromMs - 10));
  meter.close();
});

meters('a stall counts if it begins with its period, or ends with it', async () => {
  const meter = processMeter();
  meter.take();
  for (const [before, after] of [
    [false, true],
    [true, false],
    [false, false],
  ]) {
    if (before) await sleep(15);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
    if (after) await sleep(15);
    const { delayMs } = meter.take();
    assert.ok(delayMs > 100, `${delayMs} ms late`);
  }
  meter.close();
});

meters.run();
