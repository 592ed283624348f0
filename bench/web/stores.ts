/** The ways in which the application reaches its data. Each loads the build that is measured. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as sessions from '../../src/client/express-session.ts';
import type * as clients from '../../src/client/index.ts';
import type * as nodes from '../../src/index.ts';
import { connectionTo } from '../peers/valkey.ts';

/** `root` is a built checkout. */
export type Way =
  | { readonly type: 'client'; readonly root: string; readonly urls: readonly string[] }
  | {
      readonly type: 'inside';
      readonly root: string;
      readonly node: Parameters<typeof nodes.startNode>[0];
    }
  | { readonly type: 'redis'; readonly url: string };

/** A read throws unless it has found all of its keys. */
export type Reads = {
  readonly get: (key: string) => Promise<void>;
  readonly getMany: (keys: readonly string[]) => Promise<void>;
};

export type Store = Reads & {
  /** The Redis clients, and a build without a near cache, read uncached. */
  readonly cached: (keysMax: number) => Reads | undefined;
  readonly set: (key: string, value: string) => Promise<unknown>;
  readonly sessions: (options: sessions.SessionStoreOptions) => Promise<object>;
};

const check = (isFound: boolean): void => {
  if (!isFound) throw new Error('a key is missing');
};

const readsOf = (cache: clients.NearCache): Reads => ({
  get: async (key) => check((await cache.get(key)).text() !== undefined),
  getMany: async (keys) => {
    for (const read of await cache.getAll(keys)) check(read.text() !== undefined);
  },
});

const redisStore = (url: string, required: NodeJS.Require): Store => {
  const redis = connectionTo(url);
  return {
    get: async (key) => check((await redis.get(key)) !== null),
    getMany: async (keys) => check(!(await redis.mget(...keys)).includes(null)),
    cached: () => undefined,
    set: (key, value) => redis.set(key, value),
    sessions: async () => {
      const client: unknown = await required('redis').createClient({ url }).connect();
      // The package exports nothing to `require`.
      const { RedisStore } = required('./node_modules/connect-redis/dist/connect-redis.js');
      return new RedisStore({ client });
    },
  };
};

/** Returns a function that opens one more client. `required` loads the application's packages. */
export const openerOf = async (way: Way, required: NodeJS.Require): Promise<() => Store> => {
  if (way.type === 'redis') return () => redisStore(way.url, required);
  const { exports } = createRequire(import.meta.url)(join(way.root, 'package.json'));
  const load = <T>(entry: string): Promise<T> =>
    import(pathToFileURL(join(way.root, exports[entry].default)).href);
  const { coterieStore } = await load<typeof sessions>('./express-session');
  const storeOf = (db: clients.Client): Store => ({
    get: async (key) => check((await db.get(key)).text() !== undefined),
    getMany: async (keys) => {
      for await (const { values, error } of db.getMany(keys)) {
        if (error) throw error;
        check(values.text() !== undefined);
      }
    },
    cached: (keysMax) => ('nearCache' in db ? readsOf(db.nearCache({ keysMax })) : undefined),
    set: (key, value) => db.set(key, value),
    sessions: async (options) => new (coterieStore(required('express-session')))(db, options),
  });
  if (way.type === 'client') {
    const { connect } = await load<typeof clients>('./client');
    return () => storeOf(connect(way.urls));
  }
  const node = await (await load<typeof nodes>('.')).startNode(way.node);
  return () => storeOf(node.client());
};
