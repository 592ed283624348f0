/** A node leaves a machine that does not compile to XState without a word, at several times the CPU. */
import * as assert from 'node:assert/strict';
import { chartOf } from '../../src/host/chart.ts';
import { LONG_LIVED } from '../../actors/long-lived.ts';
import { MACHINES } from '../../src/inspector/data/machines.ts';
import { suite } from '../suite.ts';

const compiler = suite('the machines that must compile');

const OF_REQUESTS =
  `put get get-many forward all-sites operation strong-request consensus scan range watcher
  publish subscribe batched-put batched-get`.split(/\s+/);
const OF_BACKGROUND_TASKS = ['writeBuffer', 'streams', 'transfer'];
const SUPERVISOR_AND_CHILDREN = ['node', 'exchange', 'catchUp', 'declaration', 'shardChange'];

compiler('every request, the write buffer, streams and transfer compile', () => {
  const names = [...OF_REQUESTS, ...OF_BACKGROUND_TASKS];
  assert.deepEqual(
    names.filter((name) => chartOf(MACHINES[name]) === undefined),
    [],
  );
});

compiler('the list names every machine of a request', () => {
  const isOfRequest = (name) => !(name in LONG_LIVED) && !SUPERVISOR_AND_CHILDREN.includes(name);
  assert.deepEqual(new Set(Object.keys(MACHINES).filter(isOfRequest)), new Set(OF_REQUESTS));
});

compiler.run();
