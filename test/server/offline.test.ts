import * as assert from 'node:assert/strict';
import {
  cpSync,
  existsSync,
  mkdtempDisposableSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { compactDataDirectory, verifyDataDirectory } from '../../src/server/offline.ts';
import { startNode } from '../nodes.ts';
import { suite } from '../suite.ts';

const offline = suite('work on a stopped node');

/** Linux flags a mapping with `rr` if it does not read ahead in it. */
const readsAhead = (path) => {
  const [, mapping] = readFileSync('/proc/self/smaps', 'utf8').split(`${realpathSync(path)}\n`);
  return !/VmFlags:.*/.exec(mapping)[0].includes(' rr');
};

const onLinux = offline.onLinux('only /proc shows whether a mapping is read ahead');

onLinux('verify and compact read ahead only if the file fits into memory', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'coterie-offline-'));
  const { constrainedMemory } = process;
  try {
    {
      await using node = await startNode({ dataDir, partitions: 4 });
      await node.client().put('k', 'v');
    }
    for (const work of [verifyDataDirectory, compactDataDirectory]) {
      for (const fits of [true, false]) {
        process.constrainedMemory = () => (fits ? 0 : 2 ** 20);
        let found;
        await work(dataDir, () => (found ??= readsAhead(join(dataDir, 'coterie.mdb'))));
        assert.equal(found, fits, work.name);
      }
    }
  } finally {
    process.constrainedMemory = constrainedMemory;
    rmSync(dataDir, { recursive: true });
  }
});

offline('a start removes the copy that an interrupted compaction has left', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'coterie-offline-'));
  const [dataDir, interrupted] = ['data', 'interrupted'].map((name) => join(dir.path, name));
  {
    await using node = await startNode({ dataDir, partitions: 1 });
    await node.client().put('k', 'v');
  }
  const filter = (path) => !/lock/i.test(path.slice(dataDir.length));
  await compactDataDirectory(dataDir, () =>
    cpSync(dataDir, interrupted, { recursive: true, filter }),
  );
  assert.ok(existsSync(join(interrupted, 'compacted', 'coterie.mdb')));
  await using node = await startNode({ dataDir: interrupted });
  assert.equal((await node.client().get('k')).text(), 'v');
  assert.ok(!existsSync(join(interrupted, 'compacted')));
});

offline.run();
