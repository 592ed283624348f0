/** The sums of `coterie usage` stay right beyond its bounds, and when an owner fails. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../src/adapters/node-digest.ts';
import { sortNameOf } from '../../../src/cli/backup/merged-rows.ts';
import { ownerRows } from '../../../src/cli/backup/owner-rows.ts';
import { Ranking, noSums } from '../../../src/cli/backup/usage-tally.ts';
import { encodeEntries } from '../../../src/core/backup/backup.ts';
import { CoterieError } from '../../../src/core/base/errors.ts';
import { suite } from '../../suite.ts';

const test = suite('usage');

test('a large prefix is found after many small ones, which are summed as other', () => {
  const ranking = new Ranking(10);
  for (let at = 0; at < 1000; at++) {
    ranking.add(`small${at}:`, { ...noSums(), keys: 1, bytes: 1 });
    if (at >= 900) ranking.add('large:', { ...noSums(), keys: 1, bytes: 5 });
  }
  assert.ok(ranking.other.keys >= 990);
  assert.deepEqual(ranking.keepLargest(1), [['large:', { ...noSums(), keys: 100, bytes: 500 }]]);
  assert.equal(ranking.other.bytes, 1000);
});

const ROWS = [...'abcde']
  .map((key) => ({ key, record: Uint8Array.of(1) }))
  .toSorted((a, b) => (sortNameOf(a) < sortNameOf(b) ? -1 : 1));

const owner = (node, failsAt) => ({
  plan: { node, complete: [0] },
  client: {
    admin: async (_, { after = 0 }) => {
      if (after === failsAt) throw new CoterieError('UNREACHABLE', 'gone');
      const entries = encodeEntries([ROWS[after]], nodeDigest.crc32);
      return { node, standing: { isComplete: true }, entries, next: ROWS[after + 1] && after + 1 };
    },
  },
});

const keysFrom = async (...all) => {
  const keys = [];
  const clock = {
    monotonicMs: () => 0,
    setTimeout: (task) => setImmediate(task),
    clearTimeout: clearImmediate,
  };
  for await (const rows of ownerRows({ all, open: () => undefined }, 0, clock))
    keys.push(...rows.map(({ key }) => key));
  return keys;
};

test('another owner goes on where one failed, and without any the command fails', async () => {
  assert.deepEqual(
    await keysFrom(owner('n1', 3), owner('n2')),
    ROWS.map(({ key }) => key),
  );
  await assert.rejects(keysFrom(owner('n1', 3)), /no owner of partition 0/);
});

test.run();
