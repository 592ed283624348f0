/** A damaged record of which no other copy can exist is an error until it is replaced (RULES A26). */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import { connect, startNode } from '../nodes.ts';
import { respClient } from '../redis/resp-client.ts';
import { SOURCE } from '../release/build.ts';
import { suite } from '../suite.ts';
import { editRows, flipIn, rowsOf } from './data-file.ts';

const only = suite('the only copy');
const dir = mkdtempSync(join(tmpdir(), 'coterie-only-'));
only.after(() => rmSync(dir, { recursive: true, force: true }));

const { cli } = SOURCE;
const VALUE = 'a value to be damaged';
const DAMAGED = { message: /the only copy of a key is damaged/, outcome: 'refused' };
const REFUSED = /^-REFUSED nothing was changed .*the only copy of a key is damaged/;

const start = (id, more) =>
  startNode({ id, dataDir: join(dir, id), partitions: 4, redis: '127.0.0.1:0', ...more });

/** Lets `write` fill a node, damages each VALUE in its file, and starts it again. */
const damaged = async (name, write, more) => {
  {
    await using node = await start(name, more);
    await write(node.client(), node);
  }
  flipIn(join(dir, name), VALUE);
  return start(name, more);
};

const all = async (items) => {
  const found = [];
  for await (const item of items) found.push(item);
  return found;
};

const scrubbed = async (node) => {
  const { rounds } = node.status().scrub;
  await node.client().admin('repair.scrub', {});
  await eventually('the scrub ends', () => node.status().scrub.rounds > rounds);
};

only('no read or change takes it for absent, also after a scrub and a restart', async () => {
  const first = await damaged('reads', async (db) => {
    await db.put('plain', VALUE);
    await db.set('typed', VALUE);
    await db.put(['group', 'a'], 'sound');
    await db.put(['group', 'b'], VALUE);
  });
  await scrubbed(first).finally(first.stop);
  await using node = await start('reads');
  await using db = connect(node.url);
  using redis = respClient(node.redisUrl);
  for (const key of ['plain', 'typed']) {
    await assert.rejects(db.get(key), DAMAGED);
    await assert.rejects(db.put(key, 'v', { ifAbsent: true }), DAMAGED);
    await assert.rejects(
      db.update(key, () => 'v'),
      DAMAGED,
    );
    await assert.rejects(all(db.watch(key)), DAMAGED);
    const commands = 'GET _,MGET _,EXISTS _,TTL _,HGETALL _,INCR _,SADD _ a,EXPIRE _ 9,GETDEL _';
    for (const command of `${commands},SET _ v NX,SET _ v GET,SET _ v EX 0`.split(',')) {
      assert.match(await redis.call(command.replace('_', key)), REFUSED, command);
    }
    assert.match(await redis.call(['EVAL', "return redis.call('GET', KEYS[1])", 1, key]), REFUSED);
    await redis.call('MULTI');
    await redis.call(`INCR ${key}`);
    assert.match([await redis.call('EXEC')].flat().at(-1), /only copy of a key is damaged/);
  }
  await assert.rejects(all(db.range('group')), DAMAGED);
  await assert.rejects(all(db.watchGroup('group')), DAMAGED);
  assert.equal((await db.get(['group', 'a'])).text(), 'sound');
  assert.deepEqual((await redis.call('KEYS *')).toSorted(), ['$plain', '$typed', '*']);
  assert.match(node.status().notes.join(), /has the only copy of 3 damaged keys/);
});

only('a put, a delete, SET and DEL replace it, for good', async () => {
  const keys = ['put', 'delete', 'set', 'del'];
  {
    await using node = await damaged('writes', (db) =>
      Promise.all(keys.map((key) => db.set(key, VALUE))),
    );
    using redis = respClient(node.redisUrl);
    await node.client().put('put', 'new');
    await node.client().delete('delete');
    assert.equal(await redis.call('SET set new'), '+OK');
    assert.match(await redis.call('DEL del'), /^:/);
    assert.doesNotMatch(node.status().notes.join(), /only copy/);
  }
  assert.equal((await cli(['verify', join(dir, 'writes')])).code, 0);
  await using node = await start('writes');
  using redis = respClient(node.redisUrl);
  assert.deepEqual(await redis.call(['MGET', ...keys]), ['*', '$new', 'nil', '$new', 'nil']);
});

only('a backup is only partial, and a restore replaces the key', async () => {
  const backup = (node, name, ...flags) =>
    cli(['backup', join(dir, name), '--url', node.url, '--json', ...flags]);
  await using node = await damaged('backed', async (db, whole) => {
    await db.put('k', VALUE);
    await db.put('sound', 'v');
    assert.equal((await backup(whole, 'before')).code, 0);
  });
  assert.equal((await backup(node, 'refused')).code, 3);
  const { records, incomplete } = JSON.parse((await backup(node, 'partial', '--partial')).stdout);
  assert.deepEqual([records, incomplete.length], [1, 1]);
  assert.equal((await cli(['restore', join(dir, 'before'), '--yes', '--url', node.url])).code, 0);
  assert.equal((await node.client().get('k')).text(), VALUE);
  assert.equal((await backup(node, 'after')).code, 0);
});

only('other keys expire beside it', async () => {
  const config = { reap: { intervalMs: 1000 } };
  const write = async (db) => {
    await db.set('damaged', VALUE, { ttlMs: 1000 });
    await db.set('sound', 'large enough to be swept'.repeat(100), { ttlMs: 1000 });
  };
  await using node = await damaged('expiring', write, { config, partitions: 1 });
  await eventually('the sound one is swept', () => node.status().reaping.expired === 1);
  await assert.rejects(node.client().get('damaged'), DAMAGED);
});

only('so it is with a large collection that has lost a segment', async () => {
  {
    await using node = await start('large');
    using redis = respClient(node.redisUrl);
    await node.client().sortedSetOf('enables the feature').add('a', 1);
    for (let i = 0; i < 20; i++) {
      const members = Array.from({ length: 900 }, (_, at) => `member ${i} ${at}`);
      assert.equal(await redis.call(['SADD', 'large', ...members]), ':900');
    }
  }
  const [segment] = await rowsOf(join(dir, 'large'), 'segments');
  await editRows(join(dir, 'large'), () => [{ type: 'remove', ...segment }]);
  await using node = await start('large');
  using redis = respClient(node.redisUrl);
  const partial = await cli([
    'backup',
    join(dir, 'rest'),
    '--url',
    node.url,
    '--partial',
    '--json',
  ]);
  assert.equal(JSON.parse(partial.stdout).records, 1);
  for (const command of ['SMEMBERS large', 'SCARD large', 'SADD large a']) {
    assert.match(await redis.call(command), REFUSED);
  }
  await redis.call('DEL large');
  assert.equal(await redis.call('SADD large a'), ':1');
  await node.stop();
  assert.equal((await cli(['verify', join(dir, 'large')])).code, 0);
});

only('with N = 1, every node of a cluster answers with the error', async () => {
  const common = { bootstrap: 'n1,n2', n: 1 };
  await using other = await start('n2', common);
  const keys = Array.from({ length: 12 }, (_, i) => `k${i}`);
  const write = (db) =>
    eventually('both nodes take writes', async () => {
      if (other.status().nodes.some(({ health }) => health !== 'healthy')) return false;
      await Promise.all(keys.map((key) => db.set(key, VALUE)));
      return true;
    });
  await using owner = await damaged('n1', write, { ...common, seeds: [other.url] });
  await eventually('they have met', () =>
    [owner, other].every((node) => node.status().nodes.every(({ health }) => health === 'healthy')),
  );
  const db = other.client();
  const reads = await Promise.allSettled(keys.map((key) => db.get(key)));
  const lost = keys.filter((_, at) => reads[at].value?.text() !== VALUE);
  assert.ok(lost.length > 0 && lost.length < keys.length);
  using redis = respClient(other.redisUrl);
  for (const key of lost) {
    await assert.rejects(db.get(key), DAMAGED);
    assert.match(await redis.call(`INCR ${key}`), REFUSED);
    assert.equal(await redis.call(`SET ${key} 1`), '+OK');
    assert.equal(await redis.call(`INCR ${key}`), ':2');
  }
});

only('it counts as one damaged row, however often it is read', async () => {
  await using node = await damaged('counted', (db) => db.put('k', VALUE));
  const db = node.client();
  for (let read = 0; read < 20; read++) await assert.rejects(db.get('k'), DAMAGED);
  assert.match(node.status().notes.join(), /damaged rows: [12]\b/);
});

only.run();
