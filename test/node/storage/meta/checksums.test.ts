/** The checksums of `meta` and `members` refuse damage, but not what older builds write (RULES A26). */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openLmdbStorage } from '../../../../src/adapters/lmdb-storage.ts';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { sameBytes } from '../../../../src/core/base/bytes.ts';
import { bytesOfString } from '../../../../src/core/base/ids.ts';
import { BOOK } from '../../../../src/node/storage/meta/book-store.ts';
import { withChecksums } from '../../../../src/node/storage/meta/checksums.ts';
import { META, RESTORED } from '../../../../src/node/storage/meta/meta-rows.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { SimDisk } from '../../../../src/sim/runtime/disk.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { encodeCbor } from '../../../../src/wire/cbor.ts';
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

const put = (table, key, value) => ({ type: 'put', table, key, value });
const identity = (fields) => put('meta', META.self, encodeCbor({ id: 'n1', ...fields }));
const entry = (version) => put('members', Uint8Array.of(0, 1), Uint8Array.of(version));
const open = (file) => withChecksums(file, nodeDigest);

/** The file of a node in its first incarnation. A commit to `file` itself bypasses the checksums. */
const usedFile = () => {
  const world = new WorldClock();
  const file = new SimDisk().open(new LifeClock(world), randomStream(1, 'disk'));
  const commit = (storage, ...ops) => {
    storage.commit(ops, ({ type }) => assert.equal(type, 'durable'));
    world.advance(10);
  };
  commit(
    open(file),
    identity({ incarnation: 1, hasChecksums: true }),
    put('meta', META.birthmark, bytesOfString(file.birthmark())),
    put('members', BOOK, Uint8Array.of(1)),
    entry(1),
  );
  return { file, commit };
};

checksums('a row that a range shows, but a get does not find, is missing', () => {
  const { file } = usedFile();
  const get = (table, key) => (sameBytes(key, BOOK) ? undefined : file.get(table, key));
  assert.throws(() => open({ ...file, get }), /the membership history is missing/);
});

checksums('an ownership entry may be replaced, but its old value may not come back', () => {
  const { file, commit } = usedFile();
  commit(open(file), entry(2));
  assert.doesNotThrow(() => open(file));
  commit(file, entry(1));
  assert.throws(() => open(file), /the list of partition owners/);
});

checksums('a file that has lost its whole meta table does not pass for a new one', () => {
  const { file, commit } = usedFile();
  const rows = file.range('meta', { limit: Infinity });
  commit(file, ...rows.map(({ key }) => ({ type: 'remove', table: 'meta', key })));
  assert.throws(() => open(file), /the identity is missing/);
});

checksums('only a higher incarnation that also lacks the mark voids the checksums', () => {
  const { file, commit } = usedFile();
  for (const damaged of [{ incarnation: 3, hasChecksums: true }, { incarnation: 1 }]) {
    commit(file, identity(damaged));
    assert.throws(() => open(file), /the identity/);
  }
  commit(file, identity({ incarnation: 2 }), entry(2));
  assert.doesNotThrow(() => open(file));
});

checksums('an older build may change the birthmark only to restore or compact the file', () => {
  const { file, commit } = usedFile();
  commit(file, put('meta', META.birthmark, RESTORED));
  assert.doesNotThrow(() => open(file));
  commit(file, put('meta', META.birthmark, bytesOfString('compacted')));
  assert.doesNotThrow(() => open({ ...file, birthmark: () => 'compacted' }));
  assert.throws(() => open(file), /the row "birthmark"/);
});

checksums.run();
