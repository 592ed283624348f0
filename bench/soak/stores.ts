/** The requests of the soak's service, through coterie's client and through a Redis client. */
import { connect } from '../../src/client/index.ts';
import { sentinelClientOf } from '../cluster/sentinel.ts';

export type Store = {
  readonly name: string;
  get(key: string): Promise<string | undefined>;
  set(key: string, value: string, ttlMs: number): Promise<unknown>;
  delete(key: string): Promise<unknown>;
  increment(key: string): Promise<number>;
  expire(key: string, ttlMs: number): Promise<unknown>;
  close(): Promise<void> | void;
};

export const nativeStore = (addresses: readonly string[]): Store => {
  const db = connect(addresses);
  return {
    name: 'native',
    get: async (key) => (await db.get(key)).text(),
    set: (key, value, ttlMs) => db.set(key, value, { ttlMs }),
    delete: (key) => db.delete(key),
    increment: (key) => db.increment(key),
    expire: (key, ttlMs) => db.expire(key, ttlMs),
    close: () => db.close(),
  };
};

/** It starts at the first of `urls`, and fails over through Sentinel. */
export const redisStore = (urls: readonly string[]): Store => {
  const redis = sentinelClientOf(urls, {
    // A resent INCR could count twice. Without a resend, only the timeout ends a lost command.
    autoResendUnfulfilledCommands: false,
    commandTimeout: 10_000,
  });
  return {
    name: 'Redis',
    get: async (key) => (await redis.get(key)) ?? undefined,
    set: (key, value, ttlMs) => redis.set(key, value, 'PX', ttlMs),
    delete: (key) => redis.del(key),
    increment: (key) => redis.incr(key),
    expire: (key, ttlMs) => redis.pexpire(key, ttlMs),
    close: () => redis.disconnect(),
  };
};
