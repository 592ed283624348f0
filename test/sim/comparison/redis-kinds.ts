/** The commands of the Redis port, by the families that `src/docs/redis.md` lists. */
import { FEW_STARTS_MS, SET, several } from './kind.ts';
import type { Kind } from './kind.ts';

/** Sends the words that `wordsOf` makes of the key and the new value. */
const command =
  (wordsOf): Kind['call'] =>
  ({ redis, value }, key) =>
    redis.call(wordsOf(key, value('new')));

const SET_IF_THERE = "return redis.call('set', KEYS[1], ARGV[1], 'xx')";

export const REDIS_KINDS: Record<string, Kind> = {
  GET: { given: SET, call: command((key) => ['GET', key]), result: '$old' },
  MGET: {
    keys: several,
    given: SET,
    call: command((name) => ['MGET', ...several(name)]),
    result: ['*', '$old', '$old', '$old'],
  },
  SET: { call: command((key, value) => ['SET', key, value]), result: '+OK', leaves: 'new' },
  'SET NX': {
    call: command((key, value) => ['SET', key, value, 'NX', 'EX', '3600']),
    result: '+OK',
    leaves: 'new, expiring',
  },
  MSET: {
    keys: several,
    call: command((name, value) => ['MSET', ...several(name).flatMap((key) => [key, value])]),
    result: '+OK',
    leaves: 'new',
  },
  INCR: { call: command((key) => ['INCR', key]), result: ':1', leaves: '1' },
  HSET: {
    call: command((key, value) => ['HSET', key, 'field', value]),
    result: ':1',
    leaves: 'map field new',
  },
  SUNION: {
    keys: several,
    given: { state: 'set old', write: ({ db, value }, key) => db.setOf(key).add(value('old')) },
    call: command((name) => ['SUNION', ...several(name)]),
    result: ['*', '$old'],
  },
  ZADD: {
    call: command((key, value) => ['ZADD', key, '2', value]),
    result: ':1',
    leaves: 'sorted-set new 2',
  },
  RPUSH: { call: command((key, value) => ['RPUSH', key, value]), result: ':1', leaves: 'list new' },
  DEL: { given: SET, call: command((key) => ['DEL', key]), result: ':1', leaves: 'absent' },
  EXPIRE: {
    given: SET,
    call: command((key) => ['EXPIRE', key, '3600']),
    result: ':1',
    leaves: 'old, expiring',
  },
  KEYS: {
    given: SET,
    call: async ({ redis }, key) => (await redis.call(['KEYS', `${key}*`])).length - 1,
    result: 1,
    startsMs: FEW_STARTS_MS,
  },
  'PUBLISH and SUBSCRIBE': {
    prepare: async ({ redis }, channel) => {
      const subscriber = redis.connect();
      await subscriber.call(['SUBSCRIBE', channel]);
      return subscriber;
    },
    call: command((channel, value) => ['PUBLISH', channel, value]),
    check: ({ prepared: { pushed, isClosed }, error }) => {
      if (pushed.length > 1) return 'message repeated';
      return error === undefined && pushed.length === 0 && !isClosed && 'message lost';
    },
  },
  'WATCH and MULTI': {
    given: SET,
    call: ({ redis, value }, key) =>
      redis.with(async (connection) => {
        await connection.call(['WATCH', key]);
        const commands = [['MULTI'], ['SET', key, value('new')], ['EXEC']];
        const replies = await Promise.all(commands.map((words) => connection.call(words)));
        const [, set] = replies.at(-1);
        // An EXEC that answers nil, or an error for its command, has failed.
        if (set !== '+OK') throw Object.assign(new Error(String(set)), { code: 'EXEC' });
      }),
    leaves: 'new',
  },
  EVAL: {
    given: SET,
    call: command((key, value) => ['EVAL', SET_IF_THERE, '1', key, value]),
    result: '+OK',
    leaves: 'new',
  },
  PING: { call: command(() => ['PING']), result: '+PONG' },
  INFO: { call: async ({ redis }) => /redis_version/.test(await redis.call('INFO')), result: true },
  ROLE: { call: async ({ sentinel }) => (await sentinel.call('ROLE'))[1], result: '$master' },
};
