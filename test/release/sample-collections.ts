/** Collections whose stored forms are kept, so do not change them. The large ones lie in segments. */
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

/** By their folders in test/release. */
export const SAMPLES = {
  collections: { write: writeUnordered, check: checkUnordered },
  'collections/ordered': { write: writeOrdered, check: checkOrdered, strong: ['strong:'] },
};
