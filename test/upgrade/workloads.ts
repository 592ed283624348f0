/**
 * Load that uses every kind of key. A workload has a `step`, which is called with 1, 2, 3… and checks
 * its own answers. Its `check` reads back what all the steps wrote.
 */
import * as assert from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { eventually } from '../eventually.ts';
import { respClient } from '../redis/resp-client.ts';
import { textsIn } from '../release/sample-rows.ts';

export const STRONG = 'strong:';
/** Paces the load, so that it leaves a restarting node some CPU. */
const STEP_MS_MIN = 750;

const padded = (count) => `${count}`.padStart(6, '0');
const upTo = (steps) => Array.from({ length: steps }, (_, at) => padded(at + 1));

/**
 * A strong key remembers its writes for ten seconds. A client whose only node takes longer to restart
 * cannot repeat a write that crossed that node's goodbye, and this then resolves to undefined.
 */
const unlessForgotten = (write) => {
  const forgottenAtMs = Date.now() + 10_000;
  return write.catch((error) => {
    if (error.code !== 'RETRY_TOO_OLD' || Date.now() < forgottenAtMs) throw error;
  });
};

/** Keeps the bounds of a counter. `increment` resolves to undefined if its outcome is unknown. */
const counterOf = (key, increment, read = async (db) => (await db.get(key)).text()) => {
  let [acknowledged, sent] = [0, 0];
  const checkValue = (value) =>
    assert.ok(
      value >= acknowledged && value <= sent,
      `${key}: ${value}, after ${acknowledged} of ${sent} increments`,
    );
  return {
    step: async (count) => {
      // A second unknown outcome in a row is not explained by one restart.
      for (let tries = 0; tries < 2; tries++) {
        sent += 1;
        const value = await increment(count);
        if (value === undefined) continue;
        acknowledged += 1;
        if (key.startsWith(STRONG)) checkValue(value);
        return;
      }
      assert.fail(`two increments of ${key} in a row had an unknown outcome`);
    },
    check: async (reader) => checkValue(Number(await read(reader))),
  };
};

/** Each row must also reach a watch of the group, which stays open through all restarts. */
const rows = (db, name) => {
  const changes = db.watchGroup(name)[Symbol.asyncIterator]();
  return {
    step: async (count) => {
      await db.put([name, padded(count)], padded(count));
      for (;;) {
        const { value } = await changes.next();
        if (value.state === 'found' && value.text() === padded(count)) return;
      }
    },
    check: async (reader, steps) =>
      assert.deepEqual(await textsIn(reader.range(name)), upTo(steps)),
  };
};

const members = (db, key) => ({
  step: (count) => db.setOf(key).add(padded(count)),
  check: async (reader, steps) =>
    assert.deepEqual((await reader.setOf(key).read()).toSorted(), upTo(steps)),
});

const manyKeys = (db, name) => {
  const check = async (reader, steps) => {
    const reads = await reader.getAll(upTo(steps).map((each) => `${name}:${each}`));
    assert.deepEqual(
      reads.map((read) => read.text()),
      upTo(steps),
    );
  };
  const step = (count) =>
    db.set(`${name}:${padded(count)}`, padded(count)).then(() => check(db, count));
  return { step, check };
};

/** A compare-and-set under a lease. */
const lockedValue = (db, key) => {
  let lastToken = 0;
  return {
    step: async (count) => {
      await using lease = await db.lease(`${key}:lock`, { ttlMs: 120_000 });
      assert.ok(lease.token > lastToken);
      lastToken = lease.token;
      const read = await db.get(key);
      assert.equal(read.text() ?? '0', `${count - 1}`);
      const put = () => db.put(key, `${count}`, { context: read.context });
      const isUnknown = (await unlessForgotten(put())) === undefined;
      if (isUnknown && (await db.get(key)).text() !== `${count}`) await put();
    },
    check: async (reader, steps) => assert.equal((await reader.get(key)).text(), `${steps}`),
  };
};

export const clientWorkloads = (db, name) => [
  rows(db, `${name}:rows`),
  members(db, `${name}:set`),
  manyKeys(db, `${name}:many`),
  lockedValue(db, `${STRONG}${name}:value`),
  counterOf(name, () => db.increment(name, 1)),
  counterOf(STRONG + name, () => unlessForgotten(db.increment(STRONG + name, 1))),
  counterOf(
    `${name}:map`,
    () => db.mapOf(`${name}:map`).increment('field', 1),
    (reader) => reader.mapOf(`${name}:map`).get('field'),
  ),
];

/** `urlOf(count)` picks the node of a step, as a load balancer would. */
export const redisWorkloads = (urlOf) =>
  [
    ['INCR', 'redis'],
    ['EVAL', "return redis.call('incr', KEYS[1])", 1, `${STRONG}redis`],
  ].map((words) =>
    counterOf(words.at(-1), async (count) => {
      using redis = respClient(urlOf(count));
      const reply = await redis.call(words);
      assert.match(reply, /^:/);
      return Number(reply.slice(1));
    }),
  );

/** Runs the workloads side by side. After a failed step, `advanced` and `stop` throw its error. */
export const startLoad = (workloads, stepMsMin = STEP_MS_MIN) => {
  const steps = workloads.map(() => 0);
  const load = { isStopped: false };
  const ended = Promise.all(
    workloads.map(async ({ step }, at) => {
      for (; !load.isStopped; steps[at]++)
        await Promise.all([step(steps[at] + 1), setTimeout(stepMsMin)]);
    }),
  );
  ended.catch(() => (load.isStopped = true));
  return {
    /** Resolves when every workload has made two more steps. */
    advanced: async () => {
      const before = [...steps];
      const hasAdvanced = () => steps.every((count, at) => count >= before[at] + 2);
      await eventually('every workload advances', () => load.isStopped || hasAdvanced());
      if (load.isStopped) await ended;
    },
    stop: async () => {
      load.isStopped = true;
      await ended;
    },
    check: (reader) => Promise.all(workloads.map(({ check }, at) => check(reader, steps[at]))),
  };
};
