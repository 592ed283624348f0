/** The Redis ports of real nodes: what holds across a cluster, and the guards of the listener. */
import * as assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { tokenHash } from '../../src/node/clients/client-api/client-access.ts';
import { redisAddressOf } from '../../src/server/redis.ts';
import { eventually } from '../eventually.ts';
import { connect, startNode } from '../nodes.ts';
import { FAULTS, startNodes } from '../redis/nodes.ts';
import { CLOSED, NIL, encoded, respClient } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';
import { CA, N1_CERT, N1_KEY } from './certificates.ts';
import { cli, startCli } from './harness.ts';

const redis = suite('Redis ports of real nodes');

const dir = mkdtempSync(join(tmpdir(), 'coterie-redis-files-'));
let cluster, db, connections;

redis.before(async () => {
  cluster = await startNodes(4);
  await cluster.makeStrong('strong:');
  db = cluster.nodes[0].client();
  connections = numbers(8).map((at) => cluster.connect(at));
});

redis.after(async () => {
  await cluster?.end();
  rmSync(dir, { recursive: true, force: true });
});

const numbers = (count) => Array.from({ length: count }, (_, at) => at);
const onAll = async (commandsOf) =>
  (await Promise.all(connections.map((each, at) => each.pipeline(commandsOf(at))))).flat();

const namesIn = async (scan) => {
  const names = [];
  for await (const name of scan) names.push(String(Buffer.from(name)));
  return names.toSorted();
};

const fileOf = (name, text) => {
  writeFileSync(join(dir, name), text, { mode: 0o600 });
  return join(dir, name);
};

redis('SCAN gives each key once, with its cursor at any node, and no rows of groups', async () => {
  const keys = numbers(150).map((at) => `k${at}`);
  await connections[0].pipeline([
    ...keys.map((key) => `SET ${key} v`),
    'SET deleted v',
    'DEL deleted',
  ]);
  await db.put(['k', 'row'], 'v');
  assert.equal(await connections[1].call('DBSIZE'), ':150');
  const found = [];
  let [cursor, calls] = ['0', 0];
  do {
    const commands = [`SET new${calls} v`, `SCAN ${cursor} COUNT 7`];
    const [, [, next, [, ...page]]] = await connections[calls++ % 4].pipeline(commands);
    cursor = next.slice(1);
    assert.ok(Number.isSafeInteger(Number(cursor)));
    found.push(...page.map((key) => key.slice(1)).filter((key) => !key.startsWith('new')));
  } while (cursor !== '0');
  assert.deepEqual(found.toSorted(), keys.toSorted());
  assert.ok(calls > 10);
});

redis('SCAN does not count deleted and expired keys, and still keeps to COUNT', async () => {
  await using own = await startNodes(1);
  const { call, pipeline } = own.connect();
  await pipeline(numbers(600).map((at) => `SET dead${at} v PX 1`));
  await pipeline(numbers(15).map((at) => `SET live${at} v`));
  await eventually('the keys expire', async () => (await call('DBSIZE')) === ':15');
  const [, cursor, [, ...first]] = await call('SCAN 0');
  const [, end, [, ...second]] = await call(`SCAN ${cursor.slice(1)}`);
  assert.deepEqual([first.length, second.length, end], [10, 5, '$0']);
  assert.equal(new Set([...first, ...second]).size, 15);
});

redis('FLUSHDB spares strong keys and the rows of groups', async () => {
  const [{ call, pipeline }] = connections;
  await pipeline(['SET strong:held me', 'SADD plain a']);
  await db.put(['group', 'row'], 'v');
  await eventually(
    'the strong key is listed',
    async () => (await call('KEYS strong:held')).length === 2,
  );
  const replies = await pipeline(['FLUSHDB', 'FLUSHALL', 'KEYS *', 'GET strong:held']);
  assert.deepEqual(replies, ['+OK', '+OK', ['*', '$strong:held'], '$me']);
  assert.equal((await db.get(['group', 'row'])).text(), 'v');
});

redis('a database is scanned page by page, beside keys and groups of the same names', async () => {
  const { call, pipeline } = cluster.connect(1);
  const names = numbers(40)
    .map((at) => `same${at}`)
    .toSorted();
  const fill = ['MSET', ...names.flatMap((name) => [name, 'v'])];
  await pipeline([fill, 'SELECT 3', fill, 'SET other v', 'SELECT 2', fill]);
  await Promise.all(names.map((name) => db.put([name, 'row'], 'v')));
  assert.match(await call('CLIENT INFO'), / db=2 /);
  const found = [];
  let cursor = '0';
  do {
    const [, next, [, ...page]] = await call(`SCAN ${cursor} COUNT 3`);
    cursor = next.slice(1);
    found.push(...page.map((key) => key.slice(1)));
  } while (cursor !== '0');
  assert.deepEqual(found.toSorted(), names);
  for (const options of [{}, { groups: true }, { database: 3 }]) {
    const listed = await namesIn(db.scan({ ...options, prefix: 'same', pageSize: 2 }));
    assert.deepEqual(listed, names);
  }
});

redis('the command reaches a database with --db', async () => {
  const run = (line) => cli([...line.split(' '), '--timeout', '60s'], cluster.nodes[0].url);
  await cluster.connect().pipeline(['SELECT 7', 'SET flagged seven']);
  assert.equal((await run('get flagged --db 7')).stdout, 'seven\n');
  assert.equal((await run('scan --db 7')).stdout, 'flagged\n');
  assert.match((await run('explain flagged --db 7')).stdout, /"flagged" in database 7/);
  assert.match((await run('delete flagged --db 7 --sort a')).stderr, /only database 0 has groups/);
});

redis('a native client names, watches and scans the keys of a database', async () => {
  await using remote = await connect(cluster.nodes[2].url);
  const { pipeline } = cluster.connect(1);
  const key = { database: 5, name: 'named' };
  const { context } = await remote.put(key, 'native');
  const states = remote.watch(key);
  assert.equal((await states.next()).value.text(), 'native');
  const replies = await pipeline(['GETSET named zero', 'SELECT 5', 'GETSET named five']);
  assert.deepEqual(replies, [NIL, '+OK', '$native']);
  assert.equal((await states.next()).value.text(), 'five');
  assert.equal((await remote.get({ ...key, database: 0 })).text(), 'zero');
  assert.deepEqual(await namesIn(remote.scan({ database: 5 })), ['named']);
  await assert.rejects(remote.put({ ...key, database: 6 }, 'v', { context }), {
    code: 'CONTEXT_KEY_MISMATCH',
  });
  for (const database of [16, -1, 1.5, '1']) {
    await assert.rejects(remote.get({ ...key, database }), /the database: expected 0-15/);
    await assert.rejects(db.scan({ database }).next(), /the database: expected 0-15/);
  }
  await assert.rejects(remote.scan({ database: 1, groups: true }).next(), /only database 0/);
});

for (const kind of ['plain', 'strong']) {
  redis(`a ${kind} string is the same key and bytes for both kinds of client`, async () => {
    const bytes = Buffer.from(numbers(256));
    const key = `${kind}:${bytes.toString('latin1')}`;
    const nativeKey = Buffer.from(key, 'latin1');
    await db.put(nativeKey, bytes);
    const replies = await connections[1].pipeline([
      ['GET', key],
      ['SET', key, '\0\xff'],
    ]);
    assert.deepEqual(replies, [`$${bytes.toString('latin1')}`, '+OK']);
    const { values, context } = await db.get(nativeKey);
    assert.deepEqual(
      values.map((value) => [...value]),
      [[0, 255]],
    );
    await db.put(nativeKey, '5', { context });
    assert.equal(await connections[2].call(['INCR', key]), ':6');
  });

  redis(`SET NX PX has one winner of a ${kind} key, until it expires`, async () => {
    for (const round of numbers(10)) {
      const replies = await onAll((at) => [`SET ${kind}:lock ${at} NX PX 3600000`]);
      assert.deepEqual(replies.toSorted(), ['+OK', ...Array(7).fill(NIL)]);
      const { call } = connections[round % 4];
      assert.equal(await call(`GETEX ${kind}:lock PX 1`), `$${replies.indexOf('+OK')}`);
      await eventually('the expiry', async () =>
        (await onAll(() => [`GET ${kind}:lock`])).every((it) => it === NIL),
      );
    }
  });

  redis(`INCR, scripts and MULTI never give a number of a ${kind} key twice`, async () => {
    const key = `${kind}:count`;
    const script = `local n = redis.call('get', KEYS[1]) + 1 redis.call('set', KEYS[1], n) return n`;
    const given = [];
    const count = async ({ call, pipeline }) => {
      for (let round = 0; round < 10; round++) {
        given.push(await call(`INCR ${key}`), await call(['EVAL', script, 1, key]));
        const replies = await pipeline([
          'MULTI',
          `INCRBY ${key} 1000`,
          `DECRBY ${key} 999`,
          'EXEC',
        ]);
        given.push(replies[3][2]);
      }
    };
    await Promise.all(connections.map(count));
    assert.deepEqual(
      given.toSorted(),
      numbers(240)
        .map((at) => `:${at + 1}`)
        .toSorted(),
    );
  });

  redis(`pipelined commands for a large ${kind} value all run, once and in order`, async () => {
    const [key, value] = [`${kind}:large`, 'x'.repeat(2 ** 20 - 1)];
    const gets = Array(5).fill(`GET ${key}`);
    await connections[1].call(`SET ${key} ${value}`);
    const replies = await connections[1].pipeline([`APPEND ${key} y`, ...gets, `DEL ${key}`]);
    assert.deepEqual(
      replies.map((reply) => reply.slice(-8)),
      [':1048576', ...gets.map(() => 'xxxxxxxy'), ':1'],
    );
  });

  redis(`a connection reads its own writes of a ${kind} key`, async () => {
    const check = async ({ call }, at) => {
      for (const round of numbers(15)) {
        await call(`SET ${kind}:own${at} ${round}`);
        assert.equal(await call(`GET ${kind}:own${at}`), `$${round}`);
      }
    };
    await Promise.all(connections.map(check));
  });
}

redis('pipelined commands run though together they are larger than a record', async () => {
  const config = { valueBytesMax: 1024, replica: { recordBytesMax: 4096 } };
  await using own = await startNodes(1, { config });
  const sets = Array(20).fill(`SET k ${'x'.repeat(1000)}`);
  const replies = await own.connect().pipeline([...sets, ...Array(1000).fill('STRLEN k')]);
  assert.deepEqual(new Set(replies), new Set(['+OK', ':1000']));
});

const infoOf = async ({ call }, section) => {
  const lines = (await call(`INFO ${section}`)).split('\r\n');
  return Object.fromEntries(lines.map((line) => line.split(':')));
};

redis('INFO says that a node is not writable while it is cut off, or not let in', async () => {
  const config = { suspicion: { suspectAfterMs: 500, downAfterMs: 1000 } };
  await using own = await startNodes(2, { ...FAULTS, config });
  const client = own.connect();
  const becomes = (flag) =>
    eventually(
      `coterie_writable:${flag}`,
      async () => (await infoOf(client, 'server')).coterie_writable === flag,
    );
  assert.ok('coterie_writable' in (await infoOf(client, 'server')));
  await becomes('1');
  await own.setLinks(0, 'cut');
  await becomes('0');
  assert.match(String(await client.pipeline(['PING', 'SET k v'])), /^\+PONG,-REFUSED/);
  await own.setLinks(0, 'heal');
  await becomes('1');
  const waiting = await startNode({
    id: 'n3',
    dataDir: join(dir, 'n3'),
    seeds: [own.nodes[0].url],
    redis: '127.0.0.1:0',
    logLevel: 'error',
  });
  using outside = respClient(waiting.redisUrl);
  const info = await infoOf(outside, 'all').finally(() => waiting.stop());
  assert.deepEqual([info.coterie_writable, info.role], ['0', 'master']);
});

redis('INFO counts memory, bytes, commands, hits and misses', async () => {
  await using own = await startNodes(1);
  const client = own.connect();
  const commands = 'SET k v|GET k|GET|MGET k a b|SADD k a|HGETALL h|EXISTS k|NONE'.split('|');
  await client.pipeline(commands);
  const info = await infoOf(client, 'all');
  assert.deepEqual([info.keyspace_hits, info.keyspace_misses], ['3', '3']);
  assert.match(info.cmdstat_get, /^calls=2,usec=[1-9]\d*,usec_per_call=\d+\.\d\d$/);
  assert.deepEqual([info.cmdstat_none, info.total_error_replies], [undefined, '3']);
  const sent = [...commands, 'INFO all'].map(encoded).join('');
  assert.equal(Number(info.total_net_input_bytes), sent.length);
  for (const name of ['used_memory', 'used_memory_rss', 'total_net_output_bytes']) {
    assert.ok(Number(info[name]) > 0, name);
  }
  assert.equal((await infoOf(client, 'default')).cmdstat_get, undefined);
});

redis('an unsupported command is named, with the page that lists the others', async () => {
  assert.match(await connections[0].call('XADD k 1 a'), /^-ERR .*'XADD'.*src\/docs\/redis\.md/);
});

redis('beyond loopback the port needs tokens, or the option insecure', () => {
  const options = { redis: '0.0.0.0:0' };
  assert.throws(() => redisAddressOf(options), /Redis port on .* without authentication/);
  for (const guard of [{ insecure: true }, { security: { tokensFile: 'tokens' } }]) {
    assert.equal(redisAddressOf({ ...options, ...guard }).host, '0.0.0.0');
  }
});

redis(
  'with a certificate it speaks only TLS, and a removed token loses its connections',
  async () => {
    const tokens = ['kept', 'removed'].map((name) => ({
      name,
      hash: tokenHash(nodeDigest, name),
      roles: ['admin'],
    }));
    const security = {
      tlsCert: fileOf('cert', N1_CERT),
      tlsKey: fileOf('key', N1_KEY),
      tokensFile: fileOf('tokens', JSON.stringify({ tokens })),
    };
    await using own = await startNodes(1, { security });
    assert.match(own.nodes[0].redisUrl, /^rediss:/);
    assert.equal(await own.connect().call('PING'), CLOSED);
    const [kept, removed] = tokens.map(() => own.connect(0, { ca: CA }));
    assert.match(await kept.call('GET k'), /^-NOAUTH/);
    assert.deepEqual(await kept.pipeline(['AUTH kept', 'FLUSHDB']), ['+OK', '+OK']);
    assert.deepEqual(await removed.pipeline(['AUTH removed', 'INCR k']), ['+OK', ':1']);
    fileOf('tokens', JSON.stringify({ tokens: tokens.slice(0, 1) }));
    own.nodes[0].reload();
    assert.deepEqual([await removed.next(), await kept.call('INCR k')], [CLOSED, ':2']);
  },
);

redis('a read token reads large sorted sets and lists at any node, also by EVAL_RO', async () => {
  const tokens = ['write', 'read:a:'].map((role, at) => ({
    name: `t${at}`,
    hash: tokenHash(nodeDigest, role),
    roles: [role],
  }));
  const tokensFile = fileOf('readers', JSON.stringify({ tokens }));
  // Each key has one owner, so the other node must fetch its segments.
  await using own = await startNodes(2, {
    n: 1,
    security: { tokensFile, secretFile: fileOf('secret', 's'.repeat(32)) },
  });
  await own
    .connect()
    .pipeline([
      'AUTH write',
      ['ZADD', 'a:z', ...numbers(3000).flatMap((at) => [at, `m${at}`])],
      ['RPUSH', 'a:l', ...numbers(3000)],
    ]);
  for (const reader of [own.connect(0), own.connect(1)]) {
    const read = await reader.pipeline([
      'AUTH read:a:',
      ['EVAL_RO', "return redis.pcall('zrank', KEYS[1], 'm2000')", 1, 'a:z'],
      ['EVAL_RO', "return #select(2, pcall(redis.call, 'lrange', KEYS[1], 0, -1))", 1, 'a:l'],
    ]);
    assert.deepEqual(read, ['+OK', ':2000', ':3000']);
    const popping = ['EVAL_RO', "return redis.call('lpop', KEYS[1])", 1, 'a:l'];
    assert.match(await reader.call(popping), /^-ERR Write commands are not allowed/);
    for (const denied of ['ZPOPMIN a:z', 'LTRIM a:l 0 0', 'LLEN b', 'EVAL_RO return 1 b']) {
      assert.match(await reader.call(denied), /^-NOPERM/);
    }
    assert.deepEqual(await reader.pipeline(['ZCARD a:z', 'LLEN a:l']), [':3000', ':3000']);
  }
});

redis('a token that expires loses its idle connections, on the client port too', async () => {
  const entry = { name: 'brief', hash: tokenHash(nodeDigest, 'brief'), roles: ['read'] };
  const tokensFile = fileOf('brief', JSON.stringify({ tokens: [entry] }));
  await using own = await startNodes(1, { security: { tokensFile } });
  const [node] = own.nodes;
  assert.equal(await own.connect().call('AUTH brief'), '+OK');
  const native = await connect(node.url, { token: 'brief' });
  try {
    await native.get('k');
    const expires = new Date(Date.now() + 300).toISOString();
    fileOf('brief', JSON.stringify({ tokens: [{ ...entry, expires }] }));
    node.reload();
    await eventually('no native client', () => node.status().clients === 0);
    await eventually('no Redis client', () => node.status().redis.connections === 0);
  } finally {
    await native.close();
  }
});

redis('it limits its connections, closes those of HTTP, and has metrics of that', async () => {
  await using own = await startNodes(1, {
    admin: '127.0.0.1:0',
    config: { links: { connectionsMax: 2 } },
  });
  const [client, page] = [own.connect(), own.connect()];
  await client.pipeline(['SET k v', 'SADD k a']);
  await eventually('two connections', () => own.nodes[0].status().redis.connections === 2);
  assert.equal(await own.connect().next(), '-ERR max number of clients reached');
  page.write('POST / HTTP/1.1\r\n\r\nDEL k\r\n');
  assert.deepEqual([await page.next(), await client.call('GET k')], [CLOSED, '$v']);
  const metrics = await (await fetch(new URL('/metrics', own.nodes[0].inspectorUrl))).text();
  assert.match(metrics, /^coterie_redis_connections\b\S* 1$/m);
  assert.match(metrics, /^coterie_redis_commands_total\S* 3$/m);
  assert.match(metrics, /^coterie_redis_errors_total\S*"WRONGTYPE"\S* 1$/m);
  assert.match(metrics, /^coterie_redis_connections_closed_total\S*"http"\S* 1$/m);
});

redis('coterie cluster gives each node a port', async () => {
  const child = startCli([
    'cluster',
    '--nodes',
    '2',
    '--port',
    '0',
    '--json',
    '--data',
    join(dir, 'data'),
  ]);
  const exited = once(child, 'exit');
  try {
    const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), exited]);
    const replies = [];
    for (const node of JSON.parse(line).nodes) {
      using client = respClient(node.redis);
      replies.push(await client.call('INCR visits'));
    }
    assert.deepEqual(replies, [':1', ':2']);
  } finally {
    child.kill();
    await exited;
  }
});

redis(
  'a node that stops during a pipeline has acknowledged every increment that counts',
  async () => {
    const client = cluster.connect(3);
    client.write(encoded('INCR drained').repeat(10_000));
    const pending = numbers(10_000).map(client.next);
    await pending[0];
    await cluster.nodes[3].stop();
    const replies = await Promise.all(pending);
    assert.deepEqual(
      replies.filter((it) => !/^(?::|closed)/.test(it)),
      [],
    );
    const acknowledged = replies.filter((reply) => reply.startsWith(':'));
    assert.equal(await connections[0].call('GET drained'), `$${acknowledged.length}`);
  },
);

redis.run();
