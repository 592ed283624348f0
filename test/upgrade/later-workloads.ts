/**
 * Load on what came with 4064d1e8 (`set`, sorted sets, lists, segments, databases and pub/sub), and
 * with d244c345 (long transactions).
 */
import * as assert from 'node:assert/strict';
import { eventually } from '../eventually.ts';
import { CLOSED, respClient } from '../redis/resp-client.ts';
import {
  COMMANDS,
  checkTransactions,
  pushInOneTransaction,
} from '../release/sample-transactions.ts';

const upTo = (steps) => Array.from({ length: steps }, (_, at) => at + 1);

/** A `set` that a stopping node left unanswered is not repeated over a later one (RULES T7). */
const unlessOvertaken = (error) => {
  if (error.code !== 'RETRY_TOO_OLD') throw error;
};

/** Two sets are under way at once, and the later one must stay. */
const string = (db, key) => ({
  step: async (count) => {
    await Promise.all([db.set(key, 'earlier').catch(unlessOvertaken), db.set(key, `${count}`)]);
    assert.equal((await db.get(key)).text(), `${count}`);
  },
  check: async (reader, steps) => assert.equal((await reader.get(key)).text(), `${steps}`),
});

/** The elements are so long that the list soon lies in segments. */
const list = (db, key) => ({
  step: (count) => db.listOf(key).push(`${count}`.padEnd(4000)),
  check: async (reader, steps) =>
    assert.deepEqual((await reader.listOf(key).read()).map(Number), upTo(steps)),
});

const score = (db, key) => ({
  step: () => db.sortedSetOf(key).increment('member'),
  check: async (reader, steps) =>
    assert.equal(await reader.sortedSetOf(key).score('member'), steps),
});

export const keyWorkloads = (db, name, database = 1) => [
  string(db, `${name}:string`),
  list(db, { database, name: `${name}:list` }),
  score(db, `${name}:scores`),
];

/**
 * A restart may lose a message, so each step publishes until one is heard. No subscriber may go
 * deaf, or hear a message twice. `heard` grows by the number in each message.
 */
const messages = (channel, publish, heard) => {
  let sent = 0;
  return {
    step: () => {
      const before = sent;
      const isHeard = async () => {
        await publish(`${++sent}`);
        return heard.some((number) => number > before);
      };
      return eventually(`a message of ${channel} is heard`, isHeard, { everyMs: 200 });
    },
    check: () => assert.deepEqual(heard, [...new Set(heard)]),
  };
};

/** The client never repeats a publish, so one may fail at the node that stops. */
const unlessStopping = (error) => {
  if (!['GOING_AWAY', 'CONNECTION_LOST'].includes(error.code)) throw error;
};

/** The subscription stays open through all restarts, and ends with its client. */
export const clientMessages = async (publisher, subscriber, channel) => {
  const heard = [];
  const subscription = await subscriber.subscribe(channel);
  void (async () => {
    for await (const message of subscription) if (!message.reset) heard.push(+message.text());
  })();
  return messages(channel, (text) => publisher.publish(channel, text).catch(unlessStopping), heard);
};

/** Like a Redis client, the subscriber connects again only when its connection is closed. */
export const redisMessages = (urlOf, channel) => {
  const heard = [];
  let isSubscribed = false;
  const listen = async (redis) => {
    for (let reply = await redis.next(); reply !== CLOSED; reply = await redis.next()) {
      if (reply[1] === '$message') heard.push(+reply[3].slice(1));
    }
    isSubscribed = false;
  };
  const publish = async (text) => {
    if (!isSubscribed) {
      const subscriber = respClient(urlOf(+text));
      assert.equal((await subscriber.call(['SUBSCRIBE', channel]))[1], '$subscribe');
      isSubscribed = true;
      void listen(subscriber);
    }
    using redis = respClient(urlOf(+text + 1));
    // A node of 4064d1e8 refuses a PUBLISH that had to wait, as on a busy machine.
    assert.match(
      await redis.call(['PUBLISH', channel, text]),
      /^:|^-REFUSED .*(stood still|node stalled)/,
    );
  };
  return messages(channel, publish, heard);
};

/**
 * Each step writes one of two lists anew, so that they stay short however long the load runs. Each
 * site has its own, since a DEL cannot remove elements that have not crossed yet.
 */
export const redisTransactions = (urlOf, siteOf) => {
  const keys = new Set();
  return {
    step: async (count) => {
      using redis = respClient(urlOf(count));
      const key = `multi:${siteOf(count)}:${count % 2}`;
      keys.add(key);
      assert.match(await redis.call(['DEL', key]), /^:/);
      assert.equal((await pushInOneTransaction(redis, key, 0)).at(-1), `:${COMMANDS}`);
      assert.equal(await redis.call(['LLEN', key]), `:${COMMANDS}`);
    },
    check: (reader) => Promise.all([...keys].map((key) => checkTransactions(reader, key, 1))),
  };
};
