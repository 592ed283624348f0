/**
 * The same commands go to three nodes and to a real Redis 7.2, and must get the same replies, the
 * texts of errors too. src/docs/redis.md lists the differences, and the last test shows them.
 *
 * TEST_SEED sets the first seed, and TEST_SEEDS how many are run.
 */
import * as assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { startNodes } from '../redis/nodes.ts';
import { respClient } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';
import { KEYS, RELATIVE_STEP_SECONDS, commandSource } from './redis-commands.ts';
import { startRedis } from './redis-server.ts';

const same = suite('the same replies as Redis');
const FIRST_SEED = Number(process.env['TEST_SEED'] ?? 1);
const SEEDS = Number(process.env['TEST_SEEDS'] ?? 12);
const STEPS = 700;
const BEGAN_MS = Date.now();

let cluster;
let redis;

same.before(async () => {
  redis = await startRedis();
  cluster = await startNodes(3);
  await cluster.makeStrong('strong:');
});

same.after(async () => {
  redis?.end();
  await cluster?.end();
});

const sorted = ([sign, ...items], width = 1) => {
  const starts = Array.from({ length: Math.ceil(items.length / width) }, (_, at) => at * width);
  return [sign, ...starts.map((at) => JSON.stringify(items.slice(at, at + width))).toSorted()];
};

/** A time that was given as absolute must be exact; others depend on when the server ran. */
const roundedTime = (name, reply) => {
  const seconds = Number(reply.slice(1)) / (name.startsWith('P') ? 1000 : 1);
  const left = name.endsWith('TTL') ? seconds : seconds - BEGAN_MS / 1000;
  if (left < 1e10) return `in ${Math.round(left / RELATIVE_STEP_SECONDS)} steps`;
  return name.endsWith('TTL') ? 'in centuries' : reply;
};

/** Leaves out what Redis does not promise: the order of members, and the time of day. */
const comparable = ([name], reply) => {
  if (!Array.isArray(reply)) {
    return /TTL|EXPIRETIME/.test(name) && /^:\d/.test(reply) ? roundedTime(name, reply) : reply;
  }
  if (name.endsWith('SCAN'))
    return reply.with(2, sorted(reply[2], name === 'SSCAN' || name === 'SCAN' ? 1 : 2));
  if (name === 'HGETALL') return sorted(reply, 2);
  return /KEYS|HVALS|SMEMBERS|RAND|SPOP|SUNION|SINTER|SDIFF/.test(name) ? sorted(reply) : reply;
};

/** Sends the commands in pipelines of `depth`, on a new connection. */
const repliesOf = async (url, commands, { protocol = 2, depth = 1 } = {}) => {
  using connection = respClient(url);
  await connection.pipeline([`HELLO ${protocol}`, 'FLUSHALL']);
  const replies = [];
  for (let at = 0; at < commands.length; at += depth) {
    replies.push(...(await connection.pipeline(commands.slice(at, at + depth))));
  }
  let queued = [];
  return replies.map((reply, at) => {
    const [name] = commands[at];
    if (name === 'MULTI' && reply === '+OK') queued = [];
    if (reply === '+QUEUED') queued.push(commands[at]);
    if (name !== 'EXEC' || !Array.isArray(reply)) return comparable(commands[at], reply);
    return reply.slice(1).map((each, index) => comparable(queued[index], each));
  });
};

const differencesIn = async (commands, { node = 0, ...options } = {}) => {
  const urls = [cluster.nodes[node].redisUrl, redis.url];
  const [ours, theirs] = await Promise.all(urls.map((url) => repliesOf(url, commands, options)));
  return commands
    .map((command, at) => ({ at, command, coterie: ours[at], redis: theirs[at] }))
    .filter((each) => !isDeepStrictEqual(each.coterie, each.redis));
};

const assertNone = (differences) =>
  assert.ok(differences.length === 0, differences.map((each) => JSON.stringify(each)).join('\n'));

/** The first difference of each seed. `adapt` may change the commands. */
const runSeeds = async (count, adapt = (commands) => commands) => {
  const firsts = [];
  for (let seed = FIRST_SEED; seed < FIRST_SEED + count; seed++) {
    const commands = adapt(Array.from({ length: STEPS }, commandSource(seed)).flat(), seed);
    const options = {
      node: seed % 3,
      protocol: 2 + (seed % 2),
      depth: [1, 4, 4, 16, 64][seed % 5],
    };
    const [first] = await differencesIn(commands, options);
    if (first !== undefined) firsts.push({ seed, ...first });
  }
  return firsts;
};

const linesOf = (text) => text.trim().split(/\s*\n\s*/);
const commandsOf = (text) =>
  text
    .trim()
    .split(/\s*[|\n]\s*/)
    .map((each) => each.split(' '));

same('for random commands, in both protocols, alone and in pipelines', async () => {
  assertNone(await runSeeds(SEEDS));
});

// This counts keys, so it comes before the strong ones, which FLUSHALL spares.
same('for databases', async () => {
  const commands = commandsOf(`
    SET k 0 | SELECT 1 | GET k | MSET k 1 l 1 | SELECT 15 | SADD k 15 | MGET k l | KEYS ? | DBSIZE
    SCAN 0 COUNT 1000 MATCH k TYPE set | EVAL return{KEYS[1],redis.call('scard','k')} 1 k
    MULTI | TYPE k | SELECT 0 | INCR k | SELECT 1 | INCR k | EXEC | GET k
    MULTI | SELECT 0 | DISCARD | GET k | MULTI | SELECT 0 | GET | EXEC | GET k
    SELECT x | SELECT 01 | SELECT | SELECT 1 2 | FLUSHDB | DBSIZE | SELECT 15 | DBSIZE | RESET | GET k
    SELECT 2 | FLUSHALL | SELECT 15 | DBSIZE | SELECT 0 | DBSIZE | CONFIG GET databases
    SELECT 16 | SELECT -1`);
  for (const depth of [1, 64]) assertNone(await differencesIn(commands, { depth }));
});

same('for random commands on strong keys', async () => {
  const onStrongKeys = (commands, seed) =>
    commands
      .filter(([name]) => !/^(?:KEYS|DBSIZE|SCAN|FLUSHDB)$/.test(name))
      .map((words) => words.map((word) => (KEYS.includes(word) ? `strong:${seed}${word}` : word)));
  assertNone(await runSeeds(Math.ceil(SEEDS / 6), onStrongKeys));
});

same('for scores, floats, and picks that leave chance no choice', async () => {
  const commands = commandsOf(`
    ZADD z 0.1 m | ZINCRBY z 0.2 m | ZINCRBY z 0.3 m | ZSCORE z m | SADD s m | HSET h f 1.5
    ZRANDMEMBER z | ZRANDMEMBER z -3 WITHSCORES | ZRANDMEMBER none | ZRANDMEMBER none -2 | ZRANDMEMBER s
    HRANDFIELD h | HRANDFIELD h -2 WITHVALUES | HRANDFIELD h -2 | HRANDFIELD none | HRANDFIELD h 1 x
    SRANDMEMBER s | SRANDMEMBER s -3 | SRANDMEMBER none | SPOP s -1 | SPOP z | SPOP s | SPOP s | EXISTS s
    INCRBYFLOAT f 0.1 | INCRBYFLOAT f .2 | INCRBYFLOAT f -0.55 | INCRBYFLOAT f 25e-2 | INCR f
    EXPIRE f 100000 | INCRBYFLOAT f 5.0e3 | TTL f | INCRBYFLOAT f 1e-30 | INCRBYFLOAT f 9007199254740993
    INCRBYFLOAT f x | INCRBYFLOAT f inf | INCRBYFLOAT f nan | INCRBYFLOAT f 1e9999 | INCRBYFLOAT z x
    SET t x | INCRBYFLOAT t 1 | INCRBYFLOAT f | HINCRBYFLOAT h f 9.1 | HINCRBYFLOAT h g -.5
    HINCRBYFLOAT z f x | HINCRBYFLOAT z f 1 | HINCRBYFLOAT h f -inf | HSET h t x | HINCRBYFLOAT h t 1
    SADD a 1 2 3 | SADD b 2 3 4 | SUNION a b none | SINTER a b | SDIFF a b | SINTER none z
    SINTERCARD 2 a b | SINTERCARD 2 a b LIMIT 1 | SINTERCARD 2 a b LIMIT 0 | SINTERCARD 2 a b LIMIT
    EVAL_RO return(3) 0 | EVALSHA_RO ${hash('sha1', 'return(3)')} 1 k | EVALSHA_RO x 0
    EVAL_RO redis.call('set','k',1) 0`);
  for (const protocol of [2, 3]) assertNone(await differencesIn(commands, { protocol }));
});

same('for ranges of names whose scores differ but rise with them', async () => {
  const bounds = ['-', '+', '[a', '(a', '[b', '(c', '[cc', '[d', '(d', '[e', '[z'];
  const ranges = bounds.flatMap((min) => bounds.map((max) => `${min} ${max}`));
  const commands = ranges.flatMap((range) =>
    commandsOf(`
      ZADD z 1 a 2 b 2 c 3 d inf e | ZRANGE z ${range} BYLEX | ZREVRANGEBYLEX z ${range} LIMIT 1 2
      ZLEXCOUNT z ${range} | ZREMRANGEBYLEX z ${range} | ZRANGE z 0 -1`),
  );
  assertNone(await differencesIn(commands, { depth: 64 }));
});

same('for what tools send before they measure keys', async () => {
  const commands = commandsOf(`
    READONLY | READONLY x | MEMORY | MEMORY USAGE | MEMORY USAGE none | memory usage none samples 0
    MEMORY USAGE k x | MEMORY USAGE k SAMPLES | MEMORY USAGE k SAMPLES x | MEMORY USAGE k SAMPLES -1
    MULTI | MEMORY USAGE k x | MEMORY USAGE k SAMPLES 1 SAMPLES 2 | EXEC`);
  assertNone(await differencesIn(commands));
});

same('for scripts that convert values, use the libraries, or fail', async () => {
  const sources = linesOf(String.raw`
    return { 1, 2.9, -2.9, 'x', true, false, { {}, { ok = 'FINE' }, { err = 'BAD one' } }, nil, 3 }
    return { KEYS, ARGV, #ARGV[1], ARGV[1]:byte(1, -1) }
    return { 10 / 2 .. '', 1 / 3 .. '', 1e15 .. '', 2 ^ 53 .. '', 1e100 .. '', 1 / 0 .. '' }
    return { tonumber('0x10'), tonumber(' 5 '), tonumber('1e3'), tonumber('z', 36), 2 ^ 62, -7 % 3 }
    return string.format('%d %05d %x %.3f %g %q %5s', 2 ^ 40, -12, 2 ^ 33, 1 / 3, 1e20, 'a\n', 'b')
    return { ('a,b'):gsub(',', '; '), ('k=v'):match('(%w)=(%w)') }
    local t = { 3, 1, 2 } table.sort(t) return { table.concat(t, '-'), table.getn(t), math.max(unpack(t)) }
    return { cjson.encode({}), cjson.encode({ 1, 'a/"', { b = cjson.null }, 0.1, 1e15, true }) }
    return { cjson.encode(ARGV), cjson.encode({ [3] = 1 }), cjson.encode(1767225600123) }
    return cjson.decode('[1, "\\u00e9\\ud83d\\ude00", [true, null], 1e3]')
    return { (pcall(cjson.decode, '{')), (pcall(cjson.encode, 1 / 0)) }
    return { bit.band(255, 15), bit.bxor(-1, 1), bit.lshift(1, 31), bit.tohex(255, -4), bit.bswap(1) }
    return { ('hello'):sub(2, 2 ^ 31), ('hello'):sub(2 ^ 40), ('hello'):sub(-2 ^ 40, 2), ('ab'):byte(1, 2 ^ 53) }
    return { ('ab'):find('a', 2 ^ 31) or 0, ('ab'):match('.', 2 ^ 32) or 0, math.random(2 ^ 32 + 1) }
    local n = math.random(0, 2 ^ 31)
    local n = 0 for _, library in pairs({ math, string, table, bit }) do for _ in pairs(library) do n = n + 1 end end return n
    for _ in pairs(nil) do end
    return { redis.REDIS_VERSION:sub(1, 4), bit.rshift(redis.REDIS_VERSION_NUM, 8) }
    return redis.sha1hex(ARGV[1])
    return redis.status_reply('FINE')
    return redis.error_reply('MINE no')
    return redis.error_reply('no')
    return { err = 'no' }
    return { map = { a = 1 } }
    return { set = { a = true } }
    return false
    return true
    return
    return +
    return missing
    x = 1
    error('mine')
    error({ err = 'MINE no' })
    local t = nil return t.x
    redis.call()
    redis.call('get', {})
    return { pcall(redis.call, 'incrby', KEYS[1], 'x') }
    redis.call('incrby', KEYS[1], 'x')
    redis.call('set', KEYS[1], 0.1) return redis.call('get', KEYS[1])
    redis.call('set', KEYS[1], 1767225600123) return redis.call('get', KEYS[1])
    redis.call('del', KEYS[1]) redis.call('hset', KEYS[1], 'f', 1) return redis.call('hgetall', KEYS[1])
    return { redis.call('exists', KEYS[1]), redis.call('ping'), #redis.call('time') }`);
  const commands = sources.flatMap((source) =>
    ['0', '1'].map((keys) => ['EVAL', source, keys, 'k', '\0\xff']),
  );
  for (const protocol of [2, 3]) assertNone(await differencesIn(commands, { protocol }));
});

same('for scripts that begin with a shebang', async () => {
  const lines = 'lua|lua\r|js| lua|lua name=x|lua flags=|lua flags=x|lua flags=allow-oom,no-writes';
  const sources = lines
    .split('|')
    .map((line) => `#!${line}\nredis.call('set', KEYS[1], 1) return 1`);
  const commands = [...sources, '#!lua', '#!lua\nreturn +'].flatMap((source) => [
    ['EVAL', source, 1, 'k'],
    ['SCRIPT', 'LOAD', source],
  ]);
  assertNone(await differencesIn(commands));
});

same('for MGET, MSET and MSETNX in a script', async () => {
  const calls = ['mget', 'msetnx,1', 'msetnx,2', 'mget', 'mset,3', 'mget', 'mset'].map((line) => {
    const [name, ...args] = line.split(',');
    return ['EVAL', `return {redis.pcall('${name}', KEYS[1], unpack(ARGV))}`, 1, 'k', ...args];
  });
  const starts = commandsOf('DEL k | SET k v EX 9999 | SADD k m');
  assertNone(
    await differencesIn(starts.flatMap((start) => [['DEL', 'k'], start, ...calls, ['TTL', 'k']])),
  );
});

same('for numbers that a script passes to a command', async () => {
  const numbers = `0 -0 0.1 -2.5 1/3 1/3e3 1/3e4 1e-6 1e-7 12345.6789012 1767225600.123456 1e8 1e17
    2^53 2^62 2^63 -2^63 2^70 2^77 2^80 1e19 1e300 1/0 -1/0`.split(/\s+/);
  assertNone(
    await differencesIn(numbers.map((each) => ['EVAL', `return redis.call('ping', ${each})`, 0])),
  );
});

same('for the script cache, transactions and the connection', async () => {
  const [good, bad] = ['return(1)', 'return+'].map((source) => hash('sha1', source));
  const commands = commandsOf(`
    SCRIPT FLUSH | EVALSHA ${good} 1 k | SCRIPT LOAD return(1) | SCRIPT LOAD return+
    SCRIPT EXISTS ${good} ${bad} | EVALSHA ${good.toUpperCase()} 1 k | EVALSHA ${good} 0
    SCRIPT FLUSH ASYNC | SCRIPT EXISTS ${good} | EVAL return(1) 1 k | EVALSHA ${good} 1 k
    EVAL return(1) -1 | EVAL return(1) x | EVAL return(1) 2 k | EVAL return(1) | SCRIPT LOAD | SCRIPT
    MULTI | SET k 1 | RESET | GET k | EXEC | MULTI x | MULTI | DISCARD x | EXEC | MULTI | EXEC x | EXEC
    HELLO 4 | HELLO x | HELLO 3 x | AUTH | AUTH a b c | SELECT x | TIME x | CONFIG GET | CONFIG GET none
    CONFIG GET maxmemory-policy | CLIENT SETINFO lib-name a | CLIENT SETINFO x a | CLIENT ID x
    CLIENT LIST x | CLIENT LIST TYPE x | CLIENT LIST ID x | SLOWLOG RESET | SLOWLOG GET 0
    SLOWLOG GET -2 | SLOWLOG LEN x | SLOWLOG
    CLIENT SETNAME me | RESET | CLIENT GETNAME | COMMAND INFO none | INFO none | QUIT | PING`);
  assertNone(await differencesIn(commands));
});

same('for WATCH of one key', async () => {
  const commands = `
    WATCH k | GET k | MULTI | SET k 1 | SET other 1 | EXEC | WATCH k | MULTI | EXEC
    WATCH k | SET k 1 | WATCH k k | MULTI | INCR other | EXEC | GET other | MULTI | INCR k | EXEC
    WATCH k | DEL k | UNWATCH | MULTI | SET k 1 | EXEC | WATCH k | DEL k | MULTI | UNWATCH | EXEC
    WATCH k | DEL k | SREM k m | MULTI | SADD k m | INCR k | SCARD k | EXEC
    WATCH k | DEL k | EXEC | DISCARD | MULTI | EXEC | WATCH k | SET k 1 | MULTI | DISCARD | MULTI | EXEC
    WATCH k | INCR k | MULTI | GET | EXEC | MULTI | EXEC | WATCH k | INCR k | MULTI | EXEC x | MULTI | EXEC
    MULTI | WATCH k | INCR k | EXEC | WATCH | UNWATCH x | WATCH k | FLUSHALL | MULTI | EXEC
    WATCH k | SELECT 1 | SET k 1 | MULTI | GET k | EXEC | WATCH k | INCR k | SELECT 0 | MULTI | EXEC
    WATCH k | INCR k | RESET | MULTI | EXEC | DEL k`;
  const strong = commands.replace('FLUSHALL', 'DEL k').replaceAll(/\bk\b/g, 'strong:watched');
  for (const options of [{ protocol: 2 }, { protocol: 3, depth: 100 }]) {
    assertNone(await differencesIn(commandsOf(commands), options));
    const clean = `${strong} | SELECT 1 | DEL strong:watched`;
    assertNone(await differencesIn(commandsOf(clean), options));
  }
});

same('except where the manual says so', async () => {
  const page = /src\/docs\/redis\.md/;
  for (const [commands, expected] of [
    ['BLPOP k 0.001', page],
    ['ZADD k 0x10 m', /not a valid float/],
    ['SET k 1000.1 | INCRBYFLOAT k 0.1', /^\$1000\.2$/],
    ['SADD k m | SRANDMEMBER k -100001', /TOOLARGE/],
    ['SELECT 16 | GET k', /asked for database 16/],
    ['MULTI | SELECT 16', /out of range/],
    [`EVAL return(redis.call('select',1)) 0`, page],
    ['EVAL return(1) 2 a b', /^-CROSSSLOT .*at most one key/],
    ['MULTI | DBSIZE', page],
    ['WATCH a b | MULTI | EXEC', /^-CROSSSLOT .* watched several keys/],
    [`EVAL return(redis.call('sunion',KEYS[1])) 1 k`, page],
    [`EVAL return(redis.call('get','other')) 1 k`, /only one key/],
    ['EVAL return(cmsgpack.pack(1)) 0', /nonexistent global/],
    ['EVAL redis.setresp(3) 0', /RESP2 only/],
    ['EVAL return{double=1.5} 0', /^\*$/],
    [`MULTI | SCRIPT LOAD return(2) | EVALSHA ${hash('sha1', 'return(2)')} 0 | EXEC`, /NOSCRIPT/],
    ['EVAL return\tredis.call() 0', /script: \w+\.$/],
    ['SET  v', /a key must have 1 to 1024 bytes/],
    ['SET k v PXAT 9000000000000000 | PEXPIRETIME k', /^:8640000000000000$/],
    ['HSET k f v | HSCAN k 0 NOVALUES', /\$f/],
    ['SCAN -1', /invalid cursor/],
    ['AUTH anything', /^\+OK$/],
  ]) {
    const [difference] = await differencesIn(commandsOf(commands));
    assert.match(String(difference?.coterie), expected, `${commands}: ${difference?.coterie}`);
  }
});

same.run();
