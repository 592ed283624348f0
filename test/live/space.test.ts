/** The data file of a real node: deleted and expired values leave it. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadPassedMs, passedTimeOps } from '../../src/node/storage/meta/passed-time.ts';
import { compactDataDirectory, verifyDataDirectory } from '../../src/server/offline.ts';
import { openStorage } from '../../src/server/storage.ts';
import { eventually } from '../eventually.ts';
import { nodesIn } from '../nodes.ts';
import { suite } from '../suite.ts';

const files = suite('the data file');
const dir = mkdtempSync(join(tmpdir(), 'coterie-space-'));
files.after(() => rmSync(dir, { recursive: true, force: true }));

const start = nodesIn(dir, { partitions: 4 });
const fileOf = (name: string): string => join(dir, name, 'coterie.mdb');
const holds = (name: string, text: string): boolean => readFileSync(fileOf(name)).includes(text);

files('levels off while large values are put and deleted', async () => {
  await using node = await start('churn');
  const client = node.client();
  for (let round = 0; round < 30; round++) {
    const { context } = await client.put(`k${round}`, Buffer.alloc(500_000, round), { dw: 1 });
    await client.delete(`k${round}`, { context, dw: 1 });
  }
  const { size } = statSync(fileOf('churn'));
  assert.ok(size < 4_000_000, `${size} bytes`);
});

files('holds no deleted, overwritten or expired value after compact, and all others', async () => {
  await using node = await start('compact');
  const client = node.client();
  const sizes = [30, 1000, 1_000_000];
  const filled = (text: string, size: number) => Buffer.alloc(size, text);
  for (const size of sizes) {
    await client.put(`kept ${size}`, filled('<kept>', size), { dw: 1, ttlMs: 3_600_000 });
    const deleted = await client.put(`deleted ${size}`, filled('<deleted>', size), { dw: 1 });
    await client.delete(`deleted ${size}`, { context: deleted.context, dw: 1 });
    const old = await client.put(`new ${size}`, filled('<overwritten>', size), { dw: 1 });
    await client.put(`new ${size}`, 'new', { context: old.context, dw: 1 });
  }
  for (const size of sizes) {
    await client.put(`expired ${size}`, filled('<expired>', size), { dw: 1, ttlMs: 200 });
  }
  await eventually(
    'the last value expires',
    async () => (await client.get(`expired ${sizes.at(-1)}`)).values.length === 0,
  );
  await node.stop();
  const gone = ['<deleted>', '<overwritten>', '<expired>'];
  assert.ok(gone.every((text) => holds('compact', text)));

  const { bytesAfter } = await compactDataDirectory(join(dir, 'compact'));
  assert.deepEqual(
    gone.filter((text) => holds('compact', text)),
    [],
  );
  assert.ok(bytesAfter < 1_300_000, `${bytesAfter} bytes`);
  const { records, tombstones, damaged } = await verifyDataDirectory(join(dir, 'compact'));
  assert.deepEqual({ records, tombstones, damaged }, { records: 12, tombstones: 3, damaged: 0 });
  await using again = await start('compact');
  for (const size of sizes) {
    const { values } = await again.client().get(`kept ${size}`);
    assert.deepEqual(Buffer.concat(values), filled('<kept>', size));
    assert.deepEqual((await again.client().get(`new ${size}`)).texts(), ['new']);
  }
});

files(
  'compact drops a value only if both the stored time and its own clock are past it',
  async () => {
    await using node = await start('times');
    await node.client().put('later', '<later>', { ttlMs: 3_600_000 });
    await node.client().put('soon', '<soon>', { ttlMs: 200 });
    await eventually(
      'the value expires',
      async () => (await node.client().get('soon')).values.length === 0,
    );
    await node.stop();
    const compactAt = async (passedMs: number): Promise<boolean[]> => {
      const storage = openStorage(join(dir, 'times'));
      assert.ok(loadPassedMs(storage) > 0);
      await new Promise((resolve) => storage.commit(passedTimeOps(passedMs), resolve));
      await new Promise<void>((resolve) => storage.close(resolve));
      await compactDataDirectory(join(dir, 'times'));
      return [holds('times', '<soon>'), holds('times', '<later>')];
    };
    assert.deepEqual(await compactAt(Date.now() - 3_600_000), [true, true]);
    assert.deepEqual(await compactAt(Date.now() + 7_200_000), [false, true]);
  },
);

files.run();
