/** Which tests `npm run check:changed` chooses. */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { testsOfChanges } from './changed-tests.ts';

const choice = suite('the tests of changed files');

const TESTS = [
  'actors/get',
  'adapters/jwt',
  'bench/numbers',
  'contract/storage',
  'core/ring/gossip',
  'core/ring/placement',
  'core/ringlet/other',
  'node/storage/log/held-rows',
  'node/storage/rows/row-cache',
  'tidy',
];

choice('a file chooses the tests of its directory, or of the nearest one that has any', () => {
  for (const [path, expected] of [
    ['src/core/ring/members.ts', ['core/ring/gossip', 'core/ring/placement']],
    ['src/node/storage/log/write-log.ts', ['node/storage/log/held-rows']],
    ['src/node/storage/new/x.ts', ['node/storage/log/held-rows', 'node/storage/rows/row-cache']],
    ['src/adapters/lmdb-storage.ts', ['adapters/jwt', 'contract/storage']],
    ['actors/put.ts', ['actors/get']],
    ['bench/soak/main.ts', ['bench/numbers']],
    ['test/contract/links.ts', ['contract/storage']],
    ['test/core/ring/gossip.test.ts', ['core/ring/gossip']],
    ['test/core/ring/deleted.test.ts', []],
    ['README.md', []],
  ])
    assert.deepEqual(testsOfChanges([path], TESTS), [...expected, 'tidy'], path);
});

choice('a test that several changes choose runs once', () => {
  const changed = ['actors/get.ts', 'actors/put.ts', 'test/tidy.test.ts'];
  assert.deepEqual(testsOfChanges(changed, TESTS), ['actors/get', 'tidy']);
});

choice.run();
