/** `set`, expiries, the parts of sort keys, and `lease`, typed at one real node. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { failure } from '../../src/cli/shared/connection.ts';
import { programFor } from '../../src/cli/program.ts';
import { siteOfEachNode } from '../../src/cli/run/site-sizes.ts';
import { CoterieError, connect, sortKey } from '../../src/client/index.ts';
import { eventually } from '../eventually.ts';
import { launch } from '../launch.ts';
import { startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { cli } from './harness.ts';

const commands = suite('everyday commands');
const dataDir = mkdtempSync(join(tmpdir(), 'coterie-everyday-'));
const options = { id: 'a', dataDir, partitions: 16, strong: ['lock:'] };
const AS_TERMINAL = ['--import', 'data:text/javascript,process.stdout.isTTY=true'];
let node;
let db;

commands.before(async () => {
  node = await startNode({ ...options, redis: 'redis://127.0.0.1:0' });
  db = node.client();
});

commands.after(async () => {
  await node.stop();
  rmSync(dataDir, { recursive: true, force: true });
});

const says = async (line, code, stdout, stderr = /^$/) => {
  const ran = await cli(Array.isArray(line) ? line : line.split(' '), node.url);
  assert.equal(ran.code, code, `${line}: ${ran.stderr}`);
  (stdout instanceof RegExp ? assert.match : assert.equal)(ran.stdout, stdout);
  assert.match(ran.stderr, stderr);
};

commands('set overwrites, and get and explain tell the expiry', async () => {
  await db.put('k', 'old');
  await says('set k -5 --ttl 10h', 0, 'OK\n');
  await says('get k', 0, '-5\n', /expires in 10 h, at 2/);
  await says('get k --json', 0, /"expiresAtMs":\d{13}/);
  await says('explain k', 0, /expires in 10 h/);
  await says('del k', 0, /^applied/);
  await says('ttl k', 1, '-2\n', /not found/);
});

commands('a duration needs a unit', async () => {
  for (const line of [
    'set u v --ttl 60',
    'list push u v --ttl 60',
    'set add u v --ttl 60000',
    'put u v --ttl 60',
    'sorted-set add u v 1 --ttl 60',
    'lease lock:u --wait 60 -- true',
  ]) {
    await says(line, 2, '', /expected a duration with a unit/);
  }
  await says('put brief v --ttl 60ms', 0, /^applied/);
  await says('help set', 0, /--ttl <duration>/);
});

commands('del --prefix counts first, and deletes keys of every type in one database', async () => {
  await Promise.all(Array.from({ length: 200 }, (_, i) => db.put(`user:${i}`, 'v')));
  await db.put('user:0', 'sibling');
  await db.setOf('user:set').add('a');
  await db.increment('user:count');
  for (const key of ['users', { database: 1, name: 'user:0' }]) await db.set(key, 'v');
  await says('del user:*', 0, /^applied/, /found nothing to delete at user:\*.*--prefix/);
  await says('del --prefix user:* --yes', 0, 'deleted 0 keys\n', /leave out the \*/);
  await says('del --prefix= --yes', 2, '', /must not be empty/);
  await says('del users --prefix user: --yes', 2, '', /either a key or --prefix/);
  await says('del --prefix user: --sort a --yes', 2, '', /cannot be used with/);
  await says('del --prefix user: --prefix user:1', 3, 'would delete 202 keys\n', /add --yes/);
  await says(
    'del --prefix user: --yes --w 9',
    2,
    'deleted 0 keys\n',
    /1\d\d failed.*\n.*BAD_QUORUM/,
  );
  const counts = '{"keys":202,"strong":0,"groups":0,"deleted":202,"failed":0}\n';
  await says('del --prefix user: --yes --json', 0, counts);
  await says('scan --prefix user', 0, 'users\n');
  await says('del --prefix user --db 1 --yes --json', 0, /"deleted":1,/);
  assert.equal((await db.get('users')).text(), 'v');
});

commands('del --prefix spares strong keys and groups, and then fails', async () => {
  const spared = ['lock:held', ['locals', 'row']];
  for (const key of [...spared, 'location']) await db.put(key, 'v');
  await eventually(
    'a scan lists the lock',
    async () => (await db.scan({ prefix: 'lock:held' }).next()).value,
  );
  await says('del --prefix loc --yes', 3, 'deleted 1 key\n', /1 strong key.*\n.*1 group/);
  for (const key of spared) assert.equal((await db.get(key)).text(), 'v');
});

commands('the names of other tools lead to ours', async () => {
  await says('ping', 2, '', /Did you mean status\?/);
  await says('HGETALL m', 2, '', /Did you mean map list\?/);
});

commands('if the default address does not answer, another is suggested', () => {
  const error = new CoterieError('UNREACHABLE', 'no answer');
  assert.match(failure(error, { url: '127.0.0.1:7400' }).message, /--url ws:/);
  assert.doesNotMatch(failure(error, { url: node.url }).message, /--url/);
});

commands('subcommands win, and a near miss writes nothing', async () => {
  await db.setOf('s').add('a', 'b');
  await says('set delete s a --json', 0, /"removed":1/);
  await says('map set m a 1', 0, '1 added\n');
  for (const words of ['members', 'read', 'lsit', '--json list']) {
    await says(`set ${words} s`, 2, '', /looks like a subcommand/);
    assert.equal((await db.get(words.split(' ').at(-1))).state, 'never-seen');
  }
  await says('set k v EX 60', 2, '', /--ttl 60s/);
  await says('set k v --if-absent', 2, '', /put --if-absent/);
  await says('set string list milk', 0, 'OK\n');
  assert.equal((await db.get('list')).text(), 'milk');
});

commands('expire takes seconds, and keys of every type, but no siblings', async () => {
  await db.put('plain', 'v');
  await db.setOf('all').add('a');
  await says('ttl plain', 0, '-1\n');
  for (const key of ['plain', 'all']) {
    await says(`expire ${key} 3599`, 0, 'OK\n');
    await says(`ttl ${key}`, 0, /^35\d\d\n$/);
  }
  await db.put('plain', 'w');
  await says('expire plain 1', 3, '', /has 2 values/);
});

commands('--parts takes and prints sort keys, and hints lead to it', async () => {
  for (const day of ['27', '28'])
    await db.put(['chat', sortKey(new Date(`2026-12-${day}`), 'al')], day);
  await says('get chat', 1, '', /^coterie: chat is a group: coterie range.*\n$/);
  await says('get chat --json', 1, /"state":"never-seen"/, /is a group/);
  await says('del chat', 0, /^applied/, /is a group, and its rows were not deleted/);
  const atTerminal = launch(['range', 'chat', '--url', node.url], { execArgv: AS_TERMINAL });
  await atTerminal.exited;
  assert.match(atTerminal.log(), /to print these sort keys.*add --parts/);
  await says('range chat --from 2026-12-28', 0, '', /add --parts/);
  await says('range chat --from 2026-12-28 --parts', 0, '2026-12-28T00:00:00.000Z · al\t28\n');
  await says('get chat --sort 2026-12-27,al --parts', 0, '27\n');
});

commands('the Redis port is told from the other one', async () => {
  const { url } = node.status().redis;
  await says(`get k --url ${url.replace('//', '//:secret@')}`, 2, '', /\*\*\*@.* is a Redis port/);
  await says(`get k --timeout 2s --url ${new URL(url).host}`, 2, '', /is a Redis port/);
  await assert.rejects(startNode({ ...options, redis: 'rediss://127.0.0.1:0' }), /needs tls.cert/);
});

commands('connect says that it was given the Redis port, and hides the password', async () => {
  const { url } = node.status().redis;
  assert.throws(() => connect(url.replace('//', '//:secret@')), {
    code: 'BAD_ARGUMENT',
    message: /^a redis:\/\/ address is a Redis port\. Connect to [^@]*$/,
  });
  const client = connect(url.replace('redis:', 'ws:'), { timeoutMs: 2000 });
  try {
    await assert.rejects(client.get('k'), { code: 'UNREACHABLE', message: /this is a Redis port/ });
  } finally {
    await client.close();
  }
});

commands('a terminal gets the internals of a healthy status only with --verbose', async () => {
  const shown = async (...flags) => {
    const args = ['status', '--url', node.url, ...flags];
    const command = launch(args, { stdout: 'pipe', execArgv: AS_TERMINAL });
    return (await Promise.all([command.printed(), command.exited]))[0];
  };
  assert.doesNotMatch(await shown(), /^(memory|latency|cleanup)/m);
  assert.match(await shown('--verbose'), /^memory.*^latency.*^cleanup/ms);
  await says('status', 0, /^memory.*^latency.*^cleanup/ms);
});

commands('lists may have spaces', async () => {
  await says(['strong', 'add', 'a:, b:'], 0, 'a: is strong\nb: is strong\n');
  assert.deepEqual(siteOfEachNode('eu = 2; us=1,'), ['eu', 'eu', 'us']);
});

commands('a token is removed by its name as the list shows it', async () => {
  const file = join(dataDir, 'tokens.json');
  const tokens = [{ name: ' Zoe\u0308 ', hash: 'a'.repeat(64), roles: ['read'] }];
  writeFileSync(file, JSON.stringify({ tokens }));
  await says(['token', 'remove', 'Zo\u00eb', '--file', file], 0, /^1 removed/);
});

commands('a scan that finds no key points to groups, where there can be any', async () => {
  await db.set(['audit:7', 'a'], 'login');
  await says('scan audit:', 0, '', /add --groups/);
  await says('scan audit: --groups', 0, 'audit:7\n');
  await says('scan none --groups', 0, '');
  await says('scan audit: --db 1', 0, '');
});

commands('an empty token file is pointed out', async () => {
  const file = join(dataDir, 'token');
  writeFileSync(file, '\n');
  await says(['scan', 'none', '--token-file', file], 0, '', /token is empty/);
});

commands('the shell obeys NO_COLOR', async () => {
  for (const [NO_COLOR, shown] of [
    ['', '\u001b[33m7\u001b[39m\n'],
    ['1', '7\n'],
  ]) {
    const shell = launch(['shell', '--url', node.url], {
      stdin: 'pipe',
      stdout: 'pipe',
      execArgv: AS_TERMINAL,
      env: { NO_COLOR },
    });
    shell.child.stdin.end('7\n');
    assert.equal(await shell.printed(), shown);
    await shell.exited;
  }
});

commands('the help has every command under a heading', async () => {
  const help = (await programFor()).helpInformation();
  assert.match(
    help,
    /Development and data access:.*\n {2}lease .*Cluster administration:.*\n {2}start /s,
  );
  assert.doesNotMatch(help, /^Commands:/m);
});

/** `exited` waits for stdout to close, and so for every child of the script too. */
const leasing = (key, script) =>
  launch(['lease', key, '--ttl', '4s', '--url', node.url, '--', 'sh', '-c', script], {
    stdout: 'pipe',
  });
const STUBBORN = 'trap "" TERM; (sleep 40; echo survived >&2) & echo started; wait';

commands('lease runs one program at a time, with its token, signals and exit code', async () => {
  const first = leasing(
    'lock:a',
    'trap "exit 7" INT; (sleep 40; echo survived >&2) & echo $FENCING_TOKEN; wait',
  );
  const token = Number(await first.printed());
  await says('lease lock:a --wait 0 -- echo ran', 3, '', /another holder/);
  await says('lease lock:a --ttl 10ms -- echo ran', 2, '', /: --ttl in ms: expected .* 100 to/);
  const second = leasing('lock:a', 'echo $FENCING_TOKEN; kill $$');
  await eventually('the second waits', () => second.log().includes('waiting for lock:a'));
  const next = second.printed();
  assert.deepEqual([await first.end('SIGINT'), first.log()], [7, '']);
  assert.ok(token > 0 && Number(await next) > token);
  assert.equal((await second.exited)[0], 143);
  await says('lease lock:a -- ./absent', 127, '', /^coterie: .*absent: (?:not found|No such file)/);
  assert.equal((await db.get('lock:a')).text(), undefined);
  await says('lease lock:a echo --json', 2, '', /write -- before/);
});

// Last, since it stops the node.
commands('a program and its children end with the command, the key or the node', async () => {
  for (const [key, fault, code, log] of [
    ['lock:b', ({ child }) => child.kill('SIGKILL'), null, /^$/],
    [
      'lock:c',
      () => db.set('lock:c', 'other'),
      4,
      /^coterie: the lease was lost, so sh was ended\n$/,
    ],
    ['lock:d', () => node.stop(), 4, /^coterie: the lease was not renewed in time.*\n$/],
  ]) {
    const holder = leasing(key, STUBBORN);
    await holder.printed();
    await fault(holder);
    assert.equal((await holder.exited)[0], code);
    assert.match(holder.log(), log);
  }
});

commands.run();
