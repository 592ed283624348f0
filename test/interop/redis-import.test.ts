/** `coterie import` from a real Redis. */
import * as assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { PROGRAMS } from '../doc-programs.ts';
import { MAIN } from '../launch.ts';
import { CA, N1_CERT, N1_KEY } from '../live/certificates.ts';
import { startNodes } from '../redis/nodes.ts';
import { NIL, respClient } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';
import { startRedis } from './redis-server.ts';

const importing = suite('coterie import');
const VALUE_BYTES_MAX = 200_000;
const PASSWORD = 's3cret/#@';
const IN_URL = encodeURIComponent(PASSWORD);

const dir = mkdtempSync(join(tmpdir(), 'coterie-import-'));
let cluster, redis, source, target;

importing.before(async () => {
  redis = await startRedis(['--enable-debug-command', 'local']);
  cluster = await startNodes(3, { config: { valueBytesMax: VALUE_BYTES_MAX } });
  [source, target] = [respClient(redis.url), cluster.connect(1)];
});

importing.before.each(() => Promise.all([source.call('FLUSHALL'), target.call('FLUSHALL')]));

importing.after(async () => {
  redis?.end();
  await cluster?.end();
  rmSync(dir, { recursive: true });
});

/** Runs the command, and checks that it prints no password. */
const run = async (from, flags = [], variables = {}) => {
  const args = [MAIN, 'import', '--url', cluster.nodes[0].url, '--timeout', '60s', '--from', from];
  const env = { ...process.env, REDISCLI_AUTH: '', ...variables };
  const ended = await new Promise((resolve) =>
    execFile(process.execPath, [...args, ...flags], { env }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    ),
  );
  assert.doesNotMatch(ended.stdout + ended.stderr, /s3cret/);
  return ended;
};

const reportOf = async (from, flags = [], variables = {}) => {
  const { code, stdout, stderr } = await run(from, ['--json', ...flags], variables);
  const report = JSON.parse(stdout);
  if (report.skipped.length === 0) assert.deepEqual([code, stderr], [0, '']);
  else assert.deepEqual([code, /the import is incomplete/.test(stderr)], [3, true]);
  return report;
};

const assertFails = async (running, exitCode, message) => {
  const { code, stderr } = await running;
  assert.match(stderr, message);
  assert.equal(code, exitCode);
};

const numbers = (count) => Array.from({ length: count }, (_, at) => at);
const withLogin = (url, login) => url.replace('//', `//${login}@`);

/** A TCP server that hands each connection to `serve`. */
const listen = async (serve) => {
  const server = createServer((socket) => serve(socket.on('error', () => socket.destroy())));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `redis://127.0.0.1:${server.address().port}`,
    [Symbol.dispose]: () => server.close(),
  };
};

importing('copies strings, hashes and sets, byte for byte and with their expiries', async () => {
  const bytes = String.fromCharCode(...numbers(256));
  await source.pipeline([
    ['SET', bytes, bytes],
    ['SET', 'empty', ''],
    ['SET', 'largest', 'x'.repeat(VALUE_BYTES_MAX)],
    'SET count 41 EX 100000',
    'SET far v PXAT 9223372036854775807',
    ['HSET', 'hash', bytes, '', ...numbers(2 * 9999)],
    ['SADD', 'set', bytes, ...numbers(9999)],
    'EXPIRE hash 200000',
    'EXPIRE set 300000',
    ...numbers(1200).map((at) => `SET k${at} ${at}`),
  ]);
  const { code, stdout, stderr } = await run(redis.url);
  assert.deepEqual([code, stdout], [0, `1207 keys copied from ${redis.url}/0, 0 skipped\n`]);
  assert.match(stderr, /1207 of 1207 keys/);
  const reads = [
    ['MGET', bytes, 'empty', 'largest', 'far', ...numbers(1200).map((at) => `k${at}`)],
    ['HMGET', 'hash', bytes, ...numbers(20_000)],
    ['SMISMEMBER', 'set', bytes, ...numbers(10_000)],
    'INCR count',
    'TTL empty',
    'DBSIZE',
  ];
  assert.deepEqual(await target.pipeline(reads), await source.pipeline(reads));
  const ttls = await target.pipeline(['TTL count', 'TTL hash', 'TTL set']);
  assert.deepEqual(
    ttls.map((ttl) => Math.round(ttl.slice(1) / 1000)),
    [100, 200, 300],
  );
});

importing("an export, loaded by the guide's program, gives Redis its keys back", async () => {
  const bytes = String.fromCharCode(...numbers(256));
  const large = numbers(12_000).map(String);
  await source.pipeline([
    ['SET', bytes, bytes],
    ['SET', 'lines', 'a\r\n\xe2\x80\xa8b'],
    ['SET', 'empty', ''],
    ['HSET', 'hash', bytes, '1', 'f', bytes],
    ['RPUSH', 'list', ...large, ...large],
    'HSET text __proto__ 1',
    'SADD set a b',
    'ZADD ranks -inf a inf b 0.1 c 1e300 d',
    'SET visits 41',
  ]);
  await reportOf(redis.url);
  for (const store of [source, target]) {
    await store.pipeline(['INCR visits', 'PEXPIREAT set 4102444800000']);
    await store.pipeline(['SELECT 5', 'SET visits other', 'SELECT 0']);
  }
  const db = cluster.nodes[0].client();
  const raced = ['session:logged out', 'cart'];
  for (const key of raced) {
    const { context } = await db.get(key);
    await db.put(key, 'beside a newer delete');
    await db.delete(key, { context });
  }
  await source.call(['SET', 'cart', 'beside a newer delete']);
  const digest = await source.call('DEBUG DIGEST');
  assert.match(digest, /[\da-f]{40}/);
  await source.pipeline(['FLUSHALL', 'RPUSH list stale', 'SET set stale']);
  const { code } = PROGRAMS.find(({ file }) => file === 'to-redis.mjs');
  writeFileSync(join(dir, 'to-redis.mjs'), code);
  const script = `"$0" "$1" backup b --timeout 60s --url "$2" &&
    "$0" "$1" export b | "$0" to-redis.mjs | redis-cli -u "$3" --pipe`;
  const args = ['-c', script, process.execPath, MAIN, cluster.nodes[0].url, redis.url];
  assert.match((await promisify(execFile)('sh', args, { cwd: dir })).stdout, /errors: 0/);
  for (const key of raced) await db.delete(key);
  assert.deepEqual(await source.call('DEBUG DIGEST'), digest);
  assert.equal(await source.call('PEXPIRETIME set'), ':4102444800000');
});

importing('a second run replaces each key whole, and leaves other keys alone', async () => {
  await source.pipeline(['SET n 5', 'SADD s a b', 'EXPIRE s 9999', 'HSET h f 1 g 2', 'SET t x']);
  await reportOf(redis.url);
  await source.pipeline(['SREM s a', 'PERSIST s', 'HDEL h f', 'DEL t', 'SADD t y']);
  await target.pipeline(['INCR n', 'HINCRBY h g 1', 'SET own 1']);
  const expected = {
    from: `${redis.url}/0`,
    copied: 4,
    bytes: 5,
    gone: 0,
    cacheFull: 0,
    fieldTtlsDropped: 0,
    skipped: [],
    notes: [],
  };
  assert.deepEqual(await reportOf(redis.url), expected);
  const reads = ['GET n', 'SMEMBERS s', 'TTL s', 'HGETALL h', 'SMEMBERS t'];
  assert.deepEqual(await target.pipeline(reads), await source.pipeline(reads));
  assert.equal(await target.call('GET own'), '$1');
});

importing('copies a large hash in pieces, with its expiry', async () => {
  await target.call('HSET large old 1');
  const fill = "for i = 1, 25000 do redis.call('hset', 'large', i, 'value ' .. i) end";
  await source.pipeline([['EVAL', fill, '0'], 'EXPIRE large 1000']);
  assert.equal((await reportOf(redis.url)).copied, 1);
  const found = await target.pipeline(['HLEN large', 'HGET large 24999', 'PERSIST large']);
  assert.deepEqual(found, [':25000', '$value 24999', ':1']);
});

importing(
  'copies sorted sets and lists, large ones in pieces, and replaces older ones',
  async () => {
    await target.pipeline(['RPUSH short old', 'RPUSH long old', 'ZADD many 1 old']);
    await source.pipeline([
      'ZADD few -inf a 0.1 nx 5e-324 c 1.7976931348623157e308 d inf e',
      'RPUSH short b a b',
      ['ZADD', 'many', ...numbers(11_000).flatMap((at) => [at / 8, `m${at}`])],
      ['RPUSH', 'long', ...numbers(11_000)],
      'EXPIRE few 1000',
      'EXPIRE long 1000',
    ]);
    assert.equal((await reportOf(redis.url)).copied, 4);
    const reads = [
      ...['few', 'many'].flatMap((key) => [`ZRANGE ${key} 0 -1 WITHSCORES`, `PERSIST ${key}`]),
      ...['short', 'long'].flatMap((key) => [`LRANGE ${key} 0 -1`, `PERSIST ${key}`]),
    ];
    assert.deepEqual(await target.pipeline(reads), await source.pipeline(reads));
  },
);

importing('lists what it skips, and keeps what the cluster has under those names', async () => {
  await target.call('MSET heavy kept ranks kept');
  await source.pipeline([
    'XADD log\n * a 1',
    ['ZADD', 'ranks', 1, 'x'.repeat(65_537)],
    ['SET', '', 'v'],
    ['SET', 'long', 'x'.repeat(VALUE_BYTES_MAX + 1)],
    ['HSET', 'heavy', 'f', 'x'.repeat(VALUE_BYTES_MAX)],
    ['EVAL', "for i = 0, 150000 do redis.call('sadd', 'many', i) end", '0'],
    'SET fine 1',
  ]);
  const { code, stdout } = await run(redis.url);
  assert.equal(code, 3);
  assert.deepEqual(stdout.trim().split('\n').toSorted(), [
    `1 key copied from ${redis.url}/0, 6 skipped`,
    'skipped "": a key must have 1 to 1024 bytes, found 0',
    'skipped "heavy": one of its fields has more than 200000 bytes (see the setting valueBytesMax)',
    'skipped "log\\n": the type stream is not supported',
    'skipped "long": it has more than 200000 bytes (see the setting valueBytesMax)',
    'skipped "many": it has more than 150000 members (see the setting collections.membersMax)',
    'skipped "ranks": one of its members has more than 65536 bytes',
  ]);
  assert.deepEqual(await target.pipeline(['GET heavy', 'DBSIZE']), ['$kept', ':3']);
});

importing('skips and names the keys of other cluster nodes, and fails at the end', async () => {
  await source.pipeline([
    'RPUSH moved a',
    'SADD asked a',
    ...numbers(200).map((at) => `SET k${at} v`),
  ]);
  using redirecting = await listen((socket) => {
    const server = connect(new URL(redis.url).port, '127.0.0.1');
    socket.on('close', () => server.destroy()).pipe(server);
    createInterface({ input: server, crlfDelay: Infinity }).on('line', (line) => {
      const redirect = { '+list': '-MOVED 1 other:1', '+set': '-ASK 2 other:1' }[line];
      socket.write(`${redirect ?? line}\r\n`);
    });
  });
  const { code, stdout, stderr } = await run(redirecting.url);
  assert.match(stdout, /^skipped "moved": .* MOVED 1 other:1$/m);
  assert.match(stderr, /2 keys not copied/);
  assert.deepEqual([code, await target.call('DBSIZE')], [4, ':200']);
});

importing('fails at the end if the fields of a hash had TTLs', async () => {
  await source.call('HSET h lasting 1 brief 2');
  // The Redis of these tests has no HPTTL.
  const withTtls = (ttls) =>
    listen((socket) => {
      const server = connect(new URL(redis.url).port, '127.0.0.1');
      socket.on('close', () => server.destroy()).pipe(server);
      createInterface({ input: server, crlfDelay: Infinity }).on('line', (line) =>
        socket.write(`${line.includes("unknown command 'HPTTL'") ? ttls : line}\r\n`),
      );
    });
  using lasting = await withTtls('*2\r\n:-1\r\n:-1');
  assert.equal((await reportOf(lasting.url)).fieldTtlsDropped, 0);
  using brief = await withTtls('*2\r\n:-1\r\n:5000');
  await assertFails(run(brief.url), 3, /incomplete: the field TTLs of 1 key dropped/);
  assert.equal(await target.call('HLEN h'), ':2');
});

importing('warns of a replica that has lost its primary', async () => {
  using primary = await listen((socket) => socket.destroy());
  await source.pipeline(['SET k v', `REPLICAOF 127.0.0.1 ${new URL(primary.url).port}`]);
  try {
    assert.match((await run(redis.url)).stderr, /lost its primary/);
    assert.match((await reportOf(redis.url)).notes.join(), /lost its primary/);
  } finally {
    await source.call('REPLICAOF NO ONE');
  }
});

importing('shortens a huge name, and says when its pattern matches nothing', async () => {
  await source.pipeline([['SET', 'k'.repeat(3_000_000), 'v'], 'SET sess:1 v']);
  const { copied, skipped } = await reportOf(redis.url);
  assert.deepEqual([copied, skipped[0].key], [1, `${'k'.repeat(1024)}…`]);
  assert.match((await reportOf(redis.url, ['--match', 'sess:'])).notes.join(), /no key matches/);
});

importing('takes one database and a pattern, and names the other databases', async () => {
  await source.pipeline(['SET a0 0', 'SELECT 3', 'MSET a3 3 b3 3', 'SELECT 0']);
  await assertFails(run(`${redis.url}/3`), 2, /as in --db 3/);
  const { notes } = await reportOf(`${redis.url}/3`, ['--match', 'a*', '--db', '0']);
  assert.match(notes.join(), /^database 0, with 1 key, was not read.* and add --db 0$/);
  assert.deepEqual(await target.call('KEYS *'), ['*', '$a3']);
  await reportOf(`${redis.url}/3`, ['--db', '4']);
  const replies = await target.pipeline(['SELECT 4', 'MGET a3 b3', 'SELECT 0', 'DBSIZE']);
  assert.deepEqual(replies, ['+OK', ['*', '$3', '$3'], '+OK', ':1']);
  await assertFails(run(`${redis.url}/99`, ['--db', '0']), 3, /SELECT failed: ERR DB index/);
});

importing('logs in, also over TLS and as a user who may only read some keys', async () => {
  for (const [name, text] of Object.entries({ CA, N1_CERT, N1_KEY }))
    writeFileSync(join(dir, name), text);
  const [port] = await freePorts(1);
  const settings = {
    '--requirepass': PASSWORD,
    '--tls-port': port,
    '--tls-cert-file': join(dir, 'N1_CERT'),
    '--tls-key-file': join(dir, 'N1_KEY'),
    '--tls-auth-clients': 'no',
  };
  using guarded = await startRedis(Object.entries(settings).flat());
  using admin = respClient(guarded.url);
  await admin.pipeline([
    `AUTH ${PASSWORD}`,
    'MSET a 1 b 2',
    'ACL SETUSER ann on >s3cret ~a +@read',
  ]);
  await assertFails(run(guarded.url), 3, /requires a password/);
  await assertFails(run(withLogin(guarded.url, ':s3cret')), 3, /rejected the username or password/);

  const { skipped } = await reportOf(withLogin(guarded.url, 'ann'), [], {
    REDISCLI_AUTH: 's3cret',
  });
  assert.deepEqual(skipped, [{ key: 'b', reason: 'the Redis user may not read it' }]);
  assert.deepEqual(await target.call('MGET a b'), ['*', '$1', NIL]);

  const secure = `rediss://:${IN_URL}@127.0.0.1:${port}`;
  await assertFails(run(secure), 3, /NODE_EXTRA_CA_CERTS/);
  await assertFails(run(secure.replace('rediss', 'redis')), 3, /use rediss:\/\//);
  assert.equal((await reportOf(secure, [], { NODE_EXTRA_CA_CERTS: join(dir, 'CA') })).copied, 2);
});

importing('for an RDB file it advises a temporary server, and imports from that', async () => {
  await source.pipeline(['SET k v', 'SAVE']);
  const folder = (await source.call('CONFIG GET dir'))[2].slice(1);
  const file = join(folder, 'dump.rdb');
  const bare = (...args) => promisify(execFile)(process.execPath, [MAIN, 'import', ...args]);
  await assert.rejects(bare(file), { code: 2, stderr: /not an RDB file.* temporary Valkey/ });
  await assertFails(run(file), 2, /not an RDB file/);
  await assert.rejects(bare(), { code: 2, stderr: /required option '--from/ });
  await assertFails(run(redis.url, ['more']), 2, /too many arguments/);
  using temporary = await startRedis(['--dir', folder, '--dbfilename', 'dump.rdb']);
  await reportOf(temporary.url);
  assert.equal(await target.call('GET k'), '$v');
});

importing('says what is wrong with the source, without the password', async () => {
  const url = withLogin(redis.url, `:${IN_URL}`);
  await assertFails(run(url), 3, /has no password set/);
  await assertFails(run(withLogin(redis.url, `:${PASSWORD}`)), 2, /--from: expected redis/);
  await assertFails(run(redis.url, [`--form=${url}`]), 2, /unknown option/);
  await assertFails(run(redis.url, ['--url', url]), 2, /is a Redis port/);
  using web = await listen((socket) => socket.resume().end('HTTP/1.1 400 Bad Request\r\n\r\n'));
  await assertFails(run(web.url), 3, /does not answer in the Redis protocol/);
  using silent = await listen((socket) => socket.resume());
  await assertFails(run(silent.url, ['--timeout', '100ms']), 3, /no answer for 100 ms/);
  const [unused] = await freePorts(1);
  const { stdout } = await run(`redis://:${IN_URL}@127.0.0.1:${unused}`, ['--json']);
  assert.match(JSON.parse(stdout).message, /^cannot read redis:\S+ connect ECONNREFUSED/);
});

importing(
  'after a lost connection it says how far it came, and the next run completes',
  async () => {
    await source.pipeline(numbers(300).map((at) => `SET k${at} ${'x'.repeat(1000)}`));
    using breaking = await listen((socket) => {
      const server = connect(new URL(redis.url).port, '127.0.0.1');
      socket.on('close', () => server.destroy()).pipe(server);
      server.on('data', (bytes) =>
        socket.bytesWritten > 100_000 ? socket.destroy() : socket.write(bytes),
      );
    });
    const { code, stderr } = await run(breaking.url);
    const [, copied] = /(\d+) keys copied so far\. Run the command again\. Cause: cannot read/.exec(
      stderr,
    );
    assert.deepEqual([code, await target.call('DBSIZE')], [4, `:${copied}`]);
    await reportOf(redis.url);
    assert.equal(await target.call('DBSIZE'), ':300');
  },
);

importing.run();
