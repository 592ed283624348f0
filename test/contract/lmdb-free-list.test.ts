/** What commits cost beside many scattered free pages. `npm run bench -- fragments` times them. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openLmdbStorage } from '../../src/adapters/lmdb-storage.ts';
import { suite } from '../suite.ts';

const tests = suite('the list of free pages');

const ROWS = 30_000;

const times = (length, itemAt) => Array.from({ length }, (_, at) => itemAt(at));
const rowAt = (at) => ({ table: 'records', key: Uint8Array.of(at >> 16, at >> 8, at) });
const put = (at, bytes) => ({ type: 'put', ...rowAt(at), value: new Uint8Array(bytes) });
const writtenBytes = () => Number(/wchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))[1]);

tests.onLinux('it counts writes in /proc')(
  'small commits leave a long list alone, and large values still reuse pages',
  async () => {
    const dir = mkdtempSync(join(tmpdir(), 'coterie-free-list-'));
    const storage = openLmdbStorage(dir);
    const commit = (ops) => new Promise((resolve) => storage.commit(ops, resolve));
    const bytesOfSmallCommits = async () => {
      const before = writtenBytes();
      for (let at = 0; at < 30; at++) await commit([put(ROWS + at, 100)]);
      return writtenBytes() - before;
    };
    try {
      for (let from = 0; from < ROWS; from += 1000)
        await commit(times(1000, (at) => put(from + at, 3000)));
      const usualBytes = await bytesOfSmallCommits();
      for (let from = 0; from < ROWS; from += 200)
        await commit(times(100, (at) => ({ type: 'remove', ...rowAt(from + 2 * at) })));
      await commit([put(2 * ROWS, 200_000)]);
      // A commit that merges the whole list again also rewrites a part of it.
      const share = (await bytesOfSmallCommits()) / usualBytes;
      assert.ok(share < 1.5, `small commits write ${share} times as much`);

      const { fileBytes } = storage.usage();
      for (let round = 0; round < 60; round++) await commit([put(2 * ROWS + 1, 1e6)]);
      const growth = storage.usage().fileBytes - fileBytes;
      assert.ok(growth < 10e6, `the file has grown by ${growth} bytes`);
    } finally {
      await new Promise((resolve) => storage.close(resolve));
      rmSync(dir, { recursive: true });
    }
  },
);

tests.run();
