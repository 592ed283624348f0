/** A set and a map that lie in several segments each. Their stored forms are kept, so do not change them. */
import * as assert from 'node:assert/strict';

const NAMES = Array.from({ length: 1000 }, (_, at) => `name ${at}`);

export const writeCollections = async (db) => {
  await db.operate('large:set', [['sadd', 'gone', ...NAMES]]);
  await db.operate('large:set', [['srem', 'gone']]);
  await db.operate('large:map', [['hset', ...NAMES.flatMap((name, at) => [name, at])]]);
  await db.operate('large:map', [['hincrby', 'name 0', 1000]]);
};

/** Looks each name up, which fails if the order within segments has changed. */
export const checkCollections = async (db) => {
  const set = await db.operate('large:set', [['scard'], ['smismember', ...NAMES]]);
  assert.deepEqual([set.results[0], set.results[1].items], [1000n, NAMES.map(() => 1n)]);
  const map = await db.operate('large:map', [['hmget', ...NAMES]]);
  assert.deepEqual(
    map.results[0].items.map((value) => Number(Buffer.from(value))),
    NAMES.map((_, at) => at || 1000),
  );
};
