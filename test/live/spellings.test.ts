/** Settings, tokens and files as people write them: read as meant, or refused with the cause. */
import * as assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { WebSocket } from 'ws';
import { openCredentials } from '../../src/adapters/credentials.ts';
import { SUBPROTOCOLS } from '../../src/adapters/ws-links.ts';
import { manifestOf } from '../../src/cli/backup/backup-files.ts';
import { expiryOf } from '../../src/cli/admin/expiry.ts';
import { rolesOf } from '../../src/cli/admin/role.ts';
import { allows, parseTokens } from '../../src/core/access/access.ts';
import { parsePrefixDefaults } from '../../src/node/requests/coordinator/prefix-defaults.ts';
import { readOptions } from '../../src/server/option-values.ts';
import { startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { N1_CERT, N1_KEY } from './certificates.ts';
import { typed } from './typed.ts';

const test = suite('what people type, live');
let dir;
test.before.each(() => void (dir = mkdtempSync(join(tmpdir(), 'coterie-spelt-'))));
test.after.each(() => rmSync(dir, { recursive: true, force: true }));

const run = (line, env = {}) => typed(line, { cwd: dir, env: { HOME: join(dir, 'home'), ...env } });
const file = (name, content) => {
  writeFileSync(join(dir, name), content);
  return join(dir, name);
};

test('flags, variables and the file are read alike', async () => {
  file('c.json', '{"data": "~/x", "listen": 7401, "bootstrap": ["a", "b"], "drain": "Yes"}');
  const { stdout, stderr } = await run(
    "coterie config --json --config c.json --log-level INFO --seed 'a:1 b:2' --origins c.example",
    { COTERIE_VALUE_BYTES_MAX: '2mb', COTERIE_LINGER_MS: '1.1 sec', COTERIE_ADMIN: 'OFF' },
  );
  assert.equal(stderr, '');
  const expected = {
    data: join(dir, 'home', 'x'),
    listen: '127.0.0.1:7401',
    bootstrap: 'a,b',
    drain: true,
    logLevel: 'info',
    seed: ['ws://a:1', 'ws://b:2'],
    origins: ['https://c.example'],
    valueBytesMax: 2e6,
    lingerMs: 1100,
    admin: 'off',
  };
  const found = JSON.parse(stdout);
  for (const [name, value] of Object.entries(expected)) assert.deepEqual(found[name].value, value);
});

test('data that is already in a folder named ~ stays in use', async () => {
  mkdirSync(join(dir, '~', 'x'), { recursive: true });
  const { stdout } = await run('coterie config --json', { COTERIE_DATA: '~/x' });
  assert.equal(JSON.parse(stdout).data.value, '~/x');
});

test('startNode and config set read them too, and a bare origin matches', async () => {
  const lines = [];
  await using node = await startNode({
    dataDir: join(dir, 'data'),
    listen: '0',
    partitions: '4',
    logLevel: 'WARN',
    logTo: { write: (line) => lines.push(line) },
    origins: 'c.example',
    faults: false,
    defaults: ['s: = TTL:30m + lww', 'cart:*=r:1'],
    config: { valueBytesMax: '2kb' },
  });
  const db = node.client();
  await db.put('s:1', 'v');
  assert.equal((await db.admin('config.set', { name: 'logLevel', value: 'ERROR' })).after, 'error');
  assert.equal(
    (await db.admin('config.set', { name: 'valueBytesMax', value: '1mb' })).before,
    2000,
  );
  assert.match(lines.join(''), /the \* in defaults \\?"cart:\*=r:1\\?" is not a wildcard/);
  const dial = (origin) =>
    once(new WebSocket(`${node.url}/v1`, SUBPROTOCOLS.client, { origin }), 'open');
  await dial('https://c.example');
  await assert.rejects(dial('http://c.example'), /403/);
});

test('an address without a scheme is wss on a node with a certificate', () => {
  const options = { dataDir: 'd', seeds: ['a:1', 'ws://b:2/'], advertise: 'c:3' };
  const { seeds, advertise } = readOptions({ ...options, security: { tlsCert: 'c.pem' } });
  assert.deepEqual([seeds, advertise], [['wss://a:1', 'ws://b:2'], 'wss://c:3']);
});

test('what is ambiguous is refused with the way out', () => {
  for (const [options, message] of [
    [{ origins: ['*.example'] }, /origins: .*no \*/],
    [{ advertise: ':7400' }, /advertise: expected host:port/],
    [{ dataDir: '$DATA/x' }, /dataDir: cannot expand \$DATA\/x, because only ~ is expanded/],
    [{ faults: 'never' }, /faults: expected 'allowed'/],
  ]) {
    assert.throws(() => readOptions({ dataDir: 'd', ...options }), { name: 'RangeError', message });
  }
  assert.deepEqual(parsePrefixDefaults(['s: = TTL:30m + lww']), [
    { prefix: 's:', ttlMs: 1_800_000, mode: 'last-write-wins' },
  ]);
  assert.throws(() => parsePrefixDefaults(['s:=ttl:1:30']), /found ttl:1:30/);
  assert.throws(() => parsePrefixDefaults(['s:=r:1+r:2']), /r is given twice/);
  assert.throws(() => rolesOf('write:a,read:b'), /--role once for each/);
});

test('an expiry is one moment on every machine, or is refused', () => {
  const nowMs = Date.UTC(2027, 0, 1);
  const local = new Date(2030, 11, 31).toISOString();
  for (const [text, stored] of [
    ['2030-01-02', '2030-01-02'],
    ['2030-01-02T03:04:05+01:00', '2030-01-02T03:04:05+01:00'],
    ['2030-12-31T00:00', local],
    ['12/31/2030', local],
    ['31.12.2030', local],
    ['31 Dec 2030', local],
    ['Tue, 31 Dec 2030 10:00:00 GMT', '2030-12-31T10:00:00.000Z'],
    ['2d', '2027-01-03T00:00:00.000Z'],
  ]) {
    assert.equal(expiryOf(text, nowMs), stored, text);
  }
  assert.throws(() => expiryOf('01/02/2030', nowMs), /2030-01-02 or 2030-02-01/);
  assert.throws(() => expiryOf('2020-01-01', nowMs), /2020-01-01T.*has already passed/);
  for (const text of ['2030-02-30', 'Feb 30 2030', '45', 'soon 2030', '']) {
    assert.throws(() => expiryOf(text, nowMs), /expected a time/, text);
  }
});

test('a new role means what was meant; a stored one gains nothing, and is pointed out', async () => {
  const old = { name: 'old', hash: 'a'.repeat(64), roles: ['write:cart:*'], expires: '01/02/2030' };
  const path = file('t.json', JSON.stringify({ tokens: [old] }));
  const { code, stderr } = await run(
    "coterie token add --file t.json --name new --role 'WRITE:cart:*'",
  );
  assert.equal(code, 0, stderr);
  assert.match(stderr, /is stored as write:cart:, for the keys that begin with cart:/);
  assert.match(stderr, /token old: the \* in write:cart:\* is not a wildcard/);
  const content = JSON.parse(readFileSync(path, 'utf8'));
  assert.deepEqual(content.tokens[0], old);
  const need = { type: 'role', role: 'write', key: 'cart:alice' };
  assert.deepEqual(
    parseTokens(content).map(({ grants }) => allows(grants, need)),
    [false, true],
  );
  assert.match(openCredentials({ tokensFile: path }).doubts()[1], /read as 2030-01-02/);
});

test('a ~ that the shell left alone is the home folder in any command', async () => {
  mkdirSync(join(dir, 'home'));
  await run("coterie token add '--file=~/t.json' --name a --role read");
  assert.ok(existsSync(join(dir, 'home', 't.json')));
});

test('a file that cannot be used is refused with the cause', async () => {
  const [cert, key] = [file('cert', N1_CERT), file('key', N1_KEY)];
  for (const [files, message] of [
    [{ tlsCert: key, tlsKey: cert }, /the certificate and the key are swapped/],
    [{ tlsCert: cert, tlsKey: cert }, /private key in tls.key, found CERTIFICATE/],
    [{ tokensFile: file('t', '{"tokens": [\n{},\n]}') }, /line 2, column 3: .*no comma before \]/],
    [
      { secretFile: file('s', Buffer.from('\n\xe9', 'latin1')) },
      /secretFile: expected UTF-8 text in .*s: save it as UTF-8/,
    ],
  ]) {
    assert.throws(() => openCredentials(files), message);
  }
  file('c.json', '{\n  "id": "a"\n  "n": 3\n}');
  const { code, stderr } = await run('coterie config --config c.json');
  assert.equal(code, 2);
  assert.match(stderr, /c\.json: line 3, column 3: expected a comma/);
});

test('a file with a byte-order mark reads like one without', async () => {
  const read = async (mark) => {
    const { tls, secrets, tokens } = openCredentials({
      tlsCert: file('cert', mark + N1_CERT),
      tlsKey: file('key', mark + N1_KEY),
      secretFile: file('s', mark + 's'.repeat(32)),
      tokensFile: file('t', `${mark}{"tokens": []}`),
    });
    file('c.json', `${mark}{"id": "a"}`);
    const { stdout } = await run('coterie config --json --config c.json');
    return [tls(), secrets(), tokens(), JSON.parse(stdout).id];
  };
  assert.deepEqual(await read('\ufeff'), await read(''));
});

test('the lines of a certificate may end in CR', () => {
  const tlsCert = file('cert', N1_CERT.replaceAll('\n', '\r'));
  assert.equal(openCredentials({ tlsCert, tlsKey: file('key', N1_KEY) }).tls().cert, N1_CERT);
});

test('a secret file that is read otherwise than it looks is pointed out', () => {
  const secret = 's'.repeat(32);
  const doubtsOf = (text) =>
    openCredentials({ secretFile: file('s', text) })
      .doubts()
      .join();
  assert.equal(doubtsOf(`\ufeff#${secret}\r\n${secret}\r\n`), '');
  assert.match(doubtsOf(`# the secret of the cluster in the shop\n${secret}`), /like a comment/);
  assert.match(doubtsOf(`${secret}\r${secret}\r`), /lone CR/);
});

test('a token keeps to its line of the list, and its rate may be text', async () => {
  const token = {
    name: '\x1b[2Ja\nb',
    hash: 'a'.repeat(64),
    roles: ['read'],
    requestsPerSecondMax: '5',
  };
  file('t.json', JSON.stringify({ tokens: [token] }));
  const { stdout } = await run('coterie token list --file t.json');
  assert.match(stdout, /^\\u001b\[2Ja\\nb +a{12} +read +5 +-$/m);
});

test('a manifest may begin with a byte-order mark', async () => {
  file('manifest.json', '\ufeff{"format": 1, "partitions": 4, "files": []}\r\n');
  assert.equal((await manifestOf(dir)).partitions, 4);
});

test('an edited manifest neither crashes verify nor writes to the terminal', async () => {
  const manifest = { format: 1, cluster: '\x1b[2J', partitions: 4, files: [] };
  file('manifest.json', JSON.stringify(manifest));
  assert.match((await run('coterie verify .')).stdout, /^\.: backup of cluster \\u001b\[2J, /);
  file('manifest.json', JSON.stringify({ ...manifest, files: [null] }));
  await assert.rejects(manifestOf(dir), /invalid entry for file 1/);
});

test.run();
