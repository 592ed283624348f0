/** Late copies of deletes across an upgrade from 0.5.0, a rollback and a second upgrade (RULES T12). */
import * as assert from 'node:assert/strict';
import { INTERNALS } from '../../src/client/api/internals.ts';
import { RECORD_LIMITS } from '../../src/core/record/record.ts';
import { suite } from '../suite.ts';
import { buildRelease, today, withCluster } from './clusters.ts';

const deletes = suite('retried deletes beside a release');
const release = await buildRelease('4c79d143');
const { connect } = await today.load('./client');
const MANY = RECORD_LIMITS.seenPutsMax + 8;
const ALL = { w: 3 };

const upgradeTwice = async ({ urls, roll, settled }) => {
  await settled(({ features }) => features.pending.length === 0);
  await using db = connect(urls, { timeoutMs: 30_000 });
  const { executor, writer } = db[INTERNALS];
  /** Deletes a new counter, and returns a function that sends the same request again. */
  const deleted = async (key, aheadMs) => {
    await db.increment(key, 1000, ALL);
    const { context } = await db.get(key);
    const writtenAtMs = db.nowMs() + aheadMs;
    const request = writer.newPut(key, 'tombstone', { context, writtenAtMs, ...ALL });
    const send = () => writer.put(request, executor.timed({}));
    await send();
    return send;
  };
  const count = async (key) => {
    for (let total = 1; total <= MANY; total++) assert.equal(await db.increment(key), total);
  };

  const retryUntimed = await deleted('untimed', 0);
  await count('untimed');
  await roll(today, ['--hold-features']);
  await retryUntimed();
  assert.equal(await db.increment('untimed'), MANY + 1);

  // With this date, only the stored time can protect the later writes.
  const retryTimed = await deleted('timed', 1_000_000);
  await roll(release);
  await count('timed');
  assert.equal(await db.increment('untimed'), MANY + 2);
  await roll(today);
  await retryTimed();
  assert.equal(await db.increment('timed'), MANY + 1);
  await db.delete('timed');
  assert.equal((await db.get('timed')).state, 'deleted');
};

deletes('a new node ignores a retry, whichever release applied the delete or the writes', () =>
  withCluster(release, upgradeTwice, {
    settings: ['--partitions=8', '--request-timeout-ms=30000'],
  }),
);

deletes.run();
