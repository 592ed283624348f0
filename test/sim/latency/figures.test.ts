/** Checks which differences from the table of latency count as changes. */
import * as assert from 'node:assert/strict';
import { suite } from '../../suite.ts';
import { changesOf, figuresOf, stableFiguresOf } from './figures.ts';
import { formatTable, parseTable } from './table.ts';
import type { Samples } from './traffic.ts';

const figures = suite('the figures of latency');

/** Of 1,100 requests, `slow` take 200 ms. */
const samplesOf = (slow: number, usualMs = 3): Samples => ({
  served: 1100,
  failed: 0,
  latenciesMs: Array.from({ length: 1100 }, (_, i) => (i < slow ? 200 : usualMs)),
});

const changes = (before: Samples, now: Samples): string[] =>
  changesOf(stableFiguresOf(before, 'narrow'), now, 'narrow').map(
    ({ direction, text }) => `${direction}: ${text}`,
  );

figures('a tail that comes or goes is a change', () => {
  assert.deepEqual(changes(samplesOf(0), samplesOf(6)), ['worse: p99.9 was 3.0 and is 200']);
  assert.deepEqual(changes(samplesOf(6), samplesOf(0)), ['better: p99.9 was 200 and is 3.0']);
});

figures('one slow request more or less is no change, although it moves a percentile', () => {
  assert.deepEqual([figuresOf(samplesOf(11)).p99, figuresOf(samplesOf(12)).p99], [3, 200]);
  assert.deepEqual(changes(samplesOf(11), samplesOf(12)), []);
  assert.deepEqual(changes(samplesOf(12), samplesOf(11)), []);
});

figures('a p99.9 that rests on two slow requests is not judged, but its p99 is', () => {
  assert.equal(figuresOf(samplesOf(2))['p99.9'], 200);
  assert.deepEqual(changes(samplesOf(2), samplesOf(0)), []);
  assert.deepEqual(changes(samplesOf(2), samplesOf(30)), ['worse: p99 was 3.0 and is 200']);
});

figures('the p50 of three requests is judged', () => {
  const three = (ms: number): Samples => ({ served: 3, failed: 0, latenciesMs: [ms, ms, ms] });
  assert.deepEqual(changes(three(100), three(200)), ['worse: p50 was 100 and is 200']);
});

const withFailures = (failed: number): Samples => ({
  ...samplesOf(0),
  served: 1100 - failed,
  failed,
});

figures('fewer served and more failures are worse', () => {
  assert.deepEqual(changes(withFailures(3), withFailures(16)), []);
  assert.deepEqual(changes(withFailures(3), withFailures(100)), [
    'worse: served was 1097 and is 1000',
    'worse: failed was 3 and is 100',
  ]);
});

figures('a row without failures may gain none', () => {
  assert.deepEqual(changes(withFailures(0), withFailures(1)), ['worse: failed was 0 and is 1']);
});

figures('the table reads back as it was written, also without latencies', () => {
  const rows = new Map([
    ['session save', figuresOf(samplesOf(6, 2.5))],
    ['300 callers', figuresOf({ served: 2000, failed: 7, latenciesMs: [] })],
  ]);
  const table = new Map([['3 nodes, 50/s, no fault', rows]]);
  assert.deepEqual(parseTable(formatTable(table)), table);
});

figures.run();
