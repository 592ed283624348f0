/** The command as a user types it: exit codes, and messages that name what is wrong. */
import * as assert from 'node:assert/strict';
import { closeSync, existsSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bytesText } from '../../src/core/base/bytes-text.ts';
import { tableText } from '../../src/cli/shared/table.ts';
import { launch } from '../launch.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { cli, startCli } from './harness.ts';

const command = suite('the command line');
const dir = mkdtempSync(join(tmpdir(), 'coterie-command-'));
command.after(() => rmSync(dir, { recursive: true, force: true }));

command(
  'port 70000, unknown flag or config key: exit 2, naming the option [bad input 22a, 22b]',
  async () => {
    const file = join(dir, 'unknown.json');
    writeFileSync(file, '{"replica": {"hintMax": 5}}');
    const utf16 = join(dir, 'utf-16.json');
    writeFileSync(utf16, '\ufeff{}', 'utf16le');
    const data = ['start', '--data', join(dir, 'never')];
    for (const [args, named] of [
      [[...data, '--listen', '127.0.0.1:70000'], /listen: .*70000/],
      [[...data, '--seed', 'http://127.0.0.1:1'], /seed: .*http:/],
      [[...data, '--advertise', 'ws://127.0.0.1:70000'], /advertise: .*70000/],
      [['get', 'cart', '--url', 'ws://127.0.0.1:70000'], /ws:.*70000/],
      [[...data, '--patience-millis', '5'], /--patience-millis/],
      [[...data, '--patience-ms', '5 parsecs'], /--patience-ms: .*5 parsecs/],
      [[...data, '--redial-min-ms', '5s'], /redialMinMs .* redialMaxMs/],
      [[...data, '--config', file], /replica\.hintMax in .*unknown\.json/],
      [[...data, '--config', utf16], /expected UTF-8 text in .*utf-16\.json/],
      [['start'], /--data/],
      [
        [...data, '--listen', ':0', '--allow-faults', '--admin', 'off'],
        /allow-faults needs an admin port/,
      ],
      [['config', '--n', '17'], /--n: expected 1 to 16/],
      [['delete', 'cart', '--ttl', '60000'], /unknown option '--ttl'/],
    ] as const) {
      const { code, stderr } = await cli(args);
      assert.equal(code, 2, `${args.join(' ')}: ${stderr}`);
      assert.match(stderr, named);
    }
  },
);

command('config --effective says where each value comes from', async () => {
  const file = join(dir, 'node.json');
  // As an editor on Windows saves it.
  writeFileSync(file, '\ufeff{"suspicion": {"downAfterMs": "2s"}}\r\n');
  const args = ['config', '--effective', '--config', file, '--patience-ms', '50ms'];
  const { code, stdout } = await cli([...args, '--json']);
  assert.equal(code, 0);
  const settings = JSON.parse(stdout) as Record<string, unknown>;
  const down = { value: 2000, origin: 'file', source: file };
  assert.deepEqual(settings['suspicion.downAfterMs'], down);
  const patience = { value: 50, origin: 'flag', source: '--patience-ms' };
  assert.deepEqual(settings['patienceMs'], patience);
  assert.deepEqual(settings['lingerMs'], { value: 1000, origin: 'default' });
  const table = await cli(args);
  assert.match(table.stdout, /^suspicion\.downAfterMs +2 s +file \(.*node\.json\)$/m);
});

command('config --effective prints its table, then rejects defaults as a start does', async () => {
  const cache = ['--defaults', 'cache:=evict'];
  for (const [flags, reason] of [
    [cache, /needs a size limit/],
    [[...cache, '--replica-evict-bytes', '1kB'], /at least 1MiB/],
    [[...cache, '--replica-evict-bytes', '1GiB', '--strong', 'cache:'], /never evicted/],
    [['--defaults', 'cache:=evcit'], /--defaults "cache:=evcit": expected/],
  ]) {
    const table = await cli(['config', '--effective', ...flags]);
    assert.equal(table.code, 2, flags.join(' '));
    assert.match(table.stdout, /^defaults +cache:=ev/m);
    assert.match(table.stderr, reason);
    const start = await cli(['start', '--data', join(dir, 'never'), ...flags]);
    assert.equal(start.code, 2);
    assert.ok(start.stderr.endsWith(table.stderr), start.stderr);
  }
  const json = await cli(['config', '--effective', '--json', ...cache]);
  assert.deepEqual([json.code, JSON.parse(json.stdout).defaults.value], [2, ['cache:=evict']]);
});

command('config --effective needs no data or credentials, and only warns of doubts', async () => {
  const flags = ['--replica-evict-bytes=1GiB', '--listen=0.0.0.0:0', '--tokens-file=absent.json'];
  const check = (defaults) => cli(['config', '--effective', '--defaults', defaults, ...flags]);
  const valid = await check('session:=ttl:30m,cache:=evict');
  assert.deepEqual([valid.code, valid.stderr], [0, '']);
  const doubtful = await check('session:=ttl:30m cache:=evict');
  assert.equal(doubtful.code, 0);
  assert.match(doubtful.stderr, /is read as one prefix/);
});

command('a failed start logs its reason as an error, and then prints it', async () => {
  await using holder = await startNode({ temporary: true });
  const start = ['start', '--id', 'n7', '--data', join(dir, 'failed'), '--admin', 'off'];
  const taken = [...start, '--listen', new URL(holder.url).host];
  for (const [args, exitCode, cause] of [
    [taken, 3, /EADDRINUSE/],
    [[...start, '--defaults', 'cache:=evict'], 2, /needs a size limit/],
    [[...start, '--defaults', 'redis://me:secret@host'], 2, /redis:\/\/\*\*\*@host/],
  ]) {
    const { code, stderr } = await cli(args);
    assert.equal(code, exitCode, stderr);
    const [logged, printed] = stderr.trimEnd().split('\n').slice(-2);
    const { level, event, node, reason } = JSON.parse(logged);
    assert.deepEqual([level, event, node], [50, 'node.start.failed', 'n7']);
    assert.match(reason, cause);
    assert.equal(printed, `coterie: ${reason}`);
  }
  const silent = await cli([...taken, '--log-level', 'silent']);
  assert.match(silent.stderr, /^coterie: .*EADDRINUSE.*\n$/);
});

command('says nothing to a reader that has seen enough, and ends', async () => {
  const child = startCli(['simulate', '--help']);
  child.stdout!.destroy();
  let complaint = '';
  child.stderr!.on('data', (chunk) => (complaint += String(chunk)));
  const code = await new Promise((resolve) => child.once('close', resolve));
  assert.equal(complaint, '');
  assert.equal(code, 0);
});

command('what the system refuses is told in a line, and is not "not found"', async () => {
  const file = join(dir, 'no such folder', 'tokens.json');
  const args = ['token', 'add', '--file', file, '--name', 'shop', '--role', 'read'];
  const { code, stderr } = await cli(args);
  assert.deepEqual([code, stderr.split('\n').length], [3, 2], stderr);
  assert.match(stderr, /^coterie: ENOENT.*no such folder/);
});

command('tables stay in line under wide characters, and no byte is broken', () => {
  const rows = ['cart', '東京', '한국어', '😀'].map((key) => [key, '1']);
  const lines = ['KEY     N', 'cart    1', '東京    1', '한국어  1', '😀      1', ''];
  assert.equal(tableText(['KEY', 'N'], rows), lines.join('\n'));
  assert.equal(bytesText(109.67355446727014), '110 B');
});

command('tables list nodes as people count them: n2 before n10', async () => {
  const own = { id: 'n1', dataDir: join(dir, 'counted') } as const;
  await using node = await startNode({ ...own, listen: ':0', bootstrap: 'n1,n10,n2' });
  for (const args of [['status'], ['ring', 'show'], ['plan', 'set-n', '2']]) {
    const { stdout, stderr } = await cli(args, node.url);
    const ids = [...stdout.matchAll(/^n(\d+) /gm)].map(([, id]) => Number(id));
    assert.deepEqual(ids, [1, 2, 10], `${args.join(' ')}: ${stdout}${stderr}`);
  }
});

command('a change of membership names the moves to follow only if there are any', async () => {
  const own = { id: 'n1', dataDir: join(dir, 'unmoved') } as const;
  await using node = await startNode({ ...own, listen: ':0', bootstrap: 'n1,n2,n3' });
  const change = async (...args: readonly string[]): Promise<string> =>
    (await cli(['node', ...args, '--yes'], node.url)).stdout;
  const zoned = await change('set-zone', 'n1', 'r1');
  assert.match(zoned, /^none of the 256 partitions is copied to another node/);
  assert.doesNotMatch(zoned, /transfers/);
  assert.match(await change('leave', 'n3'), /^none of .*ends when n3 has handed over/s);
});

command(
  'the note of a newcomer lets it in with the zone and weight it was started with',
  async () => {
    const own = { id: 'n4', seeds: ['ws://127.0.0.1:1'] } as const;
    const noteOf = async (place: { readonly zone?: string; readonly weight?: number }) => {
      await using node = await startNode({ ...own, ...place, dataDir: join(dir, 'newcomer') });
      return node.status().notes.find((note) => note.startsWith('n4 is not a member'));
    };
    assert.match((await noteOf({}))!, /`coterie node join n4`/);
    assert.match((await noteOf({ zone: 'r2', weight: 2 }))!, /`.* join n4 --zone r2 --weight 2`/);
  },
);

command('too few nodes are told with the names of those missing', async () => {
  const own = { id: 'n1', dataDir: join(dir, 'few') } as const;
  await using node = await startNode({ ...own, listen: ':0', bootstrap: 'n1,n2,n3' });
  for (const args of [['put', 'cart', 'milk'], ['get', 'cart'], ['scan']]) {
    const { code, stderr } = await cli(args, node.url);
    assert.equal(code, 3, stderr);
    assert.match(stderr, /QUORUM_NOT_MET .*; missing: (n2, n3|n3, n2)$/m);
  }
  const { stdout } = await cli(['get', 'cart', '--json'], node.url);
  const { missing } = JSON.parse(stdout) as { readonly missing: readonly string[] };
  assert.deepEqual([...missing].sort(), ['n2', 'n3']);
});

command('one seed is told as JSON and nothing else', async () => {
  const { stdout } = await cli(['simulate', '--seed', '1', '--operations', '5', '--json']);
  const { runs, transcript } = JSON.parse(stdout) as Record<string, unknown>;
  assert.equal(runs, 1);
  assert.match(String(transcript), /^[0-9a-f]{64}$/);
});

command(
  'a node whose log is on a full disk goes on serving, and no answer there is no refusal',
  async () => {
    // Linux has a disk that is always full.
    if (!existsSync('/dev/full')) return;
    const log = openSync('/dev/full', 'w');
    const args = ['start', '--data', join(dir, 'full'), '--listen', ':0', '--log-level', 'debug'];
    const node = launch(args, { stderr: log });
    closeSync(log);
    try {
      const { url } = await node.listening();
      await using client = connect(url);
      await client.put('cart', 'milk');
      assert.deepEqual((await client.get('cart')).texts(), ['milk']);
      await client.close();
      assert.equal(node.child.exitCode, null);
      const full = openSync('/dev/full', 'w');
      const put = launch(['put', 'cart', 'eggs', '--url', url], { stdout: full });
      closeSync(full);
      const [code] = await put.exited;
      assert.equal(code, 4, 'it was applied, which cannot be told');
    } finally {
      await node.end('SIGKILL');
    }
  },
);

command.run();
