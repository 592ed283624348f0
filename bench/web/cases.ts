/** The pages, bursts and passes of the benchmark `web`. */
import type { Redis } from 'ioredis';
import type { Store } from './stores.ts';

export const KEYS = 3000;
export const VALUE: string = 'v'.repeat(100);
export const keyAt = (index: number): string => `item:${index % KEYS}`;
export const keysOfPage = (page: number): readonly string[] =>
  Array.from({ length: 30 }, (_, at) => keyAt(30 * page + at));

export const PAGES = [
  { name: 'page: reads a session in use', path: '/view' },
  { name: 'page: reads and renews its session', path: '/renew' },
  { name: 'page: changes its session', path: '/change' },
  { name: 'page: reads 30 keys', path: '/items' },
  { name: 'page: reads 30 keys, near cache', path: '/cached-items' },
] as const;

/** Its cache holds a hundredth of the keys, so nearly every read misses. */
export const UNIFORM = {
  name: 'uniform reads: near cache beside get',
  keysMax: KEYS / 100,
} as const;

type Burst = {
  readonly name: string;
  readonly calls: number;
  readonly call: (store: Store, index: number) => Promise<unknown>;
};

export const BURSTS: readonly Burst[] = [
  { name: 'burst: 50 reads of 30 keys', calls: 50, call: (db, at) => db.getMany(keysOfPage(at)) },
  { name: 'burst: 3,000 gets', calls: 3000, call: (db, at) => db.get(keyAt(at)) },
  { name: 'burst: 1,500 sets', calls: 1500, call: (db, at) => db.set(keyAt(at), VALUE) },
];

export const SMALL_STORE_KEYS = 100;

/** `run` resolves to the number of keys that it has found, if it tells. */
type Pass = { readonly name: string; readonly run: (redis: Redis) => Promise<number | string> };

export const PASSES: readonly Pass[] = [
  { name: 'small store: DBSIZE', run: (redis) => redis.dbsize() },
  { name: 'small store: KEYS', run: async (redis) => (await redis.keys('*')).length },
  {
    name: 'small store: SCAN',
    run: async (redis) => (await redis.scanStream().toArray()).flat().length,
  },
  { name: 'small store: FLUSHDB', run: (redis) => redis.flushdb() },
];
