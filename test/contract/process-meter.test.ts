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
  const { delayMs, cpuMs } = meter.take();
  assert.ok(delayMs > 300 && cpuMs < 500, `${delayMs} ms late, with ${cpuMs} ms of CPU`);
  assert.equal(meter.take().delayMs, 0);
  meter.close();
});

meters.run();
