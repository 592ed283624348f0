/** The records in every kept fixture: how a release wrote them, and what must be read of them. */
import * as assert from 'node:assert/strict';

const CENTURY_MS = 100 * 365 * 86_400_000;
const BINARY_KEY = new Uint8Array([0, 255, 10, 27]);
const LARGE = new Uint8Array(20_000).map((_, at) => at % 251);
const PLAIN = Array.from({ length: 40 }, (_, at) => `plain:${at}`);
const DOCUMENT = { name: 'Zoë', list: [1, -2.5, null, true] };

/** `library` is the module `coterie/client` of the writing release. */
export const writeSample = async (db, library) => {
  for (const key of PLAIN) await db.put(key, `value of ${key}`);
  await db.put(BINARY_KEY, BINARY_KEY);
  await db.put('large', LARGE);
  await db.put('empty', '');
  await db.put('siblings', 'milk');
  await db.put('siblings', 'eggs');
  for (const key of ['deleted', 'overwritten']) await db.put(key, 'old');
  await db.delete('deleted', { context: (await db.get('deleted')).context });
  await db.put('overwritten', 'new', { context: (await db.get('overwritten')).context });
  await db.put('expired', 'old', { ttlMs: 1 });
  await db.put('expiring', 'still here', { ttlMs: CENTURY_MS });
  await db.put('cbor', library.cbor().encode(DOCUMENT));
  await db.update('cart', (cart) => cart.set('milk', 2).set('eggs', 6), {
    merge: library.addWinsMap(),
  });
  await db.update('cart', (cart) => cart.delete('milk'), { merge: library.addWinsMap() });
  await db.update('tags', (tags) => tags.add('new'), { merge: library.observedRemoveSet() });
  await db.update('visits', (visits) => visits.add(7), { merge: library.counter() });
};

export const checkSample = async (db, library, options = {}) => {
  const get = (key) => db.get(key, options);
  const texts = async (key) => (await get(key)).values.map((each) => `${Buffer.from(each)}`).sort();
  for (const key of PLAIN) assert.deepEqual(await texts(key), [`value of ${key}`]);
  assert.deepEqual([...(await get(BINARY_KEY)).values[0]], [...BINARY_KEY]);
  assert.deepEqual([...(await get('large')).values[0]], [...LARGE]);
  assert.deepEqual(await texts('empty'), ['']);
  assert.deepEqual(await texts('siblings'), ['eggs', 'milk']);
  assert.deepEqual(await texts('deleted'), []);
  assert.deepEqual(await texts('overwritten'), ['new']);
  assert.deepEqual(await texts('expired'), []);
  assert.deepEqual(await texts('expiring'), ['still here']);
  assert.deepEqual((await get('cbor')).decoded(library.cbor()), [DOCUMENT]);
  assert.deepEqual((await get('cart')).as(library.addWinsMap()).toObject(), { eggs: 6 });
  assert.deepEqual([...(await get('tags')).as(library.observedRemoveSet())], ['new']);
  assert.equal((await get('visits')).as(library.counter()).value, 7);
};
