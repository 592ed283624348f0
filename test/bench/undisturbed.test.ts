/** Which run counts on a machine whose host withholds its processors. */
import * as assert from 'node:assert/strict';
import type { JobResult } from '../../bench/cluster/jobs.ts';
import { doubtOf, jobOf, undisturbed } from '../../bench/paper/live.ts';
import { suite } from '../suite.ts';

const runs = suite('runs that the host disturbs');

/** Plays on a host that withholds `shares` in turn. */
const played = async (...shares: readonly number[]) => {
  let tries = 0;
  const run = async () => ({ stolenShare: shares[tries++] }) as JobResult;
  const { stolenShare } = await undisturbed({ run }, jobOf('put', 1, 1));
  return { tries, stolenShare };
};

runs('the first calm one counts, though a later one might be calmer', async () => {
  assert.deepEqual(await played(0.01, 0), { tries: 1, stolenShare: 0.01 });
  assert.deepEqual(await played(0.1, 0.02, 0), { tries: 2, stolenShare: 0.02 });
});

runs('of three disturbed ones the calmest counts', async () => {
  assert.deepEqual(await played(0.2, 0.05, 0.1, 0), { tries: 3, stolenShare: 0.05 });
});

runs('a single disturbed one among those that count is told', () => {
  assert.equal(doubtOf([{ stolenShare: 0 }, { stolenShare: 0.02 }]), '');
  assert.match(doubtOf([{ stolenShare: 0 }, { stolenShare: 0.05 }]), /withheld up to 5 %.*--awake/);
});

runs.run();
