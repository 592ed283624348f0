/** Real nodes on a real file system that another program fills (RULES A14). */
import * as assert from 'node:assert/strict';
import { readdirSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { verifyDataDirectory } from '../../src/server/offline.ts';
import { eventually } from '../eventually.ts';
import { launch } from '../launch.ts';
import { connect } from '../nodes.ts';
import { isSettled } from '../release/build.ts';
import { smallDisk, withSmallDisks } from '../small-disk.ts';
import { suite } from '../suite.ts';

const tests = suite('a disk that another program fills');
const full = withSmallDisks(tests);

const VALUE = 'v'.repeat(50_000);
const FLAGS = ['--listen=127.0.0.1:0', '--admin=off', '--partitions=4'];

const launchOn = (dataDir, flags = []) => {
  const node = launch(['start', '--data', dataDir, ...FLAGS, ...flags], { stdout: 'pipe' });
  let events = '';
  node.child.stdout.on('data', (text) => (events += text));
  return {
    ...node,
    events: () => events + node.log(),
    hasEnded: () => (node.child.exitCode ?? node.child.signalCode) !== null,
    [Symbol.asyncDispose]: () => node.end('SIGKILL'),
  };
};

const start = async (dataDir, flags) => {
  const node = launchOn(dataDir, flags);
  const { url } = await node.listening();
  const db = connect(url, { coordination: 'server', timeoutMs: 10_000 });
  return {
    ...node,
    url,
    db,
    [Symbol.asyncDispose]: () => db.close().then(() => node.end('SIGKILL')),
  };
};

const outcomeOf = (request) =>
  request.then(
    () => 'applied',
    ({ code }) => code,
  );

for (const type of ['ramfs', 'tmpfs']) {
  full(`a ${type} without a size is not full`, async () => {
    await using disk = await smallDisk(0, 0, type);
    await using node = await start(join(disk.root, 'n1'));
    await node.db.set('key', VALUE);
    assert.equal((await node.db.get('key')).text(), VALUE);
    assert.doesNotMatch(JSON.stringify(await node.db.status()), /the disk of/);
  });
}

full('three quiet nodes refuse a set, serve reads, and resume', async () => {
  await using disk = await smallDisk(96);
  const founder = (id, seeds) =>
    start(join(disk.root, id), [`--id=${id}`, '--bootstrap=a,b,c', ...seeds]);
  await using a = await founder('a', []);
  await using b = await founder('b', [`--seed=${a.url}`]);
  await using c = await founder('c', [`--seed=${a.url}`]);
  await eventually('a settled cluster', async () => isSettled(await a.db.status()));
  await a.db.set('old', 'kept', { w: 3, dw: 3 });
  await sleep(2500);

  disk.fill();
  await sleep(200);
  assert.equal(await outcomeOf(a.db.set('new', VALUE)), 'INSUFFICIENT_STORAGE');
  for (const { db } of [a, b, c]) assert.equal((await db.get('old')).text(), 'kept');
  disk.free();
  await eventually(
    'a set is applied',
    async () => (await outcomeOf(a.db.set('new', VALUE, { w: 3, dw: 3 }))) === 'applied',
  );
});

/** Leaves the node with a commit that does not fit on its disk. It needs `SLOW_FLUSH`. */
const blockCommit = async ({ db }, disk) => {
  await db.put('durable', 'kept', { dw: 1 });
  await db.put('buffered', VALUE.repeat(10), { dw: 0 });
  disk.fill();
  await eventually('the commit waits', async () =>
    (await db.status()).notes.some((note) => note.includes('cannot save')),
  );
};
const SLOW_FLUSH = ['--flush-interval-ms=4000', '--drain-timeout-ms=1000'];

full('a commit waits for space, beyond the deadline of a hung disk', async () => {
  await using disk = await smallDisk(96);
  const dataDir = join(disk.root, 'data');
  await using node = await start(dataDir, SLOW_FLUSH);
  await blockCommit(node, disk);
  await sleep(11_500);
  assert.equal((await node.db.get('durable')).text(), 'kept');
  assert.equal(await outcomeOf(node.db.put('refused', 'v')), 'INSUFFICIENT_STORAGE');
  assert.equal(await outcomeOf(node.db.delete('durable')), 'INSUFFICIENT_STORAGE');
  assert.doesNotMatch((await node.db.status()).notes.join(), /stops by itself/);

  disk.free();
  await eventually(
    'a put is durable',
    async () => (await outcomeOf(node.db.put('later', 'v', { dw: 1 }))) === 'applied',
  );
  await node.end('SIGKILL');
  assert.equal((await verifyDataDirectory(dataDir)).damaged, 0);
  await using again = await start(dataDir);
  const sizes = ['durable', 'buffered', 'refused', 'later'].map(
    async (key) => (await again.db.get(key)).values[0]?.length,
  );
  assert.deepEqual(await Promise.all(sizes), [4, 500_000, undefined, 1]);
});

full('a node whose commit waits can stop, and logs what it could not save', async () => {
  await using disk = await smallDisk(96);
  const dataDir = join(disk.root, 'data');
  await using node = await start(dataDir, SLOW_FLUSH);
  await blockCommit(node, disk);
  assert.equal(await node.end(), 0);
  assert.match(node.events(), /"node\.stop\.unsaved".*the disk is full/);
  disk.free();
  await using again = await start(dataDir);
  assert.equal((await again.db.get('durable')).text(), 'kept');
});

const DIRECTORIES = {
  'a new directory': (dataDir) => rmSync(dataDir, { recursive: true }),
  'a directory without lock files': (dataDir, locks) => locks.forEach((lock) => rmSync(lock)),
  // A start that died of SIGBUS, or a sparse copy, leaves them so.
  'lock files without disk blocks': (dataDir, locks) =>
    locks.forEach((lock) => [0, 8256].forEach((bytes) => truncateSync(lock, bytes))),
};

for (const [name, prepare] of Object.entries(DIRECTORIES)) {
  full(`a start says how much space to free: ${name}`, async () => {
    await using disk = await smallDisk(16);
    const dataDir = join(disk.root, 'data');
    {
      await using node = await start(dataDir);
      await eventually('it serves', () => node.events().includes('node.serving'));
    }
    const locks = readdirSync(dataDir).filter((file) => file.endsWith('-lock'));
    prepare(
      dataDir,
      locks.map((file) => join(dataDir, file)),
    );
    rmSync(join(dataDir, 'LOCK'), { force: true });
    // Each step of a start needs a few more pages. The advice must cover them all.
    for (const kibibytes of [0, 4, 8, 16, 32, 4096]) {
      disk.fill(kibibytes * 1024);
      await using node = launchOn(dataDir);
      const serves = () => node.events().includes('node.serving');
      await eventually('it serves or exits', () => serves() || node.hasEnded());
      if (serves()) return assert.ok(kibibytes > 0);
      assert.deepEqual(await node.exited, [3, null], node.log());
      assert.match(node.log(), /the disk is full \(.* free\)\. Free at least 4 MiB/);
    }
    assert.fail('it does not start with the space that it asked for');
  });
}

full('a start without free inodes names them, and how many it needs', async () => {
  // Each of these counts fails at another file.
  for (const free of [0, 1, 2, 3, 4, 5]) {
    await using disk = await smallDisk(256, 1 + free);
    await using node = launchOn(join(disk.root, 'data'));
    assert.deepEqual(await node.exited, [3, null], node.log());
    assert.match(node.log(), /run out of inodes \(\d free\)\. Delete at least 16 other files/);
  }
  await using disk = await smallDisk(256, 1 + 16);
  await using node = await start(join(disk.root, 'data'));
  await eventually('it serves', () => node.events().includes('node.serving'));
});

tests.run();
