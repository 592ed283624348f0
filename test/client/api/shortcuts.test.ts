/** `getAll`, `value`, `setJson` and `setIfAbsent`, on simulated nodes. */
import * as assert from 'node:assert/strict';
import { json } from '../../../src/client/datatypes/codecs.ts';
import { signedCluster } from '../../sim/signed-cluster.ts';
import { suite } from '../../suite.ts';
import { loseAnswer, simulatedStrong } from '../simulated.ts';

const shortcuts = suite('one-line calls');
const story = (name, tell) =>
  shortcuts(name, () => simulatedStrong(({ connect }) => tell(connect(0))));

story('getAll keeps the order of its keys, and rejects if one read fails', async ({ client }) => {
  const db = client.as(json());
  const numbers = Array.from({ length: 40 }, (_, at) => at);
  await db.setMany(numbers.map((at) => [`k${at}`, at]));
  const reads = await db.getAll([...numbers, 'none', 3].map((at) => `k${at}`));
  assert.deepEqual(
    reads.map(({ value }) => value),
    [...numbers, undefined, 3],
  );
  assert.deepEqual(await client.getAll([]), []);
  await client.setOf('set').add('a');
  await assert.rejects(client.getAll(['k1', 'set']), { code: 'WRONG_TYPE' });
  await assert.rejects(client.getAll('k1'), { code: 'BAD_ARGUMENT' });
});

story('value throws for siblings, which setJson replaces', async ({ client }) => {
  await client.putJson('k', 1);
  await client.putJson('k', 2);
  const read = await client.getJson('k');
  assert.throws(() => read.value, /2 siblings/);
  assert.deepEqual(structuredClone(read), { ...read });
  assert.equal({ ...Object.assign(read, { value: 3 }) }.value, 3);
  await client.setJson('k', null);
  assert.equal((await client.getJson('k')).value, null);
});

story('setIfAbsent leaves an existing key and its TTL alone', async ({ client }) => {
  const db = client.as(json());
  for (const key of ['k', 's:k']) {
    assert.equal(await db.setIfAbsent(key, 1, { ttlMs: 60_000 }), true);
    assert.equal(await db.setIfAbsent(key, 2, { ttlMs: 1 }), false);
    await assert.rejects(db.setIfAbsent(key, 2, { ttlMs: Infinity }), { code: 'BAD_ARGUMENT' });
    const { value, expiresAtMs } = await db.get(key);
    assert.ok(value === 1 && expiresAtMs > client.nowMs() + 50_000);
    assert.equal(await db.expire(key, Infinity), true);
    assert.equal((await db.get(key)).expiresAtMs, undefined);
  }
  await db.put('plain', 1);
  assert.equal(await db.setIfAbsent('plain', 2), false);
});

story('setIfAbsent never answers false for its own write', async ({ client, link }) => {
  loseAnswer(link, 'operate');
  await assert.rejects(client.setIfAbsent('k', 'mine'), { outcome: 'unknown' });
  loseAnswer(link, 'operate');
  assert.equal(await client.setIfAbsent('s:k', 'mine'), true);
});

shortcuts('a signed token allows setIfAbsent', () =>
  signedCluster(async ({ page, tokenOf }) => {
    const db = page(tokenOf('42'));
    assert.equal(await db.setIfAbsent('user:42:a', 'first', { ttlMs: 30_000 }), true);
    assert.equal(await db.setIfAbsent('user:42:a', 'second'), false);
  }),
);

shortcuts.run();
