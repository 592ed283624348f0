/** The request rates of the Health view. */
import * as assert from 'node:assert/strict';
import { usageSampler } from '../../src/inspector/usage.ts';
import { Meters } from '../../src/node/runtime/telemetry/meters.ts';
import { suite } from '../suite.ts';

const usage = suite('the usage of a node');

usage('rates count the answers between two samples, and start anew after a pause', () => {
  let nowMs = 0;
  const meters = new Meters();
  const sample = usageSampler({
    clock: { monotonicMs: () => nowMs },
    durations: () => meters.durations,
    resources: () => ({}),
  });
  const ratesAt = (atMs) => {
    nowMs = atMs;
    const { requestsPerSecond, errorsPerSecond } = sample();
    return [requestsPerSecond, errorsPerSecond];
  };
  meters.turnedAway('get', 'OVERLOADED');
  assert.deepEqual(ratesAt(0), [undefined, undefined]);
  for (let i = 0; i < 6; i++) meters.took('get', 'ok', 1);
  for (let i = 0; i < 2; i++) meters.turnedAway('put', 'OVERLOADED');
  assert.deepEqual(ratesAt(2000), [4, 1]);
  assert.deepEqual(ratesAt(2500), [4, 1]);
  assert.deepEqual(ratesAt(3000), [0, 0]);
  assert.deepEqual(ratesAt(60_000), [undefined, undefined]);
});

usage.run();
