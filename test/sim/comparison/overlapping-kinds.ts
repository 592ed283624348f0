/** Calls that overlap, and what must hold between them. */
import { STRONG_PREFIX } from './client-kinds.ts';
import { ABSENT, PUT, STARTS_MS, isRefusal, several } from './kind.ts';
import type { Kind } from './kind.ts';
import { SESSION, sessionOf, sessionsOf } from './store-kinds.ts';

/** Like `Promise.all`, but waits for every call before it rejects. */
const together = async (...calls) => {
  await Promise.allSettled(calls);
  return Promise.all(calls);
};

/**
 * Two programs claim a lock at once, and the winner releases it. `claim` resolves to whether it won.
 * The claims are kept in `prepared`, since they matter also if the call fails.
 */
const lock = (claim, keyOf = (name) => name): Kind => ({
  keys: (name) => [keyOf(name)],
  prepare: () => ({ won: [], refused: [], isReleased: false }),
  call: async ({ db, rival, value }, name, claims) => {
    const claimFor = async (client, who) => {
      const hasWon = await claim(client, keyOf(name), value(who)).catch((error) => {
        if (error.code === 'CONDITION_NOT_MET') return false;
        if (isRefusal(error)) claims.refused.push(who);
        throw error;
      });
      claims[hasWon ? 'won' : 'refused'].push(who);
    };
    await together(claimFor(db, 'first'), claimFor(rival, 'second'));
    if (claims.won.length !== 1) return;
    await (claims.won[0] === 'first' ? db : rival).delete(keyOf(name));
    claims.isReleased = true;
  },
  check: ({ prepared: { won, refused, isReleased }, error, states: [state] }) => {
    if (won.length === 2) return 'two winners';
    if (refused.some((who) => state.includes(who))) return 'refused claim applied';
    if (error === undefined && won.length === 0) return 'no winner';
    return isReleased && state !== ABSENT && 'released lock stays';
  },
});

const putIfAbsent = (db, key, value) => db.put(key, value, { ifAbsent: true }).then(() => true);

/** Starts `first`, and a millisecond later `second`, without waiting for `first`. */
const unawaited =
  (first, second): Kind['call'] =>
  (app, key) =>
    together(
      first(app, key),
      app.sleep(1).then(() => second(app, key)),
    );

/** Database 0 holds the keys of the other kinds. */
const databaseFor = (index) => String(1 + (index % 15));

const inDatabase = (redis, database, ...commands) =>
  redis.with(async (connection) => {
    const all = [['SELECT', database], ...commands, ['SELECT', '0']];
    return (await together(...all.map((words) => connection.call(words)))).slice(1, -1);
  });

export const OVERLAPPING_KINDS: Record<string, Kind> = {
  // A late claim needs a key of the faulty node and a rare order of arrival, so more locks are tried.
  'a lock by put': { ...lock(putIfAbsent), startsMs: [...STARTS_MS, ...STARTS_MS, ...STARTS_MS] },
  'a lock by setIfAbsent': lock((db, key, value) => db.setIfAbsent(key, value)),
  'a lock on a strong key': lock(putIfAbsent, (name) => STRONG_PREFIX + name),

  'three increments at once': {
    call: async ({ db, rival }, key) =>
      together(db.increment(key), rival.increment(key), db.increment(key)),
    check: ({ result, states: [state] }) => {
      if (Number(state) > 3) return 'increment counted twice';
      if (result === undefined) return undefined;
      return state === '3' ? new Set(result).size < 3 && 'number returned twice' : 'lost increment';
    },
  },

  'a delete before a put': {
    given: PUT,
    call: unawaited(
      ({ db }, key) => db.delete(key),
      ({ db, value }, key) => db.put(key, value('new')),
    ),
    check: ({ error, states: [state] }) =>
      error === undefined &&
      (state.includes('new') ? state !== 'new' && 'lost delete' : 'later put deleted'),
  },

  'a set before a set': {
    call: unawaited(
      ({ db, value }, key) => db.set(key, value('old')),
      ({ db, value }, key) => db.set(key, value('new')),
    ),
    check: ({ error, states: [state] }) =>
      error === undefined && state !== 'new' && 'earlier set stays',
  },

  // Only the get is timed and judged, so this shows whether one kind of call delays another.
  'a get beside a delete': {
    given: PUT,
    prepare: ({ db, value }, key) => db.put(`${key}:other`, value('old')),
    call: async ({ db }, key) => {
      db.delete(`${key}:other`).catch(() => {});
      return (await db.get(key)).text();
    },
    result: 'old',
  },

  'a logout beside a save': {
    ...SESSION,
    call: async ({ db, rival, value }, id) => {
      const store = sessionsOf(db);
      const session = Object.assign((await store.get(id)) ?? {}, sessionOf(value('new')));
      await together(sessionsOf(rival).destroy(id), store.set(id, session));
    },
    check: ({ error, states: [state] }) =>
      error === undefined && state !== ABSENT && 'logout undone',
  },

  // The first key is written again while the flush runs. Only the others must be gone.
  'FLUSHDB beside writes': {
    keys: () => [],
    prepare: async ({ redis, value }, name, index) => {
      const sets = several(name).map((key) => ['SET', key, value('old')]);
      await inDatabase(redis, databaseFor(index), ...sets);
      return databaseFor(index);
    },
    call: async ({ redis, value, sleep }, name, database) => {
      const [written, ...others] = several(name);
      const write = () => inDatabase(redis, database, ['SET', written, value('new')]);
      for (const ms of [0, 2, 5, 10, 20])
        sleep(ms)
          .then(write)
          .catch(() => {});
      await inDatabase(redis, database, ['FLUSHDB']);
      return (await inDatabase(redis, database, ['EXISTS', ...others]))[0];
    },
    check: ({ result }) => result !== undefined && result !== ':0' && 'key survives its flush',
  },
};
