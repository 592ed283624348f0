/**
 * Every pair of the client's writing calls, at once on one key, through different nodes of a healthy
 * cluster. The key holds "10", from a `set`.
 */
import * as assert from 'node:assert/strict';
import { json } from '../../../src/client/datatypes/codecs.ts';
import { suite } from '../../suite.ts';
import { simulated } from '../simulated.ts';

const pairs = suite('two calls at once');
const STRONG = [{ prefix: 's:', home: 'default' }];

/** Each call, and what it makes of a number by itself. `n` tells the two calls of a pair apart. */
const CALLS = {
  set: [(db, key, n) => db.set(key, `${n}`), (_, n) => n],
  modify: [
    (db, key, n) => db.as(json()).modify(key, (old) => old && old + n),
    (old, n) => old && old + n,
  ],
  increment: [(db, key, n) => db.increment(key, n), (old, n) => (old ?? 0) + n],
  expire: [(db, key) => db.expire(key, 600_000), (old) => old],
  delete: [(db, key) => db.delete(key), () => undefined],
  put: [(db, key, n) => db.put(key, `${n}`), (_, n) => n],
  update: [(db, key, n) => db.as(json()).update(key, () => n), (_, n) => n],
};
const PLAIN = new Set(['put', 'update']);
const AMOUNTS = [100, 2000];

/** What the calls leave if they run one after the other, in either order. */
const serialResults = (calls) =>
  [calls, calls.toReversed()].map((order) =>
    order.reduce((old, { name, n }) => CALLS[name][1](old, n), 10),
  );

const check = (calls, values, isStrong) => {
  const plain = calls.filter(({ name }) => PLAIN.has(name));
  const story = `${JSON.stringify(calls)} left ${values}`;
  if (isStrong || plain.length === 0) {
    assert.ok(values.length <= 1 && serialResults(calls).includes(values[0]), story);
  } else if (calls.every(({ name }) => name === 'put' || name === 'expire')) {
    // Neither call may replace what it has not been given.
    for (const { n } of plain) assert.ok(values.includes(n), story);
  } else
    assert.ok(
      serialResults(calls).some((it) => it === values[0] || values.includes(it)),
      story,
    );
};

const names = Object.keys(CALLS);
for (const pair of names.flatMap((a, at) => names.slice(at).map((b) => [a, b]))) {
  const tell = async ({ connect, after }) => {
    const clients = [0, 1, 2, 3].map((at) => connect(at).client);
    const race = async (round) => {
      const isStrong = round % 4 === 3;
      const key = `${isStrong ? 's:' : ''}${round}`;
      await clients[0].set(key, '10');
      const run = async (name, at) => {
        await after(at === 0 ? 4 : round % 9);
        try {
          await CALLS[name][0](clients[(round + at) % 4], key, AMOUNTS[at]);
          return { name, n: AMOUNTS[at] };
        } catch (error) {
          const isMixed = pair.filter((each) => PLAIN.has(each)).length === 1;
          if (isMixed && /WRONG_TYPE|TOO_MANY_SIBLINGS/.test(error.code)) return [];
          throw error;
        }
      };
      const applied = (await Promise.all(pair.map(run))).flat();
      check(applied, (await clients[0].getJson(key)).values, isStrong);
    };
    await Promise.all(Array.from({ length: 36 }, (_, round) => race(round)));
  };
  pairs(pair.join(' beside '), () => simulated(tell, 4, [], STRONG));
}

pairs.run();
