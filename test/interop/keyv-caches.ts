/**
 * Caches of the published Keyv beside each other and beside an application's own keys.
 * `adapters.test.ts` installs both releases, and runs this suite:
 *
 *   node keyv-caches.ts FOLDER-WITH-PACKAGES NODE-URL
 */
import * as assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { KeyvCoterie } from '../../src/client/keyv.ts';
import { eventually } from '../eventually.ts';
import { connect } from '../nodes.ts';
import { suite } from '../suite.ts';

const [folder, url] = process.argv.slice(2);
const required = createRequire(join(folder, 'package.json'));
const KEYV = { 5: required('keyv').default, 6: required('keyv6').default };
const caches = suite('caches of Keyv 5 and 6');

const keysOf = async (client) => {
  const keys = [];
  for await (const key of client.scan()) {
    if ((await client.get(key)).state === 'found') keys.push(new TextDecoder().decode(key));
  }
  return keys.toSorted();
};

/** Runs `body` on a cluster that holds only the application's key `cart`, which must stay. */
const it = (claim, body) =>
  caches(claim, async () => {
    const client = connect(url);
    const errors = [];
    const store = (options) => new KeyvCoterie(client, options);
    const cache = (version, options = {}) =>
      new KEYV[version]({ store: store(), ...options }).on('error', ({ message }) =>
        errors.push(message),
      );
    const keys = async () => (await keysOf(client)).filter((key) => key !== 'cart');
    try {
      for (const key of await keysOf(client)) await client.delete(key);
      await client.put('cart', 'milk');
      await body({ client, cache, store, keys, errors });
      assert.deepEqual((await client.get('cart')).texts(), ['milk']);
    } finally {
      await client.close();
    }
  });

const listed = async (cache) => Object.fromEntries(await Array.fromAsync(cache.iterator()));

for (const [version, separator] of [
  [5, ':'],
  [6, '::'],
]) {
  it(`${version}: a cache lists and clears its own namespace`, async ({ cache, keys, errors }) => {
    const [pages, users] = ['pages', 'users'].map((namespace) => cache(version, { namespace }));
    await pages.set('cart', 'a page');
    await users.set('cart', 'a user');
    assert.deepEqual(await keys(), [`pages${separator}cart`, `users${separator}cart`]);
    assert.deepEqual(await listed(pages), { cart: 'a page' });
    await pages.clear();
    assert.deepEqual([await keys(), errors], [[`users${separator}cart`], []]);
  });

  it(`${version}: a cache that was renamed clears its new namespace`, async ({ cache, keys }) => {
    const renamed = cache(version, { namespace: 'old' });
    await renamed.set('k', 1);
    renamed.namespace = 'new';
    await renamed.set('k', 2);
    await renamed.clear();
    assert.deepEqual(await keys(), [`old${separator}k`]);
  });

  it(`${version}: a prefix goes before the namespace`, async ({ cache, store, keys }) => {
    const users = cache(version, { store: store({ prefix: 'shop/' }), namespace: 'users' });
    await users.set('k', 1);
    assert.deepEqual(await keys(), [`shop/users${separator}k`]);
    assert.deepEqual(await listed(users), { k: 1 });
    await users.clear();
    assert.deepEqual(await keys(), []);
  });
}

it('5: caches that share a store refuse to clear', async ({ cache, store, errors }) => {
  const shared = store();
  const [pages, users] = ['pages', 'users'].map((namespace) =>
    cache(5, { store: shared, namespace }),
  );
  await pages.set('k', 'a page');
  await users.set('k', 'a user');
  await pages.clear();
  assert.match(errors[0], /"pages", "users" is meant: give each cache a KeyvCoterie of its own/);
  assert.deepEqual([await pages.get('k'), await users.get('k')], ['a page', 'a user']);
});

it('5: clear refuses a namespace that holds another', async ({ cache, keys, errors }) => {
  const [users, admins] = ['users', 'users:admins'].map((namespace) => cache(5, { namespace }));
  await admins.set('k', 1);
  await users.clear();
  assert.match(errors[0], /would delete the cache at "users:admins:" too/);
  assert.deepEqual(await keys(), ['users:admins:k']);
});

it('5: bare keys stay bare, and clear refuses', async ({ cache, keys, errors }) => {
  await cache(5).set('k', 1);
  for (const [key, options] of [
    ['a', { useKeyPrefix: false }],
    ['b', { namespace: undefined }],
    ['c', { namespace: '' }],
  ]) {
    const bare = cache(5, options);
    await bare.set(key, 1);
    await bare.clear();
    assert.match(errors.splice(0)[0], /^clear\(\) (needs a namespace|would miss)/);
  }
  assert.deepEqual(await keys(), ['a', 'b', 'c', 'keyv:k']);
});

it('6: caches that share a store keep apart', async ({ cache, store, keys, errors }) => {
  const shared = store();
  const [pages, users, plain] = ['pages', 'users', undefined].map((namespace) =>
    cache(6, { store: shared, namespace }),
  );
  await Promise.all([pages.set('k', 'a page'), users.set('k', 'a user'), plain.set('k', 'plain')]);
  assert.deepEqual([await listed(pages), await listed(plain)], [{ k: 'a page' }, { k: 'plain' }]);
  await pages.clear();
  assert.deepEqual([await keys(), errors], [['keyv6:k', 'users::k'], []]);
});

it('6: a cache without a namespace has a prefix', async ({ cache, keys, errors }) => {
  const plain = cache(6);
  await cache(5).set('k', 1);
  await cache(6, { namespace: 'users' }).set('k', 1);
  await plain.setMany(['cart', '::1', 'k'].map((key) => ({ key, value: key })));
  assert.deepEqual(await plain.deleteMany(['k', 'none']), [true, false]);
  assert.deepEqual(await plain.hasMany(['cart', 'k']), [true, false]);
  assert.deepEqual(await listed(plain), { cart: 'cart', '::1': '::1' });
  assert.deepEqual(await keys(), ['keyv6:::1', 'keyv6:cart', 'keyv:k', 'users::k']);
  await plain.clear();
  assert.deepEqual([await keys(), errors], [['keyv:k', 'users::k'], []]);
});

it('6: a key that looks as if it had a namespace needs a prefix to be cleared', async (place) => {
  const { cache, store, keys, errors } = place;
  for (const each of [cache(6), cache(6, { store: store({ prefix: 'ips:' }) })]) {
    await each.set('fe80::1', 1);
    await each.clear();
  }
  assert.deepEqual([await keys(), errors.length], [['fe80::1'], 1]);
  assert.match(errors[0], /would miss the key "fe80::1"/);
});

it('6: an empty prefix reads bare keys, but neither lists nor clears', async (place) => {
  const { client, cache, store, errors } = place;
  await client.put('old', '{"value":"as it was written"}');
  const bare = cache(6, { store: store({ prefix: '' }) });
  await bare.clear();
  assert.deepEqual(await listed(bare), {});
  assert.equal(await bare.get('old'), 'as it was written');
  assert.deepEqual(
    errors.map((message) => /^\w+(?=\(\) needs a namespace)/.exec(message)?.[0]),
    ['clear', 'iterator'],
  );
});

it('6: the nodes expire values, and each error is told once', async ({ client, cache, errors }) => {
  const plain = cache(6);
  await plain.set('k', 'v', 300);
  const isExpired = async () => (await client.get('keyv6:k')).state === 'deleted';
  await eventually('the value expires', isExpired, { withinMs: 10_000 });
  assert.equal(await plain.get('x'.repeat(2000)), undefined);
  assert.equal(await plain.set('x'.repeat(2000), 'v'), false);
  assert.equal(errors.length, 2);
});

it('5 and 6 cannot share a store', ({ cache, store }) => {
  const shared = store();
  cache(5, { store: shared });
  assert.throws(() => cache(6, { store: shared }), /Keyv 5 and Keyv 6 cannot share a store/);
});

for (const version of [5, 6]) {
  it(`Keyv ${version} sets and deletes 12,000 keys at once, and answers for each`, async (all) => {
    const cache = all.cache(version, { namespace: 'many' });
    const keys = Array.from({ length: 12_000 }, (_, at) => `k${at}`);
    const entries = [...keys, 'x'.repeat(2000)].map((key) => ({ key, value: 1 }));
    assert.deepEqual(await cache.setMany(entries), [...keys.map(() => true), false]);
    assert.equal(all.errors.length, 1);
    const deleted = await cache.deleteMany([...keys, 'absent']);
    assert.deepEqual(deleted, version === 5 ? true : [...keys.map(() => true), false]);
    assert.deepEqual([await all.keys(), all.errors.length], [[], 1]);
  });
}

caches.run();
