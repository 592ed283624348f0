/** The stores for sessions and for Keyv. */
import { promisify } from 'node:util';
import { coterieStore } from '../../../src/client/express-session.ts';
import { KeyvCoterie } from '../../../src/client/keyv.ts';
import { ABSENT, FEW_STARTS_MS, several } from './kind.ts';
import type { Given, Kind } from './kind.ts';

export const SessionStore = coterieStore({ Store: Object });

/** The session store of `db` for the keys under `prefix`. Its methods return promises. */
export const sessionsOf = (db, prefix = '') => {
  const store = new SessionStore(db, { prefix, touchAfterMs: 0 });
  return new Proxy(store, { get: (_, method) => promisify(store[method].bind(store)) });
};

export const sessionOf = (user) => ({ cookie: { maxAge: 3_600_000 }, user });

export const SESSION: Pick<Kind, 'given' | 'read'> = {
  given: {
    state: 'old',
    write: ({ db, value }, id) => sessionsOf(db).set(id, sessionOf(value('old'))),
  },
  read: async ({ db }, id) => (await sessionsOf(db).get(id))?.user ?? ABSENT,
};

const SESSIONS: Record<string, Kind> = {
  'session get': {
    ...SESSION,
    call: async ({ db }, id) => (await sessionsOf(db).get(id))?.user,
    result: 'old',
  },
  'session set': {
    ...SESSION,
    call: ({ db, value }, id) => sessionsOf(db).set(id, sessionOf(value('new'))),
    leaves: 'new',
  },
  'session touch': {
    ...SESSION,
    call: ({ db, value }, id) => sessionsOf(db).touch(id, sessionOf(value('old'))),
  },
  'session compareAndSet': {
    ...SESSION,
    call: ({ db, value }, id) => sessionsOf(db).compareAndSet(id, id, sessionOf(value('new'))),
    leaves: 'new',
  },
  'session destroy': {
    ...SESSION,
    call: ({ db }, id) => sessionsOf(db).destroy(id),
    leaves: ABSENT,
  },
  'session all, length and clear': {
    ...SESSION,
    keys: several,
    call: async ({ db }, name) => {
      const store = sessionsOf(db, `${name}:`);
      const [all, length] = await Promise.all([store.all(), store.length()]);
      await store.clear();
      return [all.length, length];
    },
    result: [3, 3],
    leaves: ABSENT,
    startsMs: FEW_STARTS_MS,
  },
};

const cacheOf = (db, prefix = '') => new KeyvCoterie(db, { prefix });

const CACHED: Given = {
  state: 'old',
  write: ({ db, value }, key) => cacheOf(db).set(key, value('old')),
};

const ENTRY: Pick<Kind, 'given' | 'read'> = {
  given: CACHED,
  read: async ({ db }, key) => (await cacheOf(db).get(key)) ?? ABSENT,
};

const KEYV: Record<string, Kind> = {
  'Keyv get and has': {
    ...ENTRY,
    call: ({ db }, key) => Promise.all([cacheOf(db).get(key), cacheOf(db).has(key)]),
    result: ['old', true],
  },
  'Keyv getMany': {
    ...ENTRY,
    keys: several,
    call: ({ db }, name) => cacheOf(db).getMany(several(name)),
    result: ['old', 'old', 'old'],
  },
  'Keyv set': {
    ...ENTRY,
    call: ({ db, value }, key) => cacheOf(db).set(key, value('new')),
    leaves: 'new',
  },
  'Keyv delete': {
    ...ENTRY,
    call: ({ db }, key) => cacheOf(db).delete(key),
    result: true,
    leaves: ABSENT,
  },
  'Keyv deleteMany': {
    ...ENTRY,
    keys: several,
    call: ({ db }, name) => cacheOf(db).deleteMany(several(name)),
    result: true,
    leaves: ABSENT,
  },
  'Keyv iterator and clear': {
    ...ENTRY,
    keys: several,
    call: async ({ db }, name) => {
      const cache = cacheOf(db, `${name}:`);
      const entries = await Array.fromAsync(cache.iterator());
      await cache.clear();
      return entries.length;
    },
    result: 3,
    leaves: ABSENT,
    startsMs: FEW_STARTS_MS,
  },
};

export const STORE_KINDS: Record<string, Kind> = { ...SESSIONS, ...KEYV };
