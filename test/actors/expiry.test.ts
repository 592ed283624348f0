/** The sweep for expired values, on fake ports and virtual time. */
import * as assert from 'node:assert/strict';
import { createActor } from 'xstate';
import { expiryMachine } from '../../actors/expiry.ts';
import { xstateClock } from '../../src/host/xstate-clock.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { suite } from '../suite.ts';

const sweeps = suite('the sweep for expired values');

sweeps('a removal that waits for the disk lets time pass, however short its pace', () => {
  const world = new WorldClock();
  const stepsMs = [];
  const ports = {
    restMs: () => 10,
    paceMs: () => 0,
    sweepOn: () => (stepsMs.length === 0 ? 'ask' : 'none'),
    ask: () => [],
    removeSome: () => (stepsMs.push(world.nowMs) < 3 ? 'remove' : 'sweep'),
  };
  const clock = xstateClock(new LifeClock(world));
  createActor(expiryMachine, { clock, input: { ports, answerTimeoutMs: 100 } }).start();
  world.advance(15);
  assert.deepEqual(stepsMs, [10, 11, 12]);
});

sweeps.run();
