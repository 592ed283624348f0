import * as assert from 'node:assert/strict';
import { Prefetcher } from '../../src/adapters/lmdb-prefetch.ts';
import { suite } from '../suite.ts';

const prefetching = suite('prefetches of LMDB');
const KEYS = [Uint8Array.of(1)];

prefetching('they begin with a major fault, and end when faults do', () => {
  let faults = 0;
  const prefetcher = new Prefetcher(() => faults);
  const table = { prefetch: (_, done) => done() };
  const asked = () => Array.from({ length: 16 }, () => prefetcher.isCold()).at(-1);
  assert.equal(asked(), false);
  faults += 2;
  assert.equal(asked(), true);
  let prefetches = 0;
  while (prefetcher.isCold()) prefetcher.prefetch(table, KEYS, () => prefetches++);
  assert.equal(prefetches, 200);
});

prefetching('all stores together leave two of the four threads to commits', () => {
  const underWay = [];
  const table = { prefetch: (_, done) => underWay.push(done) };
  let ended = 0;
  for (const prefetcher of [new Prefetcher(() => 0), new Prefetcher(() => 0)]) {
    for (let at = 0; at < 50; at++) prefetcher.prefetch(table, KEYS, () => ended++);
  }
  assert.equal(underWay.length, 2);
  for (; underWay.length > 0; underWay.shift()()) assert.ok(underWay.length <= 2);
  assert.equal(ended, 100);
});

prefetching.run();
