/** The methods of the client, each by itself. */
import { observedRemoveSet } from '../../../src/client/datatypes/causal-types.ts';
import { FEW_STARTS_MS, PUT, SET, several, textOf } from './kind.ts';
import type { Kind } from './kind.ts';

export const STRONG_PREFIX = 'strong:';
const HOUR_MS = 3_600_000;

const strong = (name) => STRONG_PREFIX + name;
const rows = (name) => ['a', 'b', 'c'].map((sort) => [name, sort]);
const contextOf = async ({ db }, name) => (await db.get(name)).context;
const texts = (reads) => reads.map((read) => read.text());
const OLD = ['old', 'old', 'old'];

/** Collects the results of `getMany` or `putMany`, and throws the first error among them. */
const allOf = async (results) => {
  const all = await Array.fromAsync(results);
  const failed = all.find(({ error }) => error !== undefined);
  if (failed !== undefined) throw failed.error;
  return all;
};

const firstOf = async (items) => {
  for await (const item of items) return item;
};

/** Keeps reading `items` until the run ends, and returns the list that receives them. */
const following = (items) => {
  const seen = [];
  (async () => {
    for await (const item of items) seen.push(item);
  })().catch(() => {});
  return seen;
};

const PLAIN_KEYS: Record<string, Kind> = {
  get: { given: PUT, call: async ({ db }, key) => (await db.get(key)).text(), result: 'old' },
  'get of no key': { call: async ({ db }, key) => (await db.get(key)).values, result: [] },
  getJson: {
    given: { state: '"old"', write: ({ db, value }, key) => db.putJson(key, value('old')) },
    call: async ({ db }, key) => (await db.getJson(key)).values,
    result: ['old'],
  },
  getAll: {
    keys: several,
    given: PUT,
    call: async ({ db }, name) => texts(await db.getAll(several(name))),
    result: OLD,
  },
  getMany: {
    keys: several,
    given: SET,
    call: async ({ db }, name) =>
      texts((await allOf(db.getMany(several(name)))).map(({ values }) => values)),
    result: OLD,
  },
  'near cache': {
    keys: several,
    given: SET,
    call: async ({ db }, name) => {
      using cache = db.nearCache();
      const [first, ...others] = several(name);
      return texts([await cache.get(first), ...(await cache.getAll(others))]);
    },
    result: OLD,
  },
  put: { call: ({ db, value }, key) => db.put(key, value('new')), leaves: 'new' },
  putJson: { call: ({ db, value }, key) => db.putJson(key, value('new')), leaves: '"new"' },
  'put with a context': {
    given: PUT,
    prepare: contextOf,
    call: ({ db, value }, key, context) => db.put(key, value('new'), { context }),
    leaves: 'new',
  },
  'put, lastWriteWins': {
    given: PUT,
    call: ({ db, value }, key) => db.put(key, value('new'), { lastWriteWins: true }),
    read: async ({ db }, key) => (await db.get(key, { lastWriteWins: true, r: 3 })).text(),
    leaves: 'new',
  },
  'put, ifAbsent': {
    call: ({ db, value }, key) => db.put(key, value('new'), { ifAbsent: true }),
    leaves: 'new',
  },
  'put, ifAbsent, refused': {
    given: PUT,
    call: ({ db, value }, key) =>
      db.put(key, value('new'), { ifAbsent: true }).then(
        () => 'applied',
        (error) => (error.code === 'CONDITION_NOT_MET' ? 'refused' : Promise.reject(error)),
      ),
    result: 'refused',
  },
  'put, ifContext': {
    given: PUT,
    prepare: contextOf,
    call: ({ db, value }, key, context) => db.put(key, value('new'), { context, ifContext: true }),
    leaves: 'new',
  },
  putMany: {
    keys: several,
    call: ({ db, value }, name) =>
      allOf(db.putMany(several(name).map((key) => ({ key, value: value('new') })))),
    leaves: 'new',
  },
  update: {
    given: PUT,
    call: ({ db, value }, key) => db.update(key, () => value('new')),
    leaves: 'new',
  },
  'update, ifContext': {
    given: PUT,
    call: ({ db, value }, key) => db.update(key, () => value('new'), { ifContext: true }),
    leaves: 'new',
  },
  'update with a merger': {
    call: ({ db, value }, key) =>
      db.update(key, (set) => void set.add(value('new')), { merge: observedRemoveSet() }),
    read: async ({ db }, key) => ((await db.get(key, { r: 3 })).values.length ? 'new' : 'absent'),
    leaves: 'new',
  },
  delete: { given: PUT, call: ({ db }, key) => db.delete(key), leaves: 'absent' },
  'delete with a context': {
    given: PUT,
    prepare: contextOf,
    call: ({ db }, key, context) => db.delete(key, { context }),
    leaves: 'absent',
  },
  'expire of a plain key': {
    given: PUT,
    call: ({ db }, key) => db.expire(key, HOUR_MS),
    result: true,
    leaves: 'old, expiring',
  },
};

const TYPED_KEYS: Record<string, Kind> = {
  set: { given: SET, call: ({ db, value }, key) => db.set(key, value('new')), leaves: 'new' },
  setJson: {
    call: ({ db, value }, key) => db.setJson(key, value('new'), { ttlMs: HOUR_MS }),
    leaves: '"new", expiring',
  },
  setMany: {
    keys: several,
    call: ({ db, value }, name) => db.setMany(several(name).map((key) => [key, value('new')])),
    leaves: 'new',
  },
  setIfAbsent: {
    call: ({ db, value }, key) => db.setIfAbsent(key, value('new')),
    result: true,
    leaves: 'new',
  },
  modify: {
    given: SET,
    call: async ({ db, value }, key) => textOf(await db.modify(key, () => value('new'))),
    result: 'new',
    leaves: 'new',
  },
  'delete of a typed key': { given: SET, call: ({ db }, key) => db.delete(key), leaves: 'absent' },
  'delete of a typed key with a context': {
    given: SET,
    prepare: contextOf,
    call: ({ db }, key, context) => db.delete(key, { context }),
    leaves: 'absent',
  },
  expire: {
    given: SET,
    call: ({ db }, key) => db.expire(key, HOUR_MS),
    result: true,
    leaves: 'old, expiring',
  },
  increment: { call: ({ db }, key) => db.increment(key), result: 1, leaves: '1' },
  operate: {
    given: SET,
    call: async ({ db }, key) => textOf((await db.operate(key, [['getdel']])).results[0]),
    result: 'old',
    leaves: 'absent',
  },
  counterOf: {
    given: { state: '5', write: ({ db }, key) => db.increment(key, 5) },
    call: ({ db }, key) => db.counterOf(key).read(),
    result: 5,
  },
  setOf: {
    call: ({ db, value }, key) => db.setOf(key).add(value('new')),
    result: 1,
    leaves: 'set new',
  },
  mapOf: {
    call: ({ db, value }, key) => db.mapOf(key).set('field', value('new')),
    result: true,
    leaves: 'map field new',
  },
  sortedSetOf: {
    call: ({ db, value }, key) => db.sortedSetOf(key).increment(value('new'), 2),
    result: 2,
    leaves: 'sorted-set new 2',
  },
  listOf: {
    given: { state: 'list old', write: ({ db, value }, key) => db.listOf(key).push(value('old')) },
    call: ({ db }, key) => db.listOf(key).shift(),
    result: 'old',
    leaves: 'absent',
  },
};

const onStrongKey = ({ call, ...kind }: Kind): Kind => ({
  ...kind,
  keys: (name) => [strong(name)],
  call: (app, name) => call(app, strong(name)),
});

const STRONG_KEYS: Record<string, Kind> = {
  'strong get': onStrongKey(PLAIN_KEYS.get),
  'strong put, ifAbsent': onStrongKey(PLAIN_KEYS['put, ifAbsent']),
  'strong update': onStrongKey(PLAIN_KEYS.update),
  'strong increment': onStrongKey(TYPED_KEYS.increment),
  lease: onStrongKey({
    call: async ({ db }, key) => {
      const lease = await db.lease(key, { ttlMs: 8000, timeoutMs: 5000 });
      return lease.release();
    },
    result: true,
  }),
};

const GROUPS: Record<string, Kind> = {
  range: {
    keys: rows,
    given: PUT,
    call: async ({ db }, group) => texts(await Array.fromAsync(db.range(group))),
    result: OLD,
  },
  deleteRange: {
    keys: rows,
    given: PUT,
    call: async ({ db }, group) => (await db.deleteRange(group)).deleted,
    result: 3,
    leaves: 'absent',
  },
  scan: {
    given: PUT,
    call: async ({ db }, key) => (await Array.fromAsync(db.scan({ prefix: key }))).length,
    result: 1,
    startsMs: FEW_STARTS_MS,
  },
};

const STREAMS: Record<string, Kind> = {
  watch: {
    given: SET,
    call: async ({ db }, key) => (await firstOf(db.watch(key))).text(),
    result: 'old',
  },
  'a watched change': {
    prepare: async ({ db }, key) => {
      const states = db.watch(key);
      await states.next();
      return following(states);
    },
    call: ({ rival, value }, key) => rival.put(key, value('new')),
    check: ({ prepared: seen, states: [state] }) =>
      state === 'new' && seen.length === 0 && 'change missed',
  },
  watchGroup: {
    keys: (name) => [[name, 'a']],
    given: PUT,
    call: async ({ db }, group) => (await firstOf(db.watchGroup(group))).sortText(),
    result: 'a',
  },
  subscribe: {
    call: async ({ db }, channel) => void (await (await db.subscribe(channel)).return()),
  },
  publish: {
    prepare: async ({ rival }, channel) => following(await rival.subscribe(channel)),
    call: ({ db, value }, channel) => db.publish(channel, value('new')),
    check: ({ prepared: seen, error }) => {
      if (seen.filter(({ reset }) => !reset).length > 1) return 'message repeated';
      return error === undefined && seen.length === 0 && 'message lost without a reset';
    },
  },
};

const CLUSTER: Record<string, Kind> = {
  repair: { given: PUT, call: ({ db }, key) => db.repair(key) },
  ring: { call: async ({ db }) => (await db.ring()).partitions > 0, result: true },
  status: { call: async ({ db }) => (await db.status()).nodes.length > 0, result: true },
  statuses: {
    call: async ({ db }) => (await firstOf(db.statuses())).nodes.length > 0,
    result: true,
  },
  renewToken: {
    prepare: async ({ connect, token = 'any' }) => {
      const client = connect({ token: () => token });
      await client.get('connected');
      return client;
    },
    call: (_app, _name, client) => client.renewToken(),
  },
  admin: { call: ({ db }) => db.admin('ring.show') },
};

export const CLIENT_KINDS: Record<string, Kind> = {
  ...PLAIN_KEYS,
  ...TYPED_KEYS,
  ...STRONG_KEYS,
  ...GROUPS,
  ...STREAMS,
  ...CLUSTER,
};
