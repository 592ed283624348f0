/** Counters and collections at real nodes: by the command, and by clients of every coordination. */
import * as assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MAIN } from '../launch.ts';
import { connect, startCluster, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { cli, startCli } from './harness.ts';

const typed = suite('typed keys at real nodes');
const dir = mkdtempSync(join(tmpdir(), 'coterie-typed-'));
let nodes = [];
let db;

typed.before(async () => {
  ({ nodes } = await startCluster(['a', 'b', 'c'], { partitions: 16 }));
  db = nodes[0].client();
  await db.increment('ready', 1, { w: 3 });
});

typed.after(async () => {
  await db?.close();
  await Promise.all(nodes.map((node) => node.stop()));
  rmSync(dir, { recursive: true, force: true });
});

const run = (line) => cli(line.split(' '), nodes[1].url);
const prints = async (line, stdout, code = 0) => {
  const ran = await run(line);
  assert.deepEqual([ran.stdout, ran.code], [stdout, code], `${line}: ${ran.stderr}`);
};

typed('every client counts exactly, and none misreads a typed key', async () => {
  await db.setOf('members').add('a');
  for (const coordination of ['server', 'owner', 'client']) {
    await using client = connect(nodes[2].url, { coordination });
    const key = `hits:${coordination}`;
    const lane = async () => {
      for (let i = 0; i < 10; i++) await client.increment(key, 2n ** 53n + 1n);
    };
    await Promise.all(Array.from({ length: 8 }, lane));
    const types = [];
    client.on(({ type }) => types.push(type));
    for (let i = 0; i < 8; i++) {
      assert.equal((await client.get(key)).text(), `${80n * (2n ** 53n + 1n)}`);
      await assert.rejects(client.get('members'), { code: 'WRONG_TYPE' });
    }
    assert.deepEqual(types, []);
  }
});

typed('the command changes and prints counters, sets and maps', async () => {
  await prints('increment n -9007199254740993 --ttl 1h', '-9007199254740993\n');
  assert.equal(Math.round((await db.counterOf('n').ttlMs()) / 60_000), 60);
  await prints('increment n --json', '{"outcome":"applied","total":"-9007199254740992"}\n');
  await prints(String.raw`set add s b a\n c --escaped`, '3 added\n');
  await prints('set remove s c d', '1 removed\n');
  await prints('set has s c', 'no\n', 1);
  await prints('get s', 'a\\n\nb\n');
  await prints('map put g --sort m name Ann age 7', '2 added\n');
  await prints('map increment g --sort m age 2', '9\n');
  await prints('map get g --sort m name', 'Ann\n');
  const { type, fields } = JSON.parse((await run('map list g --sort m --json')).stdout);
  assert.deepEqual([type, fields], ['map', { age: '9', name: 'Ann' }]);
  await prints('range g', 'm\t(map)\tage=9\tname=Ann\n');
  assert.match((await run('explain s')).stdout, /set of 2 members \(\d+ B/);
  const wrong = await run('map list s');
  assert.deepEqual([wrong.code, wrong.stdout], [3, '']);
  assert.match(wrong.stderr, /WRONG_TYPE \(refused\): this key holds a set, not a map/);
  await prints('increment n 1.5', '', 2);
});

typed('the command changes and prints sorted sets and lists', async () => {
  await db.operate('z', [['zadd', -9, 'low', 1, 'b', 2, 'c']]);
  await prints('sorted-set add z a -0.5', '1 added\n');
  await prints('sorted-set increment z b inf --json', '{"outcome":"applied","score":"Infinity"}\n');
  await prints('sorted-set delete-below z -0.5', '1 removed\n');
  await prints('sorted-set delete z c', '1 removed\n');
  await prints('sorted-set top z', 'b\tinf\na\t-0.5\n');
  await prints('sorted-set rank z b', '0\n');
  await prints('sorted-set score z c --json', '{"score":null}\n', 1);
  await prints('list push l d c b a --size-max 3', '3\n');
  await prints('list shift l', 'c\n');
  await prints('list list l', 'b\na\n');
  await prints('list pop none', '', 1);
});

typed('watch and the shell show a set', async () => {
  await db.setOf('w').add('x');
  const child = startCli(['watch', 'w'], nodes[1].url);
  const line = async () => String((await once(child.stdout, 'data'))[0]);
  try {
    assert.equal(await line(), '(set)\tx\n');
    assert.equal((await Promise.all([line(), db.delete('w')]))[0], '(deleted)\n');
  } finally {
    child.kill();
  }
  const stdout = await new Promise((resolve) => {
    const args = [MAIN, 'shell', '--url', nodes[1].url];
    const { stdin } = execFile(process.execPath, args, (_, output) => resolve(output));
    stdin.end("db.setOf('w').add('y')\ndb.get('w', { typed: true })\n");
  });
  assert.equal(stdout, "1\nset [ 'y' ]\n");
});

typed('a backup of typed keys has format 2, and no restore counts an increment twice', async () => {
  const folder = join(dir, 'backup');
  const succeeds = async (command, { url }, ...flags) => {
    const { code, stderr } = await cli([command, folder, ...flags], url);
    assert.equal(code, 0, stderr);
  };
  await db.increment('saved', 5, { w: 3 });
  await db.increment('deleted', 5, { w: 3 });
  await succeeds('backup', nodes[0]);
  const { format, features } = JSON.parse(readFileSync(join(folder, 'manifest.json'), 'utf8'));
  assert.deepEqual([format, features.includes('datatypes')], [2, true]);

  await db.increment('saved', 20);
  await db.delete('deleted');
  await db.increment('deleted', 20);
  await succeeds('restore', nodes[0], '--yes');
  assert.deepEqual([await db.increment('saved'), await db.increment('deleted')], [26, 21]);

  const other = await startNode({ id: 'a', dataDir: join(dir, 'other') });
  try {
    const client = other.client();
    await client.increment('saved', 100);
    for (const total of [106, 107]) {
      await succeeds('restore', other, '--yes');
      assert.equal(await client.increment('saved'), total);
    }
  } finally {
    await other.stop();
  }
});

typed.run();
