/** The keys that test/release/databases holds: the same names in three databases. */
import * as assert from 'node:assert/strict';

export const STRONG = ['lock:'];
const DATABASES = [0, 1, 15];
/** Enough for segments. */
const MEMBERS = Array.from({ length: 10 }, (_, at) => String(at).repeat(2000));
const LARGE = { database: 1, name: 'large' };

export const writeDatabases = async (db) => {
  for (const database of DATABASES) {
    await db.put({ database, name: 'lock:a' }, `held in ${database}`);
    await db.put({ database, name: 'k' }, `in ${database}`);
  }
  await db.operate(LARGE, [['sadd', ...MEMBERS]]);
};

export const checkDatabases = async (db) => {
  for (const database of DATABASES) {
    assert.equal((await db.get({ database, name: 'k' })).text(), `in ${database}`);
    const lock = await db.get({ database, name: 'lock:a' });
    assert.deepEqual([lock.text(), lock.version > 0], [`held in ${database}`, true]);
  }
  const { results } = await db.operate(LARGE, [['smembers']]);
  assert.deepEqual(results[0].items.map((it) => String(Buffer.from(it))).toSorted(), MEMBERS);
};
