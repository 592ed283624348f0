/** Benchmarks of a cluster that are asked for cases they do not have. */
import * as assert from 'node:assert/strict';
import { against } from '../../bench/cluster/against.ts';
import { quick } from '../../bench/cluster/quick.ts';
import { suite } from '../suite.ts';

const only = suite('a benchmark of chosen cases');

only('names its cases, and starts nothing, if none was meant', async () => {
  const options = { only: 'no such name', keys: 1, warmSeconds: 0, seconds: 0 };
  await assert.rejects(quick(options), /"no such name".*: put dw=0 100, .*, get 1024$/);
  const other = {
    dir: 'no such folder',
    connections: 1,
    inFlight: 1,
    valueBytes: 1,
    rounds: 1,
    starts: 1,
  };
  await assert.rejects(against({ ...options, ...other }), /"no such name".*: put dw=0, .*, get$/);
});

only.run();
