/** Other users of the machine cannot read a node's data or a backup, whoever made the directory. */
import * as assert from 'node:assert/strict';
import fs, { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import { compactDataDirectory, verifyDataDirectory } from '../../src/server/offline.ts';
import { startNode } from '../nodes.ts';
import { STORE_FILES } from '../store-files.ts';
import { suite } from '../suite.ts';
import { cli } from './harness.ts';

const tests = suite('the modes of data files and backups');
const onUnix = tests.onUnix('Windows has no file modes');
const root = mkdtempSync(join(tmpdir(), 'coterie-modes-'));
tests.before(() => void process.umask(0o022));
tests.after(() => rmSync(root, { recursive: true, force: true }));

const publicDirectory = (name) => {
  mkdirSync(join(root, name));
  return join(root, name);
};
const modeOf = (...path) => (statSync(join(...path)).mode & 0o777).toString(8);
const modesIn = (dir) => [...new Set(readdirSync(dir).map((name) => modeOf(dir, name)))];
const start = (dataDir) => startNode({ dataDir, id: 'n1', partitions: 4 });

/** Returns a stopped node's directory, whose data file has `mode`. */
const storeWith = async (name, mode) => {
  const dataDir = publicDirectory(name);
  await using node = await start(dataDir);
  await node.client().set('key', 'secret');
  chmodSync(join(dataDir, 'coterie.mdb'), mode);
  return dataDir;
};

onUnix('a new store is closed to others, also after a compaction', async () => {
  const dataDir = publicDirectory('new');
  await (await start(dataDir)).stop();
  assert.deepEqual(readdirSync(dataDir), STORE_FILES);
  assert.deepEqual(modesIn(dataDir), ['640']);
  await compactDataDirectory(dataDir);
  assert.deepEqual(modesIn(dataDir), ['640']);
});

onUnix('a backup is closed to others', async () => {
  const backup = publicDirectory('backup');
  await using node = await start(publicDirectory('source'));
  await node.client().set('key', 'secret');
  const { code, stderr } = await cli(['backup', backup], node.url);
  assert.equal(code, 0, stderr);
  assert.deepEqual(modesIn(backup), ['640']);
});

onUnix("a start closes an existing data file to others, and keeps the group's access", async () => {
  const dataDir = await storeWith('existing', 0o666);
  await verifyDataDirectory(dataDir);
  assert.equal(modeOf(dataDir, 'coterie.mdb'), '666');
  await using node = await start(dataDir);
  assert.equal(modeOf(dataDir, 'coterie.mdb'), '660');
  assert.equal((await node.client().get('key')).text(), 'secret');
});

onUnix('a node starts on a data file whose mode it may not change', async () => {
  const dataDir = await storeWith('foreign', 0o666);
  const refused = mock.method(fs, 'chmodSync', () => {
    throw Object.assign(new Error('operation not permitted'), { code: 'EPERM' });
  });
  syncBuiltinESMExports();
  try {
    await using node = await start(dataDir);
    assert.equal((await node.client().get('key')).text(), 'secret');
    assert.equal(refused.mock.callCount(), 1);
  } finally {
    mock.restoreAll();
    syncBuiltinESMExports();
  }
});

tests.run();
