/** Bad inputs that only a real process can show: hostile keys in what people read, a disk that fails. */
import * as assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CoterieError } from '../../src/client/index.ts';
import { startNode as startPlainNode } from '../../src/index.ts';
import { launch } from '../launch.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { cli } from './harness.ts';

const inputs = suite('bad inputs, live');
const dir = mkdtempSync(join(tmpdir(), 'coterie-inputs-'));
inputs.after(() => rmSync(dir, { recursive: true, force: true }));

inputs('any bytes may be a key, and no table shows them raw [bad input 10d]', async () => {
  const node = await startNode({ dataDir: join(dir, 'keys'), id: 'n1' });
  try {
    const client = node.client();
    const keys = ['\0', 'line\nbreak', '../../etc/passwd', '\u001b[2J', '<script>', '\u202e'];
    for (const key of keys) {
      await client.put(key, 'v');
      assert.deepEqual((await client.get(key)).texts(), ['v']);
    }
    const raw = Uint8Array.of(0xff, 0xfe, 0);
    await client.put(raw, 'v');
    const tables: string[] = [];
    for (const args of [['scan'], ['top-keys'], ...keys.slice(1).map((key) => ['explain', key])]) {
      const { code, stdout, stderr } = await cli(args, node.url);
      assert.equal(code, 0, `${args.join(' ')}: ${stderr}`);
      tables.push(stdout);
    }
    const shown = tables.join('');
    assert.doesNotMatch(shown, /[\u0000-\u0009\u000b-\u001f\u007f\u202e]/, JSON.stringify(shown));
    assert.match(tables[0]!, /^line\\nbreak$/m);
    assert.equal(tables[0]!.trimEnd().split('\n').length, keys.length + 1, 'a line for each key');
  } finally {
    await node.stop();
  }
});

inputs('an option of startNode that is none, or cannot be, is refused by its name', async () => {
  for (const [options, named] of [
    [{ dataDir: undefined }, /^dataDir: expected text, found undefined/],
    [{ id: 1 }, /^id: expected text, found 1/],
    [{ security: { secretFile: true } }, /^security\.secretFile: expected text, found true/],
    [{ bootstrap: ['n1', 2] }, /^bootstrap: expected a list of .*, found \["n1",2\]/],
    [{ id: 'n3', bootstrap: ['n1', 'n2'] }, /^--bootstrap does not list n3/],
    [{ seed: ['ws://127.0.0.1:1'] }, /^seed is not an option/],
    [{ security: { tokenFile: 'tokens.json' } }, /^security\.tokenFile is not an option/],
    [{ seeds: ['http://127.0.0.1:1'] }, /^seeds: expected host:port, ws:.*, found "http:/],
    [{ seeds: 1 }, /^seeds: expected a comma-separated list .* found 1$/],
    [{ logKeys: 'hash' }, /^logKeys: expected one of prefix, escaped, hashed, found "hash"/],
    [{ logLevel: 'trace' }, /^logLevel: expected one of debug, /],
    [{ logTo: console }, /^logTo: expected a stream, or .* for a logger/],
    [{ stopping: 'drain' }, /^stopping: expected one of at-once, /],
  ] as const) {
    const started = startPlainNode({ dataDir: join(dir, 'never'), ...(options as object) });
    await assert.rejects(started, { name: 'RangeError', message: named });
  }
  assert.ok(!existsSync(join(dir, 'never')));
});

inputs('an option of startNode that is undefined is not given', async () => {
  const unset = { id: undefined, listen: undefined, seeds: undefined, bootstrap: undefined };
  const more = { n: undefined, admin: undefined, security: undefined, config: undefined };
  const dataDir = join(dir, 'unset');
  const node = await startPlainNode({ ...unset, ...more, dataDir, logLevel: 'silent' });
  await node.stop();
});

inputs('what no frame can hold is refused, and nobody else on the connection notices', async () => {
  const node = await startNode({ dataDir: join(dir, 'large'), id: 'n1' });
  const client = connect(node.url);
  try {
    await client.put('small', 'v');
    const lost: string[] = [];
    client.on((event) => {
      if (event.type === 'disconnected') lost.push(event.reason);
    });
    const value = new Uint8Array(3 * 1024 * 1024);
    const large = client.put('large', value).catch((error: unknown) => error);
    assert.deepEqual((await client.get('small')).texts(), ['v']);
    const error = await large;
    assert.ok(error instanceof CoterieError);
    assert.deepEqual([error.code, error.outcome], ['VALUE_TOO_LARGE', 'refused']);
    for await (const { error } of client.putMany([{ key: 'large', value }])) {
      assert.equal(error?.code, 'VALUE_TOO_LARGE');
    }
    assert.deepEqual(lost, []);
  } finally {
    await client.close();
    await node.stop();
  }
});

inputs(
  'a commit that the disk refuses: the process says so and exits with 3 [bad input 17c]',
  async () => {
    const start = ['start', '--id', 'n1', '--bootstrap', 'n1', '--data', join(dir, 'full')];
    start.push('--listen', '127.0.0.1:0', '--log-level', 'error');
    // No file of this process may grow beyond 2 MiB: the next page is refused by the kernel.
    const { exited, listening, log } = launch(start, {
      execPath: 'bash',
      execArgv: ['-c', 'ulimit -f 2048; exec "$@"', 'bash', process.execPath],
    });
    const over = new AbortController();
    void exited.then(() => over.abort());
    const { url } = await listening();
    const client = connect(url);
    const acknowledged: number[] = [];
    try {
      for (let i = 0; i < 8; i++) {
        await client.put(`k${i}`, new Uint8Array(1024 * 1024).fill(i), { signal: over.signal });
        acknowledged.push(i);
      }
    } catch {
      // The node has ended: what it did not acknowledge is nobody's.
    } finally {
      await client.close('now');
    }
    assert.equal((await exited)[0], 3, log());
    assert.match(log(), /the node stopped: commit failed/);
    const again = launch(start);
    try {
      const reopened = await again.listening();
      await using reader = connect(reopened.url);
      for (const i of acknowledged) {
        assert.equal(
          (await reader.get(`k${i}`)).values[0]?.[0],
          i,
          'what was acknowledged is there',
        );
      }
    } finally {
      await again.end('SIGKILL');
    }
  },
);

inputs.run();
