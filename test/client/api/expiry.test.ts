/** Changing and keeping the expiry of a key, through real clients of a simulated cluster. */
import * as assert from 'node:assert/strict';
import { counter } from '../../../src/client/datatypes/causal-types.ts';
import { json } from '../../../src/client/datatypes/codecs.ts';
import { parsePrefixDefaults } from '../../../src/node/requests/coordinator/prefix-defaults.ts';
import { suite } from '../../suite.ts';
import { loseAnswer, simulated } from '../simulated.ts';

const expiry = suite('expiries');
const DEFAULTS = parsePrefixDefaults(['brief:=ttl:5s']);
const STRONG = [{ prefix: 's:', home: 'default' }];
const story = (name, tell) =>
  expiry(name, () =>
    simulated((cluster) => tell(cluster.connect(0).client, cluster), 3, DEFAULTS, STRONG),
  );

const KEEP = { keepTtl: true };
const expiryOf = async (db, key) => (await db.get(key, { typed: true })).expiresAtMs;

story('an update drops the expiry, and with keepTtl writes it again', async (db, cluster) => {
  // This clock is wrong, but not by enough to be corrected.
  const other = cluster.connect(1, 3000).client.as(json());
  for (const [write, key] of [
    ['put', 'plain'],
    ['set', 'string'],
    ['put', ['group', 'row']],
    ['put', 's:strong'],
  ]) {
    await db[write](key, '1', { ttlMs: 10_000 });
    const expiresAtMs = await expiryOf(db, key);
    await cluster.after(1000);
    await other.update(key, ([count]) => count + 1, KEEP);
    const read = await db.get(key);
    assert.deepEqual([read.text(), read.expiresAtMs], ['2', expiresAtMs]);
    await other.update(key, () => 3);
    assert.equal(await expiryOf(db, key), undefined);
  }
});

story('keepTtl keeps the last expiry of siblings, and also the lack of one', async (db) => {
  for (const ttlMs of [20_000, 10_000]) await db.put('two', 'v', { ttlMs });
  const expiresAtMs = await expiryOf(db, 'two');
  await db.update('two', () => 'one', KEEP);
  assert.equal(await expiryOf(db, 'two'), expiresAtMs);

  await db.put('brief:lasting', 'v', { ttlMs: Infinity });
  await db.update('brief:lasting', () => 'w', { ...KEEP, ttlMs: 1000 });
  assert.equal(await expiryOf(db, 'brief:lasting'), undefined);
});

story("with keepTtl, only a new key gets ttlMs or its prefix's", async (db, { after }) => {
  const merge = counter();
  const add = (key, ttlMs) => db.update(key, (it) => it.add(1), { ...KEEP, merge, ttlMs });
  const keys = { new: 5000, 's:new': 5000, 'brief:new': undefined };
  for (const pauseMs of [3000, 3000]) {
    for (const [key, ttlMs] of Object.entries(keys)) await add(key, ttlMs);
    await after(pauseMs);
  }
  for (const key of Object.keys(keys)) assert.equal((await db.get(key)).values.length, 0, key);
});

story('a key that expires during an update with keepTtl stays expired', async (db, { after }) => {
  await db.put('k', 'v', { ttlMs: 1000 });
  await db.update('k', () => after(2000).then(() => 'late'), KEEP);
  assert.equal((await db.get('k')).text(), undefined);
});

story('expire gives a key of any type a lifetime, and takes it away', async (db) => {
  await db.put('brief:plain', 'v');
  await db.set('text', 'v');
  await db.set('s:text', 'v');
  await db.increment('count');
  await db.setOf('members').add('a');
  for (const key of ['brief:plain', 'text', 's:text', 'count', 'members']) {
    const before = await db.get(key, { typed: true });
    assert.equal(await db.expire(key, 60_000, { w: 3 }), true);
    const { values, content, expiresAtMs } = await db.get(key, { typed: true });
    assert.deepEqual([values, content], [before.values, before.content]);
    assert.equal(Math.round((expiresAtMs - db.nowMs()) / 1000), 60);
    assert.equal(await db.expire(key, Infinity), true);
    assert.equal(await expiryOf(db, key), undefined);
  }
  assert.equal(await db.expire('absent', 1000), false);
  for (const ttlMs of [0, undefined, '5s']) {
    await assert.rejects(db.expire('absent', ttlMs), { code: 'BAD_ARGUMENT', message: /^ttlMs/ });
  }
});

story('expire loses no value that is put after its read', async (db, { connect }) => {
  await db.put('k', 'a');
  const { client: overtaken, link } = connect(0);
  const { send } = link;
  link.send = async (request, reply) => {
    if (request.type === 'put') await db.put('k', 'b', { w: 3 });
    send(request, reply);
  };
  await assert.rejects(overtaken.expire('k', 1), { code: 'TOO_MANY_SIBLINGS', outcome: 'refused' });
  assert.deepEqual((await db.get('k')).texts().toSorted(), ['a', 'b']);
});

story('renewals at once all succeed, and leave one value of a set', async (db, { connect }) => {
  const clients = [0, 1, 2, 0].map((at) => connect(at).client);
  for (const key of ['set', 'put', 's:set', 's:put']) {
    await db[key.slice(-3)](key, 'v');
    for (const ttlMs of [90_000, 60_000]) {
      const found = await Promise.all(clients.map((client) => client.expire(key, ttlMs)));
      assert.deepEqual(found, [true, true, true, true]);
    }
    if (key === 'put') await db.expire(key, 60_000);
    const read = await db.get(key);
    assert.deepEqual(read.texts(), ['v'], key);
    assert.equal(Math.round((read.expiresAtMs - db.nowMs()) / 10_000), 6);
  }
});

story('expire is repeated if its answer is lost, or its owner dies', async (db, cluster) => {
  const { node } = await db.operate('k', [['set', 'v']]);
  const { hosts } = cluster.world;
  const { client, link } = cluster.connect(hosts.findIndex(({ id }) => id !== node));
  loseAnswer(link, 'operate');
  assert.equal(await client.expire('k', 90_000), true);
  const renewing = client.expire('k', 30_000);
  cluster.world.crash(hosts.find(({ id }) => id === node));
  assert.equal(await renewing, true);
  assert.ok((await expiryOf(client, 'k')) <= client.nowMs() + 30_000);
});

expiry.run();
