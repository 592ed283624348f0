/**
 * Collections, strings of `set` and keys of databases. Their stored forms are kept, so do not change
 * them. The large collections lie in segments.
 */
import * as assert from 'node:assert/strict';

const NAMES = Array.from({ length: 1000 }, (_, at) => `name ${at}`);

const writeUnordered = async (db) => {
  await db.operate('large:set', [['sadd', 'gone', ...NAMES]]);
  await db.operate('large:set', [['srem', 'gone']]);
  await db.operate('large:map', [['hset', ...NAMES.flatMap((name, at) => [name, at])]]);
  await db.operate('large:map', [['hincrby', 'name 0', 1000]]);
};

/** Looks each name up, which fails if the order within segments has changed. */
const checkUnordered = async (db) => {
  const set = await db.operate('large:set', [['scard'], ['smismember', ...NAMES]]);
  assert.deepEqual([set.results[0], set.results[1].items], [1000n, NAMES.map(() => 1n)]);
  const map = await db.operate('large:map', [['hmget', ...NAMES]]);
  assert.deepEqual(
    map.results[0].items.map((value) => Number(Buffer.from(value))),
    NAMES.map((_, at) => at || 1000),
  );
};

/** The key of a sorted set, that of a list, and what both hold. */
const ORDERED = [
  ['small:scores', 'small:list', NAMES.slice(0, 3)],
  ['strong:scores', 'strong:list', NAMES.slice(0, 3)],
  ['large:scores', 'large:list', NAMES],
  [['small', 'scores'], ['small', 'list'], NAMES.slice(0, 3)],
  [['large', 'scores'], ['large', 'list'], NAMES],
];

const writeOrdered = async (db) => {
  for (const [scores, list, names] of ORDERED) {
    await db.operate(scores, [['zadd', ...names.flatMap((name, at) => [at, name])]]);
    for (const name of ['gone', names[0]]) await db.operate(scores, [['zincrby', '-0.1', name]]);
    await db.operate(scores, [['zrem', 'gone']]);
    await db.operate(list, [['rpush', ...names.slice(1), 'gone'], ['lpush', names[0]], ['rpop']]);
  }
};

/** Reads by rank and by name, and makes a change that it takes back. */
const checkOrdered = async (db) => {
  for (const [scoresKey, listKey, names] of ORDERED) {
    const [scores, list] = [db.sortedSetOf(scoresKey), db.listOf(listKey)];
    assert.deepEqual(
      await scores.read(),
      names.map((name, at) => [name, at || -0.1]),
    );
    assert.equal(await scores.increment(names[1], 1000), 1001);
    assert.deepEqual([await scores.rank(names[1]), await scores.add(names[1], 1)], [0, false]);
    await list.push('new');
    assert.deepEqual([await list.pop(), await list.read()], ['new', names]);
  }
};

const DATABASES = [0, 1, 15];
/** Enough for segments. */
const MEMBERS = Array.from({ length: 10 }, (_, at) => String(at).repeat(2000));
const LARGE = { database: 1, name: 'large' };
const CENTURY_MS = 100 * 365 * 86_400_000;

const writeDatabases = async (db) => {
  for (const database of DATABASES) {
    await db.put({ database, name: 'strong:a' }, `held in ${database}`);
    await db.put({ database, name: 'k' }, `in ${database}`);
    await db.set({ database, name: 'string' }, `set in ${database}`, { ttlMs: CENTURY_MS });
  }
  await db.operate(LARGE, [['sadd', ...MEMBERS]]);
};

const checkDatabases = async (db) => {
  for (const database of DATABASES) {
    assert.equal((await db.get({ database, name: 'strong:a' })).text(), `held in ${database}`);
    assert.equal((await db.get({ database, name: 'k' })).text(), `in ${database}`);
    const string = await db.get({ database, name: 'string' });
    assert.deepEqual([string.text(), string.expiresAtMs > 0], [`set in ${database}`, true]);
  }
  const { results } = await db.operate(LARGE, [['smembers']]);
  assert.deepEqual(results[0].items.map((it) => String(Buffer.from(it))).toSorted(), MEMBERS);
};

/** Some keys of the sample have this prefix, which a cluster may make strong. */
export const STRONG = 'strong:';

export const writeCollections = async (db) => {
  for (const write of [writeUnordered, writeOrdered, writeDatabases]) await write(db);
};

export const checkCollections = async (db) => {
  for (const check of [checkUnordered, checkOrdered, checkDatabases]) await check(db);
};
