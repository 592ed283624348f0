/** A rival opens the data file at the worst moments, as a node in another container could. */
import * as assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { open } from 'lmdb';
import { claimFile, draftOf } from '../../src/adapters/lmdb-claim.ts';
import { compactLmdbFile, openLmdbStorage } from '../../src/adapters/lmdb-storage.ts';
import type { Storage } from '../../src/ports/storage.ts';
import { STORE_FILES } from '../store-files.ts';
import { suite } from '../suite.ts';

const claim = suite<{ dir: string; path: string }>('the owner of an LMDB file');
claim.before.each((context) => {
  context.dir = fs.mkdtempSync(join(tmpdir(), 'coterie-claim-'));
  context.path = join(context.dir, 'coterie.mdb');
});
claim.after.each(({ dir }) => fs.rmSync(dir, { recursive: true, force: true }));

const KEY = Uint8Array.of(1);
const IN_USE = /is in use by another process/;

const close = (storage: Storage): Promise<void> => new Promise((done) => storage.close(done));

/** Runs `task` just before the next call of the file function `name` that names `path`. */
const before = (name: string, path: string, task: () => void): void => {
  const real = fs[name];
  fs[name] = (...args) => {
    if (args.includes(path)) {
      fs[name] = real;
      syncBuiltinESMExports();
      task();
    }
    return real(...args);
  };
  syncBuiltinESMExports();
};

const assertKeepsWrites = async (storage: Storage, dir: string): Promise<void> => {
  const put = { type: 'put', table: 'meta', key: KEY, value: KEY } as const;
  await new Promise((done) => storage.commit([put], done));
  await close(storage);
  const reopened = openLmdbStorage(dir);
  const value = reopened.get('meta', KEY);
  await close(reopened);
  assert.deepEqual(value, KEY);
  assert.deepEqual(
    fs.readdirSync(dir).filter((name) => name.includes('.new')),
    [],
  );
};

claim('is seen while it opens its tables', async ({ dir, path }) => {
  const root = open({ path, noSubdir: true, overlappingSync: false });
  try {
    claimFile(root, path, () => {
      root.getStats();
      root.openDB({ name: 'meta' });
      assert.throws(() => openLmdbStorage(dir), IN_USE);
    });
  } finally {
    await root.close();
  }
});

claim('yields to a rival that got past the write lock', async ({ path }) => {
  const [root, rival] = [1, 2].map(() => open({ path, noSubdir: true, overlappingSync: false }));
  const takeEntry = root.useReadTransaction.bind(root);
  root.useReadTransaction = () => {
    rival.getStats();
    return takeEntry();
  };
  try {
    assert.throws(() => claimFile(root, path, () => 'claimed'), IN_USE);
  } finally {
    await Promise.all([root.close(), rival.close()]);
  }
});

claim('keeps its file when a slower first start has made another', async ({ dir, path }) => {
  let rival;
  before('renameSync', path, () => (rival = openLmdbStorage(dir)));
  assert.throws(() => openLmdbStorage(dir), IN_USE);
  await assertKeepsWrites(rival, dir);
});

claim('keeps its file when a compaction was about to replace it', async ({ dir, path }) => {
  await close(openLmdbStorage(dir));
  let rival;
  before('renameSync', path, () => (rival = openLmdbStorage(dir)));
  const compaction = compactLmdbFile(dir, join(dir, 'compacted'), () => Promise.resolve());
  await assert.rejects(compaction, IN_USE);
  await assertKeepsWrites(rival, dir);
});

const replacing = claim.onUnix('Windows replaces no open file');

replacing('opens the file again if it was replaced during the claim', async ({ dir, path }) => {
  await close(openLmdbStorage(dir));
  const draft = draftOf(path);
  fs.copyFileSync(path, draft);
  before('readdirSync', dir, () => fs.renameSync(draft, path));
  await assertKeepsWrites(openLmdbStorage(dir), dir);
});

claim('deletes the drafts that a crash left, and no other file', async ({ dir, path }) => {
  const draft = draftOf(path);
  for (const file of [draft, `${draft}-lock`, `${path}.newest`]) fs.writeFileSync(file, 'left');
  await close(openLmdbStorage(dir));
  const names = fs.readdirSync(dir).toSorted();
  assert.deepEqual(names, [...STORE_FILES, 'coterie.mdb.newest']);
});

claim.run();
