/** Contexts as text, sort keys with types, and errors that name the next step. */
import * as assert from 'node:assert/strict';
import { json, sortKey, sortKeyParts } from '../../../src/client/index.ts';
import { suite } from '../../suite.ts';
import { simulatedStrong } from '../simulated.ts';

const inputs = suite('inputs of the client');
const story = (name, body) =>
  inputs(name, () => simulatedStrong(({ connect }) => body(connect(0).client)));
const throughJson = (value) => JSON.parse(JSON.stringify(value));

const FORMS = [
  ({ contextText }) => contextText,
  ({ contextText }) => [contextText],
  (result) => throughJson(result).contextText,
  (result) => throughJson(result).context,
  ({ context }) => Buffer.from(context).toString('base64'),
];

story('a context travels as text, base64 or JSON, from any result', async (db) => {
  for (const key of ['k', 's:k']) {
    for (const form of FORMS) {
      const applied = await db.put(key, '1', { context: form(await db.get(key)) });
      assert.match(applied.contextText, /^[\w-]+$/);
      await db.put(key, '2', { context: form(applied) });
      await db.put(key, '3', { context: form(await db.getJson(key)) });
      assert.deepEqual((await db.get(key)).texts(), ['3']);
    }
  }
});

story('an empty, damaged or stale context never overwrites a strong key', async (db) => {
  const stale = (await db.put('s:k', 'old')).contextText;
  const { contextText: text } = await db.put('s:k', 'kept');
  const texts = ['', ' ', '=', 'AA', 'AAAA', 'null', 'undefined', text.slice(0, -4), `${text}!`];
  for (const context of [...texts, stale, [''], {}, { 0: 0 }, { 0: 256 }, { a: 1 }, null, 7]) {
    await assert.rejects(db.put('s:k', 'lost', { context }), { outcome: 'refused' });
    await assert.rejects(db.delete('s:k', { context }), { outcome: 'refused' });
  }
  assert.equal((await db.get('s:k')).text(), 'kept');
});

story('a sort key is read as text, or as parts of the types that are expected', async (db) => {
  const parts = [new Date(5), 'a', 7];
  await db.set(['names', 'grün'], '1');
  await db.set(['log', sortKey(...parts)], '1');
  for (const client of [db, db.as(json())]) {
    assert.equal((await client.range('names').next()).value.sortText(), 'grün');
    const { value: row } = await client.range('log').next();
    assert.throws(() => row.sortText(), /use sortKeyParts/);
    const { sort } = structuredClone(row);
    assert.deepEqual(sortKeyParts(sort, [Date, String, Number]), parts);
    assert.deepEqual([sort].map(sortKeyParts), [parts]);
    assert.throws(() => sortKeyParts(sort, [Date]), /expected \[Date\], found \[Date, String, N/);
  }
});

story('errors name the next step', async (db) => {
  for (const [call, message] of [
    [() => db.put('k', { a: 1 }), /use putJson/],
    [() => db.set('k', { a: 1 }), /use db\.as\(json\(\)\)\.set/],
    [() => db.put(['g', 5], 'v'), /use sortKey/],
    [() => db.range('g', { from: 5 }).next(), /use sortKey/],
    [() => db.put('k', 'v', { ttl: 5 }), /^ttl is not an option; did you mean ttlMs\?$/],
    [() => db.set('k', 'v', { EX: 5 }), /did you mean ttlMs\?$/],
    [() => db.get('k', { Timout: 5 }), /did you mean timeoutMs\?$/],
    [() => db.get('k', { zone: 'a' }), /see "Request options" in the manual$/],
    [() => db.set('k', 'v', { strict: true }), /expected one of timeoutMs, .*ttlMs$/],
    [() => db.set('k', 'v', { ifAbsent: true }), /^ifAbsent is not an option; .*use setIfAbsent/],
    [() => db.set('k', 'v', { NX: true }), /use setIfAbsent, or put with ifAbsent/],
    [() => db.set('k', 'v', { context: '' }), /use put/],
    [() => db.put('k', 'v', { keepTtl: true }), /only update/],
    [() => db.update('k', () => 'v', { keepTtl: 'yes' }), /^keepTtl: expected true or false/],
    [() => db.set('k', 'v', { ttlMs: 0 }), /^ttlMs: expected/],
    [() => db.increment('k', { ttlMs: 5 }), /is an object\. Options are the third argument/],
    [() => db.increment('k', 1.5), /^the amount to add: expected a safe integer.*found 1\.5$/],
  ]) {
    await assert.rejects(async () => call(), { code: 'BAD_ARGUMENT', message });
  }
  assert.equal((await db.get('k')).state, 'never-seen');
});

inputs.run();
