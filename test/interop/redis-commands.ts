/** Random Redis commands from a seed, with wrong types and bad arguments among them. */
import { randomStream } from '../../src/sim/runtime/random.ts';

const MIXED_KEYS = ['a', 'b', 'ab', '\xff\0 \r\n'];
export const KEYS = [...MIXED_KEYS, 'z', 'lex', 'l'];

const [MAX, MIN] = ['9223372036854775807', '-9223372036854775808'];
const NO_INTEGERS = ['', 'x', '1.5', '01', '+1', ' 1', '-0', '9223372036854775808'];
const INTEGERS = ['0', '1', '2', '-1', '-3', '7', '100', '-100', '9007199254740993', MAX, MIN];
const SCORES = '0 -0 1 1 2 -3 0.1 .2 0.3 +1.5E3 1e-7 1e20 1e308 5e-324 inf -inf +Infinity'.split(
  ' ',
);
const NO_SCORES = ['', 'x', 'nan', ' 1', '1 ', '1e', '1e999', '1e-999'];

/**
 * Expiries are past, or over a day away. No two relative ones are close, so neither GT nor LT
 * depends on when a server runs the command.
 */
export const RELATIVE_STEP_SECONDS = 100_000;
const ABSOLUTE_SECONDS = 32_000_000_000;

/** Each word in angle brackets is drawn anew; with `*` it comes zero to two times. */
const FORMS = `
  GET <key> | SET <key> <value> | SET <key> <integer> | SET <key> <value> <set> <set>*
  SETEX <key> <seconds> <value> | PSETEX <key> <ms> <value> | SETNX <key> <value>
  GETSET <key> <value> | GETDEL <key> | GETEX <key> <getex>* | MGET <key> <key>*
  MSET <key> <value> <key> <value> | APPEND <key> <value> | STRLEN <key>
  GETRANGE <key> <integer> <integer> | INCR <key> | DECR <key> | INCRBY <key> <integer>
  DECRBY <key> <integer> | DEL <key> <key>* | UNLINK <key> <key>* | EXISTS <key> <key>* | TYPE <key>
  EXPIRE <key> <seconds> <if>* | PEXPIRE <key> <ms> <if>* | EXPIREAT <key> <at> <if>*
  PEXPIREAT <key> <atMs> <if>* | TTL <key> | PTTL <key> | EXPIRETIME <key> | PEXPIRETIME <key>
  PERSIST <key> | HSET <key> <pair> <pair>* | HMSET <key> <pair> <pair>* | HSETNX <key> <pair>
  HGET <key> <name> | HMGET <key> <name> <name>* | HGETALL <key> | HDEL <key> <name> <name>*
  HEXISTS <key> <name> | HLEN <key> | HKEYS <key> | HVALS <key> | HINCRBY <key> <name> <integer>
  HSCAN <key> <cursor> <scan>* | SADD <key> <name> <name>* | SADD <key> <name> <name> <name>
  SREM <key> <name> <name>* | SMEMBERS <key> | SISMEMBER <key> <name> | SCARD <key>
  SMISMEMBER <key> <name> <name>* | SSCAN <key> <cursor> <scan>* | PING <value>* | ECHO <value>
  SETRANGE <key> <offset> <value> | SUBSTR <key> <integer> <integer> | HSTRLEN <key> <name>
  TOUCH <key> <key>* | SUNION <key> <key>* | SINTER <key> <key>* | SDIFF <key> <key>*
  SINTERCARD <index> <key> <key>* <limit>* | SRANDMEMBER <key> <all> | SPOP <key> <all>
  HRANDFIELD <key> <all> <withvalues>*
  CLIENT SETNAME <value> | CLIENT GETNAME | SELECT <database>`;
/** Most of these go to a key that has the right type. */
const ORDERED_FORMS = `
  ZADD <z> <scored> <scored> <scored> <scored>* | ZADD <z> <zadd>* <zadd> <scored>
  ZADD <z> <zadd>* <scored> <scored>* | ZINCRBY <z> <scored> | ZSCORE <z> <name> | ZCARD <z>
  ZMSCORE <z> <name> <name>* | ZCOUNT <z> <bound> <bound> | ZRANK <z> <name> <withscore>*
  ZREVRANK <z> <name> <withscore>* | ZRANGE <z> <index> <index> <range>* | ZRANGE <z> 0 -1 WITHSCORES
  ZRANGE <z> <bound> <bound> BYSCORE <range>* | ZREVRANGE <z> <index> <index> <range>*
  ZRANGEBYSCORE <z> <bound> <bound> <range>* | ZREVRANGEBYSCORE <z> <bound> <bound> <range>*
  ZREM <z> <name> <name>* | ZREMRANGEBYRANK <z> <index> <index> | ZPOPMIN <z> <index>*
  ZREMRANGEBYSCORE <z> <bound> <bound> | ZPOPMAX <z> <index>* | ZSCAN <z> <cursor> <scan>*
  ZADD lex 5 <name> 5 <name> 5 <name> | ZLEXCOUNT <equal> <lex> <lex> | ZREMRANGEBYLEX <equal> <lex> <lex>
  ZRANGE <equal> <lex> <lex> BYLEX <range>* | ZRANGEBYLEX <equal> <lex> <lex> <range>*
  ZREVRANGEBYLEX <equal> <lex> <lex> <range>* | ZRANDMEMBER <z> <all> <range>*
  LPUSH <list> <name> <name> <name> <name>* | RPUSH <list> <name> <name> <name> <value>*
  LPUSHX <list> <name> <name>* | RPUSHX <list> <name> | LPOP <list> <index>* | RPOP <list> <index>*
  LLEN <list> | LINDEX <list> <index> | LRANGE <list> <index> <index> | LRANGE <list> 0 -1
  LTRIM <list> <index> <index> | LREM <list> <index> <name> | LPOS <list> <name> <lpos>* <lpos>*`;
/** These are not allowed between MULTI and EXEC, or end the transaction. */
const OUTSIDE_FORMS = `
  KEYS <pattern> | DBSIZE | SCAN <cursor> COUNT 1000 <filter>* | FLUSHDB <flush>* | EXEC | DISCARD`;
/** Commands that no script calls here: they have no single key, or their reply varies. */
const NOT_IN_SCRIPTS =
  /^(?:M[GS]ET|DEL|UNLINK|EXISTS|PING|ECHO|CLIENT|SELECT|P?TTL|P?EXPIRETIME|.SCAN|SMEMBERS|HKEYS|HVALS|HGETALL|TOUCH|SUNION|SINTER\w*|SDIFF|SPOP|.RAND\w+) /;

const listed = (forms) => forms.trim().split(/\s*[|\n]\s*/);

/** Returns a function that gives the next command, or the commands of a whole transaction. */
export const commandSource = (seed) => {
  const random = randomStream(seed, 'redis commands');
  const pick = (choices) => choices[random.integer(choices.length)];
  const oneIn = (count) => random.integer(count) === 0;
  const time = (good) => (oneIn(5) ? pick(['0', '-1', MIN, ...NO_INTEGERS]) : String(good));
  let step = 1;
  // The powers of 11 modulo 1009 take 1,008 steps to repeat.
  const relative = () => (step = (step * 11) % 1009) * RELATIVE_STEP_SECONDS;
  const expiries = ['EX <seconds>', 'px <ms>', 'EXAT <at>', 'PXAT <atMs>'];
  const draws = {
    key: () => pick(MIXED_KEYS),
    database: () => pick(['0', '1', '15']),
    z: () => (oneIn(6) ? draws.key() : 'z'),
    list: () => (oneIn(6) ? draws.key() : 'l'),
    // Ranges of names are defined only if the scores keep the names in order.
    equal: () => (oneIn(12) ? 'l' : 'lex'),
    index: () => (oneIn(5) ? draws.integer() : String(random.integer(8) - 3)),
    offset: () => pick(['0', '1', '5', '40', '-1', 'x']),
    // With these counts, chance decides only the order.
    all: () => pick(['0', '100', '100', MAX, MIN, 'x']),
    score: () => pick(oneIn(15) ? NO_SCORES : SCORES),
    scored: () => expand('<score> <name>'),
    zadd: () => pick(['NX', 'xx', 'GT', 'LT', 'CH', 'CH', 'INCR', 'incr']),
    bound: () => pick(['', '(']) + draws.score(),
    lex: () => (oneIn(3) ? pick(['-', '+', '-', '+', '+f', 'f', '']) : pick('[(') + draws.name()),
    range: () =>
      expand(pick(['WITHSCORES', 'withscores', 'REV', 'LIMIT <index> <index>', 'BYSCORE'])),
    withscore: () => 'WITHSCORE',
    withvalues: () => 'WITHVALUES',
    limit: () => expand('LIMIT <index>'),
    lpos: () => [pick(['RANK', 'count', 'MAXLEN']), draws.index()],
    name: () => pick(['f', 'g', 'fg', '1', '', '\0\xfe']),
    value: () => pick(pick([INTEGERS, NO_INTEGERS, ['some text', '\r\n\0\xff']])),
    integer: () => pick(oneIn(6) ? NO_INTEGERS : INTEGERS),
    pair: () => expand('<name> <value>'),
    seconds: () => (oneIn(20) ? MAX : time(relative())),
    ms: () => (oneIn(20) ? MAX : time(1000 * relative())),
    at: () => time(oneIn(6) ? pick([1, MAX]) : ABSOLUTE_SECONDS + random.integer(3)),
    atMs: () => time(oneIn(6) ? 1 : 1000 * ABSOLUTE_SECONDS + 250 * random.integer(8)),
    set: () => expand(pick(['NX', 'xx', 'GET', 'KEEPTTL', 'PERSIST', ...expiries])),
    getex: () => expand(pick(['PERSIST', 'KEEPTTL', ...expiries])),
    if: () => pick(['NX', 'XX', 'gt', 'LT']),
    cursor: () => (oneIn(8) ? pick(['x', '1.5', '18446744073709551616']) : '0'),
    pattern: () => pick(['*', '?', 'a*', 'f*', '*g', '[a-f]', '[^a]*', '\\a', '??', '[', '']),
    scan: () => expand(pick(['MATCH <pattern>', 'COUNT 1000', 'COUNT 0', 'COUNT x', 'TYPE set'])),
    filter: () =>
      expand(pick(['MATCH <pattern>', 'TYPE hash', 'type STRING', 'TYPE list', 'TYPE zset'])),
    flush: () => pick(['SYNC', 'async', 'x']),
  };
  const expand = (form) =>
    form.split(' ').flatMap((word) => {
      const [, name, star] = /^<(\w+)>(\*?)$/.exec(word) ?? [];
      if (name === undefined) return word;
      return Array.from({ length: star ? random.integer(3) : 1 }, draws[name]).flat();
    });
  const miscounted = (words) => {
    // Without its count, the reply of a random pick would vary.
    if (!oneIn(12) || /RAND|SPOP/.test(words[0])) return words;
    return oneIn(2) && words.length > 1 ? words.slice(0, -1) : [...words, 'b'];
  };
  const [forms, outside] = [[FORMS, ORDERED_FORMS].flatMap(listed), listed(OUTSIDE_FORMS)];
  const scriptable = forms.filter((form) => !NOT_IN_SCRIPTS.test(form));
  const script = () => {
    const [name, key = KEYS[0], ...args] = miscounted(expand(pick(scriptable)));
    const call = `redis.${pick(['call', 'pcall'])}('${name}', KEYS[1], unpack(ARGV))`;
    return [
      pick(['EVAL', 'EVAL', 'EVAL_RO']),
      `local reply = ${call} return { type(reply), reply }`,
      '1',
      key,
      ...args,
    ];
  };
  const command = () => (oneIn(12) ? script() : miscounted(expand(pick(forms))));
  return () => {
    if (oneIn(20)) return [miscounted(expand(pick(outside)))];
    if (!oneIn(15)) return [command()];
    const queued = Array.from({ length: random.integer(6) }, () =>
      oneIn(30) ? ['MULTI'] : command(),
    );
    return [['MULTI'], ...queued, oneIn(6) ? ['DISCARD'] : miscounted(['EXEC'])];
  };
};
