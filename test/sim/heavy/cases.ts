/**
 * Defines the largest use of each command and request. `send(at, count)` gives the commands or
 * requests for one of `count` places in a pipeline. A case may also have `before`, whose commands
 * are not measured, an `audience` with the commands of other connections, and the `error` that it
 * expects.
 */
import { hash } from 'node:crypto';
import { putId } from '../../../src/core/base/ids.ts';
import { rowKey } from '../../../src/core/base/row-keys.ts';
import { messageBytesMaxOf } from '../../../src/node/runtime/config/config-checks.ts';
import { TRANSACTION_COMMANDS_MAX } from '../../../src/redis/commands/transaction.ts';
import { EPOCH_MS } from '../../../src/sim/runtime/clock.ts';
import {
  ARGUMENTS_MAX,
  MANY_MAX,
  RANGE_LIMIT_MAX,
  SCAN_LIMIT_MAX,
} from '../../../src/wire/client-messages.ts';
import { CONFIG, scaled } from './sizes.ts';

const MEMBERS = CONFIG.collections.membersMax;
/** A command may have this many arguments after its name, its key and an option. */
const WORDS = scaled(100_000) - 3;
const PAIRS = Math.floor(WORDS / 2);
const VALUE = 'v'.repeat(CONFIG.valueBytesMax);
const NAME_BYTES = Math.floor(CONFIG.collections.bytesMax / MEMBERS);
const PATTERN = `*${'?'.repeat(8)}*`;
const LATER_S = EPOCH_MS / 1000 + 1e6;

const times = (length, each) => Array.from({ length }, (_, at) => each(at));
const nameOf = (at, bytes = 12) => String(at).padStart(bytes, '0');
const bytesOf = (text) => Buffer.from(String(text), 'latin1');

/** Each type has a command that adds to it, and a function that gives one entry's arguments. */
const TYPES = {
  hash: ['HSET', (at, bytes) => [nameOf(at), 'v'.repeat(bytes - 12)]],
  set: ['SADD', (at, bytes) => [nameOf(at, bytes)]],
  zset: ['ZADD', (at, bytes) => [at, nameOf(at, bytes)]],
  list: ['RPUSH', (_, bytes) => [nameOf(0, bytes)]],
};

const filling = (type, key, bytes, count = MEMBERS) => {
  const [command, entryOf] = TYPES[type];
  const entries = times(count, (at) => entryOf(at, bytes));
  return times(Math.ceil(count / 600), (part) => [
    command,
    key,
    ...entries.slice(600 * part, 600 * (part + 1)).flat(),
  ]);
};

const names = (count = WORDS) => times(count, (at) => nameOf(at));
/** Each key costs a whole request, so a pipeline divides the most keys among its commands. */
const keys = (at, count) => times(Math.floor(PAIRS / count), (each) => `key:${each * count + at}`);
const setKeys = (at, count) => [['MSET', ...keys(at, count).flatMap((key) => [key, 'v'])]];
const SETS = ['set', 'set:2', 'set:3'];

/** The cases read these keys, and leave them as they are. */
export const LARGE_KEYS = [
  ...Object.keys(TYPES).flatMap((type) => filling(type, type, NAME_BYTES)),
  ...SETS.slice(1).flatMap((key) => filling('set', key, NAME_BYTES)),
  ['SET', 'string', VALUE],
  ['SET', 'number', 1],
];

const wordsOf = (line, rest) => [...line.split(' '), ...rest];
const one = (line, rest = []) => ({ send: () => [wordsOf(line, rest)] });
const onOwnKey = (line, rest) => (at) => [wordsOf(line.replace('KEY', `own:${at}`), rest)];

/**
 * Returns a case that changes a key of its own, KEY, which holds `count` entries before. Filling
 * keys costs as much as emptying them, so in a pipeline every second key has only one entry.
 */
const changing = (type, line, rest = [], count = MEMBERS) => ({
  before: (at) => filling(type, `own:${at}`, 12, at % 2 === 0 ? count : 1),
  send: onOwnKey(line, rest),
});
const adding = (type, line) => {
  const entries = times(type === 'hash' || type === 'zset' ? PAIRS : WORDS, (at) =>
    TYPES[type][1](at + 1, 12),
  );
  return changing(type, line, entries.flat(), 1);
};
/** The largest page of 10,000 entries cannot be scaled, so the key holds only one scaled page. */
const scanning = (type, command) => ({
  before: (at) => filling(type, `own:${at}`, NAME_BYTES, scaled(10_000)),
  send: onOwnKey(`${command} KEY 0 MATCH ${PATTERN}`, []),
});
const onString = (line, rest = [], value = VALUE) => ({
  before: (at) => (value === null ? [] : [['SET', `own:${at}`, value]]),
  send: onOwnKey(line, rest),
});
const onKeys = (command) => ({
  send: (at, count) => [[command, ...keys(at, count)]],
});

const SCRIPT = "return #redis.call('HKEYS', KEYS[1])";
const SHA = hash('sha1', SCRIPT);
/** A script's limit of steps is not scaled, and at the true size it stops this one. */
const error = /^$|steps in commands/;
const bySha = (command) => ({
  error,
  before: () => [['SCRIPT', 'LOAD', SCRIPT]],
  ...one(command, [SHA, 1, 'hash']),
});

const CHANNELS = names(CONFIG.watches.perConnectionMax);
const PATTERNS = times(scaled(1024), (at) => `*:${at}:*`);
const LONG_CHANNEL = nameOf(0, 1024);
const MESSAGE = 'm'.repeat(Math.min(scaled(8 * 2 ** 20), messageBytesMaxOf(CONFIG)));
const unsubscribing = (name, topics) => ({
  name,
  send: () => [[name.replace('UNSUB', 'SUB'), ...topics], [name]],
});

const crowd = (command) => times(scaled(10_000), () => [[command, 'all']]);
const manyChannels = (command) =>
  times(Math.floor(CONFIG.watches.perNodeMax / CHANNELS.length), (at) => [
    [command, ...CHANNELS.map((name) => `${at}:${name}`)],
  ]);
const patterns = [[['PSUBSCRIBE', ...PATTERNS]]];

const REDIS_CASES = [
  ...['TYPE', 'TTL', 'PTTL', 'EXPIRETIME', 'PEXPIRETIME', 'HLEN', 'MEMORY USAGE'].map((command) =>
    one(`${command} hash`),
  ),
  one('EXPIRE hash 1000000'),
  one('PEXPIRE hash 1000000000'),
  one(`EXPIREAT hash ${LATER_S}`),
  one(`PEXPIREAT hash ${LATER_S}000`),
  one('PERSIST hash'),

  ...['GET', 'STRLEN', 'GETEX'].map((command) => one(`${command} string`)),
  ...['GETRANGE', 'SUBSTR'].map((command) => one(`${command} string 0 -1`)),
  ...['SET KEY', 'SETEX KEY 1000', 'PSETEX KEY 1000000', 'GETSET KEY', 'SETRANGE KEY 0'].map(
    (line) => onString(line, [VALUE]),
  ),
  ...['SETNX KEY', 'APPEND KEY'].map((line) => onString(line, [VALUE], null)),
  onString('GETDEL KEY'),
  ...['INCR', 'DECR'].map((command) => one(`${command} number`)),
  ...['INCRBY', 'DECRBY', 'INCRBYFLOAT'].map((command) => one(`${command} number 2`)),

  ...['HGET', 'HEXISTS', 'HSTRLEN'].map((command) => one(`${command} hash ${nameOf(1)}`)),
  ...['HKEYS', 'HVALS', 'HGETALL'].map((command) => one(`${command} hash`)),
  one('HMGET hash', names(PAIRS)),
  scanning('hash', 'HSCAN'),
  one(`HRANDFIELD hash ${MEMBERS - 1} WITHVALUES`),
  one(`HSETNX hash ${nameOf(1)} v`),
  adding('hash', 'HSET KEY'),
  adding('hash', 'HMSET KEY'),
  changing('hash', 'HDEL KEY', names()),
  changing('hash', 'HINCRBY KEY f 1', [], 600),
  changing('hash', 'HINCRBYFLOAT KEY f 1.5', [], 600),

  ...['SCARD set', 'SMEMBERS set', 'SISMEMBER set m'].map((line) => one(line)),
  one('SMISMEMBER set', names()),
  scanning('set', 'SSCAN'),
  one(`SRANDMEMBER set ${MEMBERS - 1}`),
  adding('set', 'SADD KEY'),
  changing('set', 'SREM KEY', names()),
  changing('set', `SPOP KEY ${MEMBERS - 1}`),
  ...['SUNION', 'SINTER', 'SDIFF', `SINTERCARD ${SETS.length}`].map((line) => one(line, SETS)),

  one('ZCARD zset'),
  ...['ZSCORE', 'ZRANK', 'ZREVRANK'].map((command) =>
    one(`${command} zset ${nameOf(MEMBERS >> 1, NAME_BYTES)}`),
  ),
  one(`ZINCRBY zset 0 ${nameOf(1, NAME_BYTES)}`),
  one('ZMSCORE zset', names()),
  scanning('zset', 'ZSCAN'),
  one(`ZRANDMEMBER zset ${MEMBERS - 1} WITHSCORES`),
  one('ZRANGE zset 0 -1 WITHSCORES'),
  one('ZREVRANGE zset 0 -1'),
  one('ZRANGEBYSCORE zset -inf +inf'),
  one('ZREVRANGEBYSCORE zset +inf -inf'),
  one('ZRANGEBYLEX zset - +'),
  one('ZREVRANGEBYLEX zset + -'),
  one('ZCOUNT zset 1 +inf'),
  one('ZLEXCOUNT zset (0 +'),
  adding('zset', 'ZADD KEY'),
  changing('zset', 'ZREM KEY', names()),
  changing('zset', 'ZREMRANGEBYRANK KEY 1 -1'),
  changing('zset', 'ZREMRANGEBYSCORE KEY 1 +inf'),
  changing('zset', `ZREMRANGEBYLEX KEY (${nameOf(0)} +`),
  changing('zset', `ZPOPMIN KEY ${MEMBERS - 1}`),
  changing('zset', `ZPOPMAX KEY ${MEMBERS - 1}`),

  ...['LLEN list', `LINDEX list ${MEMBERS >> 1}`, 'LRANGE list 0 -1'].map((line) => one(line)),
  one(`LPOS list ${nameOf(0, NAME_BYTES)} COUNT 0`),
  ...['LPUSH', 'RPUSH', 'LPUSHX', 'RPUSHX'].map((command) => adding('list', `${command} KEY`)),
  changing('list', `LPOP KEY ${MEMBERS - 1}`),
  changing('list', `RPOP KEY ${MEMBERS - 1}`),
  changing('list', 'LTRIM KEY 0 0'),
  changing('list', `LREM KEY ${MEMBERS - 1} ${nameOf(0)}`),

  { send: setKeys },
  ...['MGET', 'EXISTS', 'TOUCH'].map(onKeys),
  { name: 'DEL of a collection', ...changing('set', 'DEL KEY') },
  one(`SCAN 0 MATCH ${PATTERN} COUNT ${scaled(10_000)}`),
  one('KEYS *'),
  one('DBSIZE'),
  ...['DEL', 'UNLINK'].map(onKeys),

  { error, ...one('EVAL', [SCRIPT, 1, 'hash']) },
  { error, ...one('EVAL_RO', [SCRIPT, 1, 'hash']) },
  bySha('EVALSHA'),
  bySha('EVALSHA_RO'),
  { send: (at) => [['SCRIPT', 'LOAD', `local a ${'a = 1 '.repeat(VALUE.length / 6)} --${at}`]] },
  one('SCRIPT EXISTS', names()),

  one('SUBSCRIBE', CHANNELS),
  one('SSUBSCRIBE', CHANNELS),
  one('PSUBSCRIBE', PATTERNS),
  unsubscribing('UNSUBSCRIBE', CHANNELS),
  unsubscribing('SUNSUBSCRIBE', CHANNELS),
  unsubscribing('PUNSUBSCRIBE', PATTERNS),
  { audience: crowd('SUBSCRIBE'), ...one('PUBLISH all', [MESSAGE]) },
  { audience: crowd('SSUBSCRIBE'), ...one('SPUBLISH all', [MESSAGE]) },
  { name: 'PUBLISH beside patterns', audience: patterns, ...one(`PUBLISH ${LONG_CHANNEL} m`) },
  { audience: manyChannels('SUBSCRIBE'), ...one(`PUBSUB CHANNELS ${PATTERN}`) },
  { audience: manyChannels('SSUBSCRIBE'), ...one('PUBSUB SHARDCHANNELS') },
  one('PUBSUB NUMSUB', names()),

  { name: 'EXEC', send: () => ['MULTI', 'HKEYS hash', 'SMEMBERS set', 'LRANGE list 0 -1', 'EXEC'] },
  {
    name: 'MULTI',
    send: (at) => [
      'MULTI',
      ...times(scaled(TRANSACTION_COMMANDS_MAX), () => `INCR own:${at}`),
      'EXEC',
    ],
  },
  { name: 'WATCH', send: () => ['WATCH hash', 'HKEYS hash', 'MULTI', 'HKEYS hash', 'EXEC'] },
  { name: 'UNWATCH', send: () => [['WATCH', ...names()], 'UNWATCH'] },
  { name: 'DISCARD', send: () => ['MULTI', ['SADD', 'set', ...names()], 'DISCARD'] },
  ...['HELLO 2', 'AUTH token', 'QUIT', 'RESET', 'SELECT 1', 'CLIENT INFO', 'TIME'].map((line) =>
    one(line),
  ),
  ...['CLIENT LIST', 'SLOWLOG GET -1', 'ROLE'].map((line) => one(line)),
  one('SENTINEL MASTER', [VALUE]),
  one('CLIENT LIST ID', times(WORDS, String)),
  { error: /cluster support disabled/, ...one('READONLY') },
  ...['PING', 'ECHO'].map((command) => one(command, [VALUE])),
  one(
    'INFO',
    times(WORDS, () => 'all'),
  ),
  one(
    'CONFIG GET',
    times(WORDS, () => '*a*'),
  ),
  one(
    'COMMAND INFO',
    times(WORDS, () => 'get'),
  ),
];

const FLUSH_CASES = ['FLUSHDB', 'FLUSHALL'].map((line) => ({
  before: (at, count) => setKeys(at, 4 * count),
  ...one(line),
}));

const timeoutMs = 60_000;
let puts = 0;
export const put = (key, value) => ({
  type: 'put',
  key,
  value: bytesOf(value),
  contexts: [],
  putId: putId(nameOf(++puts, 16)),
  writtenAt: EPOCH_MS,
  attempt: 1,
  timeoutMs,
});
const get = (key) => ({ type: 'get', key, typed: true, timeoutMs });
const request = (type, fields) => ({ send: () => [{ type, timeoutMs, ...fields }] });
const operate = (key, [name, ...args]) => [
  { type: 'operate', key, commands: [{ name, args: args.map(bytesOf) }], timeoutMs },
];
const ROWS = scaled(RANGE_LIMIT_MAX);
const GROUP = { group: 'group', range: { from: '', reverse: false } };

/** A watch reads whole pages, whose size cannot be scaled, so the group has only one page. */
export const LARGE_GROUP = times(ROWS, (at) => put(rowKey('group', nameOf(at)), nameOf(at, 1024)));

const REQUEST_CASES = [
  { send: () => [get('string')] },
  { name: 'get of a collection', send: () => [get('hash')] },
  { send: (at) => [put(`own:${at}`, VALUE)] },
  request('get-many', { requests: times(scaled(MANY_MAX), () => get('set')) }),
  {
    send: (at) => [
      {
        type: 'put-many',
        requests: times(scaled(MANY_MAX), (each) => put(`many:${at}:${each}`, nameOf(0, 16_000))),
      },
    ],
  },
  { name: 'operate hgetall', send: () => operate('hash', ['hgetall']) },
  {
    name: 'operate sadd',
    send: (at) => operate(`own:${at}`, ['sadd', ...names(scaled(ARGUMENTS_MAX))]),
  },
  { name: 'operate noplain', send: () => operate('hash', ['noplain']) },
  { name: 'operate keyversion', send: () => operate('hash', ['keyversion']) },
  { name: 'operate evalro', error, send: () => operate('hash', ['evalro', SCRIPT]) },
  request('scan', { partition: 0, limit: scaled(SCAN_LIMIT_MAX) }),
  request('range', { ...GROUP, limit: ROWS }),
  request('watch', { key: 'zset' }),
  request('watch-group', GROUP),
  request('replica-get', { key: 'hash', want: 'with-values' }),
  request('repair', { key: 'hash' }),
  {
    audience: crowd('SUBSCRIBE'),
    ...request('publish', { channel: 'all', payload: bytesOf(VALUE) }),
  },
  request('subscribe', { kind: 'channel', names: names(scaled(MANY_MAX)) }),
  request('ring'),
  request('status'),
  request('admin', { command: 'key.explain', args: { key: 'hash' } }),
];

const STRONG_MEMBERS = scaled(10_000);
const STRONG_BYTES = Math.floor(CONFIG.valueBytesMax / STRONG_MEMBERS / 2);
const strongHash = (at) => filling('hash', `strong:${at}`, STRONG_BYTES, STRONG_MEMBERS);

/** Strong keys run the same commands, but are never larger than one value. */
const STRONG_CASES = Object.entries({
  HSET: strongHash,
  HGETALL: (at) => [['HGETALL', `strong:${at}`]],
  EVAL: (at) => [['EVAL', SCRIPT, 1, `strong:${at}`]],
  get: (at) => [get(`strong:${at}`)],
  DEL: (at) => [['DEL', `strong:${at}`]],
  SET: (at) => [['SET', `strong:${at}`, VALUE]],
}).map(([name, send]) => ({ name: `${name} of a strong key`, send }));

/** A case is named after what it sends first, unless it has a name. Its entry is the first word. */
const named = (each) => {
  if (each.name !== undefined) return each;
  const [first] = each.send(0, 1);
  const isSubcommand = ['PUBSUB', 'SCRIPT'].includes(first[0]);
  return { name: first.type ?? first.slice(0, isSubcommand ? 2 : 1).join(' '), ...each };
};

/** The order matters: MSET makes the keys that later cases use, and the flushes remove all keys. */
export const CASES = [...REDIS_CASES, ...REQUEST_CASES, ...STRONG_CASES, ...FLUSH_CASES].map(named);
