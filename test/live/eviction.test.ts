/** Eviction on real disks: its settings, what it reports, and bulk writes into a full cache. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { eventually } from '../eventually.ts';
import { startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { cli } from './harness.ts';

const eviction = suite('eviction in a real node');
const MiB = 2 ** 20;
const dir = mkdtempSync(join(tmpdir(), 'coterie-eviction-'));
eviction.after(() => rmSync(dir, { recursive: true, force: true }));

const cacheOf = (evictBytes, more = {}) => ({
  partitions: 8,
  defaults: ['cache:=evict'],
  config: { replica: { evictBytes, logBytes: MiB } },
  ...more,
});

const infoField = (info, name) => Number(RegExp(`^${name}:(\\d+)`, 'm').exec(info)[1]);

const withNode = async (options, body) => {
  const lines = [];
  const logTo = { write: (line) => lines.push(line) };
  const node = await startNode({ logTo, redis: '127.0.0.1:0', ...options });
  const redis = new Redis(node.redisUrl);
  try {
    await body({ node, redis, logs: (text) => lines.some((line) => line.includes(text)) });
  } finally {
    redis.disconnect();
    await node.stop();
  }
};

eviction('options that contradict each other are errors', async () => {
  await assert.rejects(startNode(cacheOf(0)), /has evict, .* Set replica\.evictBytes .*found 0/);
  await assert.rejects(startNode(cacheOf(10)), /at least 1MiB, such as 10GiB \(found 10\)/);
  for (const strong of ['cache:', 'ca']) {
    const starting = startNode(cacheOf(MiB, { strong: [strong] }));
    await assert.rejects(starting, /cache: has evict, but --strong ca.* makes its keys strong/);
  }
  await assert.rejects(startNode({ defaults: ['a=evict:1'] }), /ttl or evict, found evict:1/);
});

eviction('doubtful options are warnings', async () => {
  await withNode(cacheOf(2 ** 50, { strong: ['cache:lock:'] }), async ({ node, logs }) => {
    await eventually('a warning', () => logs('keys under cache:lock: are strong'));
    assert.ok(logs('the cache may fill the disk'));
    assert.match(node.status().notes.join(), /Lower the limit to/);
  });
  await withNode(cacheOf(MiB, { defaults: [] }), async ({ redis, logs }) => {
    assert.ok(logs('replica.evictBytes is ignored'));
    assert.ok(infoField(await redis.info('memory'), 'used_memory') > 10 * MiB);
    assert.match(await redis.info('memory'), /maxmemory:0\r\nmaxmemory_policy:noeviction/);
  });
});

// Small values share their pages, which are freed only when they are nearly empty.
for (const [bytes, limit] of [
  [1200, 5 * MiB],
  [20_000, 3 * MiB],
]) {
  eviction(`values of ${bytes} bytes free their pages, and the limit is live`, () => {
    return withNode(cacheOf(64 * MiB), async ({ node, redis }) => {
      const keys = Array.from({ length: (3 * MiB) / bytes }, (_, at) => `cache:${at}`);
      await redis.set('session:1', 's'.repeat(bytes));
      for (let at = 0; at < keys.length; at += 100) {
        const some = keys.slice(at, at + 100);
        await Promise.all(some.map((key) => redis.set(key, Buffer.alloc(bytes))));
      }
      const setLimit = (value) => cli(['config', 'set', 'replica.evictBytes', value], node.url);
      const off = await setLimit('0');
      assert.notEqual(off.code, 0);
      assert.match(off.stdout + off.stderr, /has evict, .* Set replica\.evictBytes/);
      assert.equal((await setLimit(`${limit}`)).code, 0);
      await eventually('room', () => node.status().eviction.usedBytes < 0.9 * limit);
      const left = await redis.exists(...keys);
      assert.ok(
        left > keys.length / 20 && left < keys.length,
        `${left} of ${keys.length} are left`,
      );
      assert.equal(await redis.exists('session:1', keys.at(-1)), 2);
      const info = await redis.info();
      assert.match(info, RegExp(`maxmemory:${limit}\r\nmaxmemory_policy:allkeys-lrm`));
      assert.ok(infoField(info, 'evicted_keys') >= keys.length - left);
      const share = infoField(info, 'used_memory') / limit;
      assert.ok(share > 0.3 && share < 1, `used_memory is ${share} of maxmemory`);
      assert.ok(infoField(info, 'used_memory_rss') > 10 * MiB);
      const { stdout } = await cli(['status'], node.url);
      assert.match(
        stdout,
        /^cache at \S+: .* of [35].00 MiB used \(\d+ %\), [1-9]\d* keys evicted/m,
      );
      assert.deepEqual(await redis.config('GET', 'maxmemory'), ['maxmemory', `${limit}`]);
    });
  });
}

eviction(
  'a directory whose write log exceeds the limit keeps its keys, and takes more',
  async () => {
    const dataDir = join(dir, 'logged');
    const keys = Array.from({ length: 200 }, (_, at) => `cache:${at}`);
    const writeAll = (redis) => Promise.all(keys.map((key) => redis.set(key, Buffer.alloc(1500))));
    const overwrite = async ({ redis }) => {
      for (let round = 0; round < 20; round++) await writeAll(redis);
    };
    await withNode({ partitions: 8, dataDir }, overwrite);
    const config = { replica: { evictBytes: 4 * MiB } };
    await withNode(cacheOf(0, { dataDir, config }), async ({ node, redis }) => {
      await eventually('room', () => node.status().eviction.usedBytes < 2 * MiB);
      assert.equal(await redis.exists(...keys), keys.length);
      await overwrite({ redis });
      assert.equal(node.status().eviction.evicted, 0);
    });
  },
);

eviction('import and restore --overwrite count what a full cache refuses, and continue', () =>
  withNode({ partitions: 8 }, async (source) => {
    await source.redis.mset('cache:1', 'v', 'cache:2', 'v', 'session:1', 'v');
    await source.redis.hset('cache:hash', 'a', 'v');
    await source.node.client().put('cache:put', 'v'.repeat(200));
    const backup = join(dir, 'backup');
    assert.equal((await cli(['backup', backup], source.node.url)).code, 0);
    await withNode(cacheOf(MiB), async ({ node, redis }) => {
      for (const at of [1, 2, 3]) await redis.set(`other:${at}`, Buffer.alloc(MiB / 2));
      await assert.rejects(redis.set('cache:1', 'v'), /^ReplyError: REFUSED .*cache is full/);

      const imported = await cli(['import', '--from', source.node.redisUrl], node.url);
      assert.equal(imported.code, 0, imported.stderr);
      assert.match(imported.stdout, /1 key copied .* 4 refused by the full cache/);
      assert.equal(await redis.del('session:1'), 1);

      const overwrite = ['--overwrite', '--prefix', 'cache:', '--prefix', 'session:', '--yes'];
      const { stdout } = await cli(['restore', backup, ...overwrite, '--json'], node.url);
      const { keys, refused } = JSON.parse(stdout.split('\n')[0]);
      assert.deepEqual({ keys, refused }, { keys: 1, refused: 4 });
      assert.equal(await redis.get('session:1'), 'v');

      // The pages of a plain restore are merges: they are taken, and evicted afterwards.
      assert.equal((await cli(['restore', backup, '--yes'], node.url)).code, 0);
      await eventually('an eviction', () => node.status().eviction.evicted === 1);
      assert.equal(await redis.exists('cache:put'), 0);
    });
  }),
);

eviction.run();
