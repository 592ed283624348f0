/** Typed and strong keys of every kind, and the check that they all are there. */
import * as assert from 'node:assert/strict';
import { textsIn } from './sample-rows.ts';

/** The first is strong from the founding, and the second is added. */
export const PREFIXES = ['founded:', 'added:'];
const ALL = ['plain:', ...PREFIXES];
const CENTURY_MS = 100 * 365 * 86_400_000;

export const writeKeys = async (db) => {
  for (const prefix of ALL) {
    await db.put(`${prefix}value`, 'text', { ttlMs: CENTURY_MS });
    await db.put([`${prefix}group`, 'sort'], 'row');
    await db.put(`${prefix}deleted`, 'gone');
    await db.delete(`${prefix}deleted`);
    await db.increment(`${prefix}counter`, 2n ** 62n, { ttlMs: CENTURY_MS });
    await db.setOf(`${prefix}set`).add('a', 'b');
    await db.setOf(`${prefix}set`).delete('a');
    await db.mapOf(`${prefix}map`).set('name', 'Alice');
    await db.mapOf(`${prefix}map`).increment('visits', 3);
  }
};

export const checkKeys = async (db) => {
  for (const prefix of ALL) {
    const read = await db.get(`${prefix}value`, { timeoutMs: 60_000 });
    assert.deepEqual([read.text(), read.version > 0], ['text', PREFIXES.includes(prefix)]);
    assert.deepEqual(await textsIn(db.range(`${prefix}group`)), ['row']);
    assert.equal((await db.get(`${prefix}deleted`)).text(), undefined);
    assert.equal(await db.increment(`${prefix}counter`, 1n), 2n ** 62n + 1n);
    for (const name of ['value', 'counter']) {
      assert.ok(Number.isFinite(await db.counterOf(prefix + name).ttlMs()), 'it still expires');
    }
    assert.deepEqual(await db.setOf(`${prefix}set`).read(), ['b']);
    const fields = Object.fromEntries(await db.mapOf(`${prefix}map`).read());
    assert.deepEqual(fields, { name: 'Alice', visits: '3' });
  }
};

export const nextToken = async (db) => {
  await using lease = await db.lease('founded:lock', { ttlMs: 120_000 });
  return lease.token;
};
