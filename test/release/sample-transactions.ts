/** Transactions of more commands than a cluster without the feature `transactions` takes. */
import * as assert from 'node:assert/strict';

export const COMMANDS = 1200;

/** Appends the numbers after `last` to a list, and resolves to the reply of EXEC. */
export const pushInOneTransaction = async (redis, key, last) => {
  const pushes = Array.from({ length: COMMANDS }, (_, at) => ['RPUSH', key, last + at + 1]);
  return (await redis.pipeline(['MULTI', ...pushes, 'EXEC'])).at(-1);
};

export const checkTransactions = async (db, key, count) =>
  assert.deepEqual(
    (await db.listOf(key).read()).map(Number),
    Array.from({ length: count * COMMANDS }, (_, at) => at + 1),
  );
