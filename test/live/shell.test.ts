/** `coterie shell` and `coterie scan`, as somebody types them. */
import * as assert from 'node:assert/strict';
import { buffer } from 'node:stream/consumers';
import { launch } from '../launch.ts';
import { connect } from '../nodes.ts';
import { suite } from '../suite.ts';
import { LiveCluster, cli, startCli } from './harness.ts';

const shell = suite('the shell');

let shared: LiveCluster;
shell.before(async () => void (shared = await LiveCluster.start(3)));
shell.after(() => shared?.end());

const typed = async (url: string, lines: readonly string[]): Promise<string> => {
  const { child, exited } = launch(['shell', '--url', url], { stdin: 'pipe', stdout: 'pipe' });
  let out = '';
  child.stdout!.on('data', (bytes: Buffer) => (out += bytes.toString()));
  child.stderr!.on('data', (bytes: Buffer) => (out += bytes.toString()));
  child.stdin!.end(`${lines.join('\n')}\n`);
  const [code] = await exited;
  assert.equal(code, 0, out);
  return out;
};

shell('runs what is typed with a client, and shows values as people read them', async () => {
  const url = shared.urls[0]!;
  const out = await typed(url, [
    "await db.put('cart', 'milk')",
    "(await db.put('cart', 'eggs')).outcome",
    "db.get('cart')",
    "await db.update('tags', (tags) => void tags.add('new'), { merge: observedRemoveSet() })",
    "[...(await db.get('tags')).as(observedRemoveSet())]",
    "db.put('', 'v')",
    'nobody.knows(this)',
    'await nobody.knows(this)',
    "'still here'",
    'const both = async () => {',
    "  const [cart, tags] = await Promise.all([db.get('cart'), db.get('tags')]);",
    '  return `${cart.values.length} and ${tags.values.length}`;',
    '};',
    'both()',
    '.clear',
    "db.get('nothing')",
  ]);
  assert.match(out, /'applied'/);
  assert.match(out, /found \[ '(milk', 'eggs|eggs', 'milk)' \]/);
  assert.match(out, /\[ 'new' \]/);
  assert.match(out, /KEY_EMPTY/);
  assert.match(out, /'still here'/);
  assert.match(out, /'2 and 1'/, 'several lines, and a promise of the shell itself');
  assert.match(out, /never-seen \[\]\s*$/, 'cleared, it has its client again');
});

shell('get prints the very bytes of a value, and ends the line', async () => {
  const [url] = shared.urls;
  await using client = connect(url!);
  await client.put('photo', new Uint8Array([0xff, 0xd8, 0x00]));
  await client.close();
  const child = startCli(['get', 'photo'], url);
  assert.deepEqual(await buffer(child.stdout!), Buffer.from([0xff, 0xd8, 0x00, 0x0a]));
});

shell('scan prints the keys of a prefix, as text or JSON, and stops at a limit', async () => {
  // This test counts all keys, so it needs an empty store.
  const cluster = await LiveCluster.start(1);
  try {
    const [url] = cluster.urls;
    await using client = connect(url!);
    for (const key of ['a:1', 'a:2\n', new Uint8Array([0x61, 0x3a, 0xff]), 'b:1']) {
      await client.put(key, 'v');
    }
    const lines = async (...args: string[]): Promise<string[]> => {
      const { code, stdout, stderr } = await cli(['scan', ...args], url);
      assert.equal(code, 0, stderr);
      return stdout.split('\n').slice(0, -1).sort();
    };
    assert.equal((await lines('a:')).length, 3, 'a newline in a key makes no second line');
    assert.deepEqual(await lines('a:', '--json'), [
      '{"key":"YTr/","encoding":"base64"}',
      '{"key":"a:1"}',
      '{"key":"a:2\\n"}',
    ]);
    assert.equal((await lines()).length, 4);
    assert.equal((await lines('--limit', '2')).length, 2);
    const statuses = client.statuses({ everyMs: 5 });
    for (let i = 0; i < 3; i++) {
      const { value, done } = await statuses.next();
      assert.ok(done !== true && value['node'] === 'n1');
    }
    const last = statuses.next().then(() => statuses.next());
    await client.close();
    assert.equal((await last.catch(() => ({ done: true }))).done, true, 'closed, it ends');
  } finally {
    await cluster.end();
  }
});

shell.run();
