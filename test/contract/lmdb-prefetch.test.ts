import * as assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { Prefetcher } from '../../src/adapters/lmdb-prefetch.ts';
import { holdThreads } from '../busy-pool.ts';
import { eventually } from '../eventually.ts';
import { suite } from '../suite.ts';

const prefetching = suite('prefetches of LMDB');
const KEYS = [Uint8Array.of(1)];

prefetching('they begin with a major fault, and end when faults do', async () => {
  let faults = 0;
  const prefetcher = new Prefetcher(() => faults);
  const table = { prefetch: (_, done) => done() };
  assert.equal(prefetcher.isCold(), false);
  faults += 2;
  await eventually('the faults are counted', () => prefetcher.isCold());
  let prefetches = 0;
  while (prefetcher.isCold()) prefetcher.prefetch(table, KEYS, () => prefetches++);
  assert.equal(prefetches, 200);
});

prefetching(
  'they leave two of the four threads to commits, and take more keys as more wait',
  () => {
    const prefetcher = new Prefetcher(() => 0);
    const underWay = [];
    const table = { prefetch: (_, done) => underWay.push(done) };
    let [ended, batches] = [0, 0];
    for (let at = 0; at < 1000; at++) prefetcher.prefetch(table, KEYS, () => ended++);
    assert.equal(underWay.length, 2);
    for (; underWay.length > 0; batches++) {
      assert.ok(underWay.length <= 2);
      underWay.shift()();
    }
    assert.equal(ended, 1000);
    assert.ok(batches < 12, `${batches} batches`);
  },
);

/** Returns how often a prefetcher looks at threads that make no progress, before it gives them up. */
const looksUntilStuck = async () => {
  let counts = 0;
  const prefetcher = new Prefetcher(() => Math.min(1, counts++));
  const underWay = [];
  const table = { prefetch: (_, done) => underWay.push(done) };
  const endedAt = [];
  for (let at = 0; at < 5; at++) prefetcher.prefetch(table, KEYS, () => endedAt.push(counts - 1));
  await eventually('all have ended', () => endedAt.length === 5);
  assert.equal(prefetcher.isCold(), false);
  for (const done of underWay) done();
  assert.deepEqual([endedAt.length, prefetcher.isCold()], [5, true]);
  return endedAt[0];
};

prefetching('callers read by themselves while the threads do not get to them', async () => {
  const release = holdThreads();
  assert.equal(await looksUntilStuck().finally(release), 2);
});

prefetching('they wait much longer for a throttled disk', async () => {
  const { randomBytes } = crypto;
  // This pool answers at once, however busy the machine is.
  crypto.randomBytes = (_, done) => done();
  syncBuiltinESMExports();
  try {
    assert.equal(await looksUntilStuck(), 41);
  } finally {
    crypto.randomBytes = randomBytes;
    syncBuiltinESMExports();
  }
});

prefetching.run();
