/** The old keys that real nodes serve, and the commands that are sent for each, in their order. */
import * as assert from 'node:assert/strict';
import type { Redis } from 'ioredis';
import type { Client } from '../../src/client/index.ts';
import type { State } from '../../src/core/datatypes/state.ts';
import { SUM, fieldNames, oldCounter, oldHash, oldSiblings } from './old-states.ts';

export const KEY = 'old';

export type Step = {
  readonly name: string;
  /** How often it is sent, if more than once. The median time is reported. */
  readonly times?: number;
  /** Throws if the answer is wrong. `nth` counts from 1. */
  readonly run: (redis: Redis, nth: number, db: Client) => Promise<void>;
};

export type Case = {
  readonly name: string;
  readonly build: () => State | readonly State[];
  readonly steps: readonly Step[];
};

/** Ten deploys a day, each of which has added two writers. */
const WRITERS = { new: 1, '30 days': 600, '1 year': 7300, '3 years': 21_900 } as const;
type Age = keyof typeof WRITERS;

const NAMES = fieldNames(1000);
const TIMES = 21;

const step = (name: string, send: (redis: Redis) => Promise<unknown>, expected: unknown): Step => ({
  name,
  run: async (redis) => assert.deepEqual(await send(redis), expected),
});

const counter = (age: Age, reset = 0): Case => ({
  name: `counter, ${age}${reset > 0 ? ', reset once' : ''}`,
  build: () => oldCounter(WRITERS[age], reset),
  steps: [
    {
      name: 'INCR',
      times: TIMES,
      run: async (redis, nth) =>
        assert.equal(await redis.incr(KEY), SUM * (WRITERS[age] - reset) + nth),
    },
  ],
});

const hash = (age: Age, what: string, steps: (total: number) => readonly Step[]): Case => ({
  name: `hash, ${age}${what}`,
  build: () => oldHash(WRITERS[age], NAMES.length),
  steps: steps(SUM * WRITERS[age]),
});

const allAt = (total: number): Record<string, string> =>
  Object.fromEntries(NAMES.map((name) => [name, String(total)]));

const BEGIN_ANEW = step('HINCRBY afterwards', (redis) => redis.hincrby(KEY, 'f0', 1), 1);

const usual = (total: number): readonly Step[] => [
  step('HGETALL', (redis) => redis.hgetall(KEY), allAt(total)),
  step('HMGET of all', (redis) => redis.hmget(KEY, ...NAMES), Object.values(allAt(total))),
  step('HSCAN', async (redis) => (await redis.hscan(KEY, 0))[1].length, 2 * NAMES.length),
  { ...step('HGET', (redis) => redis.hget(KEY, 'f0'), String(total)), times: TIMES },
  {
    name: 'HINCRBY',
    times: TIMES,
    run: async (redis, nth) => assert.equal(await redis.hincrby(KEY, `f${nth}`, 1), total + 1),
  },
  step('DEL', (redis) => redis.del(KEY), 1),
  BEGIN_ANEW,
];

const DELETE: Step = {
  name: 'delete()',
  run: async (_redis, _nth, db) => void (await db.delete(KEY)),
};

const afterCut = (fields: number): readonly Case[] => {
  const name = `hash, 1 year, ${fields} fields after a cut`;
  const build = (): readonly State[] => oldSiblings(WRITERS['1 year'], fields);
  const total = SUM * (WRITERS['1 year'] + 2);
  const steps = [
    step('HGET', (redis) => redis.hget(KEY, 'f0'), String(total)),
    step('first HINCRBY', (redis) => redis.hincrby(KEY, 'f0', 1), total + 1),
  ];
  return [
    { name, build, steps },
    { name: `${name}, deleted`, build, steps: [DELETE, BEGIN_ANEW] },
  ];
};

export const CASES: readonly Case[] = [
  ...(Object.keys(WRITERS) as Age[]).map((age) => counter(age)),
  ...(['1 year', '3 years'] as const).map((age) => counter(age, WRITERS[age] / 2)),
  ...(['new', '30 days', '1 year'] as const).map((age) => hash(age, ', in use', usual)),
  hash('1 year', ', emptied', () => [
    step('HDEL of half', (redis) => redis.hdel(KEY, ...NAMES.slice(500)), 500),
    step('HDEL of the rest', (redis) => redis.hdel(KEY, ...NAMES), 500),
    BEGIN_ANEW,
  ]),
  hash('1 year', ', by the client', () => [DELETE, BEGIN_ANEW]),
  hash('1 year', ', by a script', () => [
    step(
      'HVALS',
      (redis) => redis.eval("return #redis.call('hvals', KEYS[1])", 1, KEY),
      NAMES.length,
    ),
  ]),
  hash('1 year', ', rewritten', () => [
    step(
      'HSET of 100',
      (redis) => redis.hset(KEY, ...NAMES.slice(-100).flatMap((it) => [it, 0])),
      0,
    ),
    step('HSET of all', (redis) => redis.hset(KEY, allAt(0)), 0),
    BEGIN_ANEW,
  ]),
  ...[200, NAMES.length].flatMap(afterCut),
];
