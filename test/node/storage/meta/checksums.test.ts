/** The checksums of the meta table stay true to the disk when a commit throws. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openLmdbStorage } from '../../../../src/adapters/lmdb-storage.ts';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { withChecksums } from '../../../../src/node/storage/meta/checksums.ts';
import { META } from '../../../../src/node/storage/meta/meta-rows.ts';
import { suite } from '../../../suite.ts';

const checksums = suite('checksums');
const dir = mkdtempSync(join(tmpdir(), 'coterie-checksums-'));
checksums.after(() => rmSync(dir, { recursive: true, force: true }));

const putOf = (key) => [{ type: 'put', table: 'meta', key, value: Uint8Array.of(1) }];

checksums('after a commit that threw, all fail and the file still opens', async () => {
  const file = openLmdbStorage(dir);
  const commit = (ops, done) =>
    ops[0]?.key === META.progress ? assert.fail('no statfs') : file.commit(ops, done);
  const storage = withChecksums({ ...file, commit }, nodeDigest);
  assert.throws(() => storage.commit(putOf(META.progress), assert.fail), /no statfs/);
  const result = await new Promise((done) => storage.commit(putOf(META.round), done));
  assert.match(result.reason, /no statfs/);
  assert.equal(withChecksums(file, nodeDigest).get('meta', META.round), undefined);
  await new Promise((done) => file.close(done));
});

checksums.run();
