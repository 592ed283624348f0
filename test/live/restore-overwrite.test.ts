/** `coterie restore --overwrite` undoes a mistake. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { manifestOf } from '../../src/cli/backup/backup-files.ts';
import { overwrite as overwriteThrough } from '../../src/cli/backup/overwrite.ts';
import { RestoreSource } from '../../src/cli/backup/restore-source.ts';
import { Selection } from '../../src/cli/backup/selection.ts';
import { eventually } from '../eventually.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { pictureOf, strongOf, writeEveryKind } from './every-kind.ts';
import { LiveCluster, cli } from './harness.ts';

const overwrites = suite('restore --overwrite');
const dir = mkdtempSync(join(tmpdir(), 'coterie-overwrite-'));
const folder = join(dir, 'backup');
const PREFIX = 'user:42:';
/** Each has a value beside a newer delete or expired value. */
const HIDDEN = ['deleted', 'expired', 'now a set', 'now a string'].map((name) => `raced:${name}`);

let [cluster, db, keys, saved] = [];

const restore = (...args) => cli(['restore', folder, ...args], cluster.urlOf('n1'));
const overwrite = (...args) => restore('--prefix', PREFIX, '--overwrite', ...args);
const textOf = async (key) => (await db.get(key)).text();

const assertAsSaved = async () => {
  const now = await pictureOf(db, keys);
  assert.deepEqual(
    now.map(({ shown }) => shown),
    saved.map(({ shown }) => shown),
  );
  for (const [at, { shown, expiresAtMs }] of saved.entries()) {
    const isNear = Math.abs(now[at].expiresAtMs - expiresAtMs) < 10_000;
    assert.ok(isNear || now[at].expiresAtMs === expiresAtMs, `the lifetime of ${shown}`);
  }
};

overwrites.before(async () => {
  const defaults = ['--defaults', 'cache:=ttl:1h', '--defaults', 'session:=lww'];
  const flags = ['--partitions', '8', '--strong', strongOf(PREFIX), ...defaults];
  cluster = await LiveCluster.start(3, flags);
  db = connect(cluster.urls);
  keys = await writeEveryKind(db, PREFIX);
  for (const name of ['deleted', 'expired', 'x']) await db.put(PREFIX + name, 'old');
  await db.delete(`${PREFIX}deleted`);
  await db.put(`${PREFIX}expired`, 'old', { ttlMs: 1, lastWriteWins: true });
  await db.put('user:43:put', 'old');
  await db.put('cache:put', 'v', { ttlMs: Infinity });
  await db.set('cache:string', 'v', { ttlMs: Infinity });
  await db.setOf('cache:set', { ttlMs: Infinity }).add('v');
  // A delete that has not seen the value, and is newer.
  const { context } = await db.get('session:1');
  await db.put('session:1', 'logged in');
  await db.delete('session:1', { context, lastWriteWins: false });
  for (const key of HIDDEN) {
    const blind = { context: (await db.get(key)).context };
    await db.put(key, 'older');
    if (key === 'raced:expired') await db.put(key, 'newer', { ttlMs: 1 });
    else await db.delete(key, blind);
  }
  await db.put('raced:two', 'older');
  await db.put('raced:two', 'newer', { ttlMs: 3_600_000 });
  saved = await pictureOf(db, keys);
  const { code, stderr } = await cli(['backup', folder], cluster.urlOf('n1'));
  assert.equal(code, 0, stderr);
});

overwrites.after(async () => {
  await db?.close();
  await cluster?.end();
  rmSync(dir, { recursive: true, force: true });
});

overwrites('it needs a selection that is not empty', async () => {
  for (const [args, message] of [
    [['--overwrite'], /needs --prefix, --key or --db/],
    [['--overwrite', '--prefix', '', '--yes'], /--prefix: expected 1 to/],
  ]) {
    const { code, stderr } = await restore(...args);
    assert.equal(code, 2, stderr);
    assert.match(stderr, message);
  }
});

overwrites('a part of the selection that matches nothing is named', async () => {
  const { stdout } = await overwrite('--key', 'user:44');
  assert.deepEqual(stdout.match(/nothing in the backup.*/g), [
    'nothing in the backup matches user:44',
  ]);
});

overwrites('the plan names databases and strong keys, and changes nothing', async () => {
  for (const key of keys) await db.operate(key, [['del']]);
  const before = [await pictureOf(db, keys), await db.admin('strong.floor')];
  const { code, stdout, stderr } = await overwrite();
  assert.equal(code, 3, stderr);
  assert.match(stderr, /nothing was changed: to go ahead, add --yes/);
  const databases = `${keys.length - 2} in database 0, 2 in database 3, 1 in database 15`;
  assert.match(stdout, new RegExp(`^would replace ${keys.length + 1} keys .*: ${databases}\n`));
  assert.match(stdout, /4 strong keys.*\n {2}"user:42:lock:put" in database 3\n {2}user:42:lock:/);
  assert.match(stdout, /not changed: 2 keys/);
  const plan = JSON.parse((await overwrite('--db', '15', '--json')).stdout);
  assert.deepEqual([plan.written, plan.databases], [false, [{ database: 15, keys: 1 }]]);
  assert.deepEqual(await pictureOf(db, keys), before[0]);
  assert.equal((await db.admin('strong.floor')).version, before[1].version);
});

overwrites('deleted keys of every kind come back, and other keys are left alone', async () => {
  const others = ['deleted', 'expired', 'new'].map((name) => PREFIX + name).concat('user:43:put');
  for (const key of others) await db.set(key, 'newer');
  const { code, stdout, stderr } = await overwrite('--yes');
  assert.equal(code, 0, stderr);
  assert.match(stdout, new RegExp(`^replaced ${keys.length + 1} keys`));
  await assertAsSaved();
  for (const key of others) assert.equal(await textOf(key), 'newer', key);
});

overwrites('--db alone puts one database back', async () => {
  for (const key of keys) if (key.database === 3) await db.operate(key, [['del']]);
  const { stdout } = await restore('--db', '3', '--overwrite', '--yes');
  assert.match(stdout, /^replaced 2 keys .*: 2 in database 3\n/);
  await assertAsSaved();
});

overwrites('it replaces values of other types, and may be repeated', async () => {
  for (const [at, key] of keys.entries()) {
    const other = [
      ['sadd', 'other'],
      ['incrby', 1],
      ['set', 'other'],
    ][at % 3];
    await db.operate(key, [['del'], other, ['pexpire', 60_000]]);
  }
  for (let round = 0; round < 2; round++) {
    const { code, stderr } = await overwrite('--yes');
    assert.equal(code, 0, stderr);
    await assertAsSaved();
  }
});

overwrites("a prefix's defaults neither add a lifetime nor undo a logout", async () => {
  const lasting = ['cache:put', 'cache:string', 'cache:set'];
  for (const key of lasting) await db.delete(key);
  await db.put('session:1', 'logged in again');
  const args = ['--prefix', 'cache:', '--key', 'session:1', '--overwrite', '--yes'];
  assert.match((await restore(...args)).stdout, /^replaced 3 keys.*\nnot changed: 1 key /);
  for (const { count, expiresAtMs } of await pictureOf(db, lasting)) {
    assert.deepEqual([count, expiresAtMs], [1, undefined]);
  }
  assert.equal(await textOf('session:1'), 'logged in again');
});

overwrites('an older sibling comes back, and last-write-wins shows it at no moment', async () => {
  for (const key of [...HIDDEN, 'raced:two']) await db.delete(key);
  await db.setOf('raced:now a set').add('member');
  await db.set('raced:now a string', 'present');
  const newestOf = async (key) => (await db.get(key, { lastWriteWins: true })).texts();
  const shown = new Set();
  await using observed = connect(cluster.urls);
  for (const method of ['put', 'delete', 'operate']) {
    const write = observed[method].bind(observed);
    observed[method] = async (key, ...args) => {
      const result = await write(key, ...args);
      for (const text of await newestOf(key)) shown.add(`${Buffer.from(key.name)} is ${text}`);
      return result;
    };
  }
  const selection = new Selection({ prefix: ['raced:'] });
  const source = new RestoreSource(folder, await manifestOf(folder), selection);
  await overwriteThrough(observed, undefined, source, { yes: true, json: true, timeout: 30_000 });
  assert.deepEqual([...shown], ['raced:two is newer']);
  for (const key of HIDDEN) assert.deepEqual((await db.get(key)).texts(), ['older'], key);
  assert.deepEqual((await db.get('raced:two')).texts().toSorted(), ['newer', 'older']);
  assert.deepEqual(await newestOf('raced:two'), ['newer']);
});

overwrites('an export marks the values that last-write-wins hides', async () => {
  const { stdout } = await cli(['export', folder, '--prefix', 'raced:']);
  const marked = stdout
    .trim()
    .split('\n')
    .map(JSON.parse)
    .filter((row) => row.newestDeleted);
  assert.deepEqual(marked.map(({ key }) => key).toSorted(), HIDDEN);
});

overwrites('a key beyond the limits stays untouched, is named, and fails the command', async () => {
  const node = await startNode({
    dataDir: join(dir, 'small'),
    config: {
      valueBytesMax: 500_000,
      collections: { membersMax: 11_000 },
      replica: { siblingsMax: 1 },
    },
  });
  try {
    const small = node.client();
    const odd = ['large', 'large set', 'large list', 'siblings', 'lock:put'];
    for (const name of odd) await small.set(PREFIX + name, 'present');
    const args = ['restore', folder, '--prefix', PREFIX, '--overwrite', '--yes'];
    const { code, stdout } = await cli(args, node.url);
    assert.equal(code, 4, stdout);
    assert.match(
      stdout,
      /cannot restore user:42:large set: it has more than 11000 members \(see the setting collections\.membersMax\)\n/,
    );
    assert.match(stdout, /cannot restore user:42:lock:put: the key was strong/);
    for (const name of odd) {
      assert.ok(stdout.includes(`cannot restore ${PREFIX}${name}: `), name);
      assert.equal((await small.get(PREFIX + name)).text(), 'present', name);
    }
    assert.equal((await small.get(`${PREFIX}counter`)).text(), '100');
  } finally {
    await node.stop();
  }
});

overwrites('with two of three nodes down it fails, and names the key', async () => {
  await db.set(`${PREFIX}put`, 'newer', { w: 3 });
  await db.set(`${PREFIX}hash`, 'newer', { w: 3 });
  await cluster.kill('n2', 'n3');
  const isAlone = ({ nodes }) => nodes.filter(({ health }) => health === 'down').length === 2;
  await eventually('they are down', async () => isAlone(await db.status()));
  for (const key of [`${PREFIX}put`, `${PREFIX}hash`]) {
    const { code, stderr } = await restore('--key', key, '--overwrite', '--yes');
    assert.equal(code, 4, stderr);
    assert.ok(
      stderr.includes(`0 keys replaced so far. Run the command again. Cause: ${key}: `),
      stderr,
    );
    assert.equal(await textOf(key), 'newer');
  }
});

overwrites.run();
