/** A real node whose data file is replaced while it runs acknowledges no further write. */
import * as assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import { suite } from '../suite.ts';
import { startLoneNode } from './lone-node.ts';

const replaced = suite('a data file that is replaced');
const onUnix = replaced.onUnix('Windows replaces no open file');
const dir = mkdtempSync(join(tmpdir(), 'coterie-replaced-'));
replaced.after(() => rmSync(dir, { recursive: true, force: true }));

const idleNode = async (dataDir) => {
  const node = await startLoneNode(dataDir);
  await node.client.put('before', 'v');
  await eventually('the node is idle', async () => {
    const { buffered, features } = await node.status();
    return buffered === 0 && features.pending.length === 0;
  });
  return node;
};

const assertEnds = async (node) => {
  await assert.rejects(node.client.put('after', 'v', { timeoutMs: 2000 }));
  await node.exited;
  assert.equal(node.child.exitCode, 3);
};

onUnix('by its copy ends the node, and the copy opens', async () => {
  const dataDir = join(dir, 'copied');
  await using node = await idleNode(dataDir);
  copyFileSync(join(dataDir, 'coterie.mdb'), join(dataDir, 'x'));
  renameSync(join(dataDir, 'x'), join(dataDir, 'coterie.mdb'));
  await assertEnds(node);
  await using again = await startLoneNode(dataDir);
  assert.equal((await again.client.get('before')).text(), 'v');
});

onUnix('in place, by an older copy, ends the node, and the copy opens', async () => {
  const dataDir = join(dir, 'overwritten');
  const [file, old] = [join(dataDir, 'coterie.mdb'), join(dir, 'old.mdb')];
  await using node = await idleNode(dataDir);
  copyFileSync(file, old);
  await node.client.put('between', 'v');
  await eventually('the node is idle', async () => (await node.status()).buffered === 0);
  // A node that reads the file while it is truncated is killed by SIGBUS.
  node.child.kill('SIGSTOP');
  copyFileSync(old, file);
  node.child.kill('SIGCONT');
  await assertEnds(node);
  await node.logged('node.failed');
  await using again = await startLoneNode(dataDir);
  assert.equal((await again.client.get('before')).text(), 'v');
});

onUnix('by that of a second node ends the first, which leaves the second alone', async () => {
  const dataDir = join(dir, 'emptied');
  await using first = await idleNode(dataDir);
  first.child.kill('SIGSTOP');
  // The lock of a directory belongs to its inode, so it does not guard a new directory of that name.
  renameSync(dataDir, `${dataDir}-old`);
  await using second = await idleNode(dataDir);
  const files = readdirSync(dataDir);
  first.child.kill('SIGCONT');
  await assertEnds(first);
  assert.deepEqual(readdirSync(dataDir), files);
  await second.client.put('after', 'second');
  assert.equal((await second.client.get('after')).text(), 'second');
});

replaced.run();
