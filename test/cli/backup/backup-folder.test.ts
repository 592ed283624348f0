/** The folder of a backup: which it takes, and that two runs never mix their files. */
import * as assert from 'node:assert/strict';
import fs, {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { refuseOccupied, writeBackup } from '../../../src/cli/backup/backup-folder.ts';
import { suite } from '../../suite.ts';

const folders = suite('the folder of a backup');
const root = mkdtempSync(join(tmpdir(), 'coterie-folder-'));
folders.after(() => rmSync(root, { recursive: true, force: true }));

const FILE = 'p00000.records';
const filling = (text) => async (work) => {
  writeFileSync(join(work, FILE), text);
  return { files: [{ file: FILE }] };
};

const withModes = folders.onUnix('Windows has no file modes');

withModes('a new one is for its owner alone, and an existing one keeps its mode', async () => {
  const [made, given] = [join(root, 'made'), join(root, 'given')];
  mkdirSync(given, { mode: 0o750 });
  for (const dir of [made, given]) await writeBackup(dir, filling('rows'));
  assert.deepEqual(readdirSync(made), ['manifest.json', FILE]);
  assert.deepEqual([statSync(made).mode & 0o777, statSync(given).mode & 0o777], [0o700, 0o750]);
});

folders('a new one is synced into its parent, and so is a new parent', async () => {
  const { fsyncSync } = fs;
  const synced = new Set();
  fs.fsyncSync = (descriptor) => synced.add(fs.fstatSync(descriptor).ino);
  syncBuiltinESMExports();
  try {
    await writeBackup(join(root, 'week', 'monday'), filling('rows'));
  } finally {
    fs.fsyncSync = fsyncSync;
    syncBuiltinESMExports();
  }
  for (const dir of [root, join(root, 'week')]) assert.ok(synced.has(statSync(dir).ino), dir);
});

folders('a fresh volume is empty, and what a failed run left goes', async () => {
  const dir = join(root, 'volume');
  mkdirSync(join(dir, 'lost+found'), { recursive: true });
  writeFileSync(join(dir, 'p00007.records'), 'of an earlier release');
  await assert.rejects(
    writeBackup(dir, () => Promise.reject(new Error('too few'))),
    /too few/,
  );
  assert.equal(readFileSync(join(dir, 'p00007.records'), 'utf8'), 'of an earlier release');
  await refuseOccupied(dir);
  await writeBackup(dir, filling('rows'));
  assert.deepEqual(readdirSync(dir), ['lost+found', 'manifest.json', FILE]);
});

folders('a finished backup and other files stay untouched', async () => {
  const [finished, notes] = [join(root, 'finished'), join(root, 'notes')];
  await writeBackup(finished, filling('first'));
  await assert.rejects(writeBackup(finished, filling('second')), /it holds a backup/);
  assert.equal(readFileSync(join(finished, FILE), 'utf8'), 'first');
  assert.deepEqual(readdirSync(finished), ['manifest.json', FILE]);
  mkdirSync(notes);
  writeFileSync(join(notes, 'todo.txt'), '');
  await assert.rejects(refuseOccupied(notes), /it holds todo.txt/);
  renameSync(join(notes, 'todo.txt'), join(notes, 'LOCK'));
  writeFileSync(join(notes, 'LOCK'), 'of another program');
  await assert.rejects(refuseOccupied(notes), /it holds LOCK/);
});

folders('a second run on this machine is refused, and the first finishes', async () => {
  const dir = join(root, 'twice');
  await writeBackup(dir, async (work) => {
    await assert.rejects(writeBackup(dir, filling('second')), /is in use by/);
    return filling('first')(work);
  });
  assert.equal(readFileSync(join(dir, FILE), 'utf8'), 'first');
});

folders('a run that another machine has replaced fails, and moves no file', async () => {
  const dir = join(root, 'shared');
  const replaced = writeBackup(dir, async (work) => {
    const manifest = await filling('first')(work);
    // What the other run does, which this machine's lock does not reach.
    rmSync(work, { recursive: true });
    writeFileSync(join(dir, FILE), 'second');
    return manifest;
  });
  await assert.rejects(replaced, /another backup took it over/);
  assert.deepEqual(readdirSync(dir), [FILE]);
  assert.equal(readFileSync(join(dir, FILE), 'utf8'), 'second');
});

folders.run();
