/** An operator finds who and what makes the load of a node with tokens. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { tokenHash } from '../../src/node/clients/client-api/client-access.ts';
import { eventually } from '../eventually.ts';
import { connect, startNode } from '../nodes.ts';
import { respClient } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';
import { cli } from './harness.ts';

const test = suite('finding the load');

const started = async (options = {}) => {
  const dir = mkdtempSync(join(tmpdir(), 'coterie-load-'));
  const [tokensFile, tokenFile] = [join(dir, 'tokens.json'), join(dir, 'token')];
  const tokens = Object.entries({ ops: 'admin', shop: 'write' }).map(([name, role]) => ({
    name,
    hash: tokenHash(nodeDigest, `${name}-SECRET`),
    roles: [role],
  }));
  writeFileSync(tokensFile, JSON.stringify({ tokens }), { mode: 0o600 });
  writeFileSync(tokenFile, 'ops-SECRET');
  const lines = [];
  const node = await startNode({
    dataDir: join(dir, 'data'),
    id: 'n1',
    partitions: 8,
    redis: '127.0.0.1:0',
    admin: '127.0.0.1:0',
    faults: 'allowed',
    security: { tokensFile },
    logLevel: 'warn',
    logTo: { write: (line) => void lines.push(JSON.parse(line)) },
    ...options,
  });
  const db = connect(node.url, { name: 'shop\u001b[2J', token: 'shop-SECRET' });
  const redis = respClient(node.redisUrl);
  await redis.pipeline(['AUTH shop-SECRET', 'CLIENT SETNAME cache']);
  const run = async (...args) => {
    const { code, stdout, stderr } = await cli([...args, '--token-file', tokenFile], node.url);
    assert.equal(code, 0, stderr);
    assert.ok(!stdout.includes('\u001b') && !stdout.includes('SECRET'), stdout);
    return args.includes('--json') ? JSON.parse(stdout) : stdout;
  };
  const stop = async () => {
    redis.close();
    await db.close();
    await node.stop();
    rmSync(dir, { recursive: true, force: true });
  };
  return { dir, node, db, redis, run, lines, tokens, [Symbol.asyncDispose]: stop };
};

test('admins see the connections of both ports, the busiest first, until they close', async () => {
  await using world = await started();
  const { node, db, redis, run, tokens } = world;
  await db.set('k', 'v'.repeat(50_000));
  await redis.pipeline(['GET k', 'GET k']);
  const [{ answer }] = await run('clients', '--many', '2', '--json');
  const hash = tokens[1].hash.slice(0, 12);
  assert.deepEqual(
    answer.clients.map((each) => [each.port, each.name, each.token, each.tokenHash]),
    [
      ['redis', 'cache', 'shop', hash],
      ['client', 'shop\\u001b[2J', 'shop', hash],
    ],
  );
  const [reader, writer] = answer.clients;
  assert.ok(reader.requests === 4 && reader.bytesOut > 100_000 && writer.bytesIn > 50_000);
  assert.match(await run('clients', '--every-node', '--many', '1'), /cache +shop[^]*1 of \d shown/);
  const metrics = await (await fetch(new URL('/metrics', node.inspectorUrl))).text();
  assert.match(
    metrics,
    /value_bytes_sum\{op="put".* 50000\n[^]*value_bytes_sum\{op="get".* 100000\n/,
  );

  await assert.rejects(db.admin('clients.show'), { code: 'FORBIDDEN' });
  for (const reply of await redis.pipeline(['CLIENT LIST', 'SLOWLOG GET', 'SLOWLOG RESET']))
    assert.match(reply, /^-NOPERM/);
  await redis.call('AUTH ops-SECRET');
  assert.match(
    await redis.call('CLIENT LIST'),
    /^.?id=1 .* name=cache .* user=ops tot-cmds=9 .*\n$/,
  );
  redis.close();
  await db.close();
  const local = node.client();
  await eventually('connections are listed', async () =>
    (await local.admin('clients.show')).clients.every(({ port }) => port === 'local'),
  );
});

test('slow requests name their command, client and story, and top-keys counts groups', async () => {
  await using world = await started({ config: { slowRequestMs: 50 } });
  const { db, redis, run } = world;
  await db.set('first', 'v');
  await run('fault', 'slow-disk', '80');
  await db.increment('hits');
  await redis.call('HSET cart item SECRET');
  await redis.call('AUTH ops-SECRET');
  assert.match(
    String(await redis.call('SLOWLOG GET')),
    /000,\*,.?hset,.?cart,.?127\.0\.0\.1:\d+,.?cache/,
  );
  await run('fault', 'slow-disk', '0');
  const text = await run('slow');
  assert.match(text, /incrby +hits .* ok +127\S+ shop\\u001b/);
  await run('story', /hset +cart .* cache +(n1\.\d+)/.exec(text)[1]);
  await redis.call('SLOWLOG RESET');
  assert.doesNotMatch(await run('slow'), /cart/);

  for (let at = 0; at < 40; at++) await db.put(['feed', `${at}`], 'v');
  for (let at = 0; at < 40; at++)
    for await (const row of db.range('feed', { limit: 1 })) assert.ok(row);
  const [, requests] = /group "feed" +~(\d+)/.exec(await run('top-keys'));
  assert.ok(requests > 55, requests);
});

test('by default the log hides a key after its prefix, while slow and SLOWLOG show it', async () => {
  await using world = await started({ config: { slowRequestMs: 50 } });
  const { db, redis, run, lines } = world;
  await db.set('first', 'v');
  await run('fault', 'slow-disk', '80');
  await db.put('sess:alice:1', 'v', { dw: 1 });
  await db.put(['alice', 'at:alice'], 'v', { dw: 1 });
  await redis.pipeline(['SELECT 1', 'HSET cart:alice item 1', 'AUTH ops-SECRET']);
  await run('fault', 'slow-disk', '0');
  assert.doesNotMatch(JSON.stringify(lines), /alice/);
  const keys = new Set(lines.map(({ key }) => key?.replace(/#[\da-f]{12}$/, '#')));
  for (const key of ['sess:#', '#', 'cart:#']) assert.ok(keys.has(key), key);
  assert.match(await run('slow'), /sess:alice:1/);
  assert.match(String(await redis.call('SLOWLOG GET')), /cart:alice/);
});

test('a long list of slow requests ends with the largest, and has no pages of usage', async () => {
  await using world = await started({ config: { slowRequestMs: 1 } });
  const { db, run } = world;
  await run('fault', 'slow-disk', '5');
  await db.set('large', 'v'.repeat(500_000));
  await db.setMany(Array.from({ length: 30 }, (_, at) => [`small${at}`, 'v']));
  await run('usage');
  const text = await run('slow');
  assert.match(text, /the largest of these:\n.*\n.* large /);
  assert.doesNotMatch(text, /backup/);
});

test('refused tokens are all counted, logged once, and never shown', async () => {
  await using world = await started();
  const { node, redis, lines } = world;
  await using stranger = connect(node.url, { name: 'old', token: 'old-SECRET' });
  await assert.rejects(stranger.get('k'));
  await redis.pipeline(['AUTH old-SECRET', 'HELLO 2 AUTH default old-SECRET']);
  const status = await node.client().status();
  assert.ok(status.incidents.refusedTokens >= 3);
  assert.match(status.notes.join(), /refused a token/);
  const logged = lines.filter(({ event }) => event === 'security.token-refused');
  assert.deepEqual(
    logged.map(({ client }) => client.name),
    ['old'],
  );
  assert.doesNotMatch(JSON.stringify([lines, status]), /SECRET/);
});

const counts = (rows) => rows.map(({ name, keys, deadKeys }) => [name, keys, deadKeys]);

test('usage sums a cluster and its backup alike, with dead keys apart', async () => {
  await using world = await started();
  const { dir, db, run } = world;
  await db.set('img:a:1', 'v'.repeat(9000));
  for (const key of ['img:b:1', 'img:b:2', '\u001b']) await db.set(key, 'v');
  await db.delete('img:b:2');
  for (const sort of 'abc') await db.put(['feed/7', sort], 'v'.repeat(1000));
  const { nodes, ...found } = await run('usage', '--json', '--every-node', '--many', '2');
  assert.deepEqual(counts([...found.prefixes, ...found.groups, found.keys[0], ...nodes]), [
    ['img:', 2, 1],
    ['feed/', 3, 0],
    ['feed/7', 3, 0],
    ['img:a:1', 1, 0],
    ['n1', 6, 1],
  ]);
  assert.equal(found.other.keys, 1);
  await run('backup', join(dir, 'backup'));
  assert.deepEqual(await run('usage', join(dir, 'backup'), '--json', '--many', '2'), found);
  assert.match(await run('usage', '--depth', '2'), /^img:b: +1 .* 1 /m);
});

test('usage hashes names if the node does', async () => {
  await using world = await started({ logKeys: 'hashed' });
  await world.db.put(['SECRET:1', 'SECRET'], 'v');
  assert.equal((await world.run('usage')).match(/^#[\da-f]{12} /gm).length, 3);
});

test.run();
