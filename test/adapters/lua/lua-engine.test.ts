/** Scripts as commands of one key. test/interop/redis-differential.test.ts compares their replies. */
import * as assert from 'node:assert/strict';
import { SCRIPT_LIMITS, luaEngine } from '../../../src/adapters/lua/lua-engine.ts';
import { bytesOfString } from '../../../src/core/base/ids.ts';
import { whole } from '../../../src/core/base/slices.ts';
import { evalWithoutKey } from '../../../src/core/datatypes/commands/scripts.ts';
import { oneKey, plain } from '../../core/datatypes/commands/one-key.ts';
import { suite } from '../../suite.ts';

const scripts = suite('scripts');

const engine = luaEngine();
const fresh = (limits) =>
  oneKey({ scripts: limits ? luaEngine({ ...SCRIPT_LIMITS, ...limits }) : engine });
const value = (source, ...argv) => fresh().run('eval', source, ...argv);

scripts('a script reads and writes its key, at the time of its write', () => {
  const key = fresh();
  const count = `local n = redis.call('INCRBY', KEYS[1], ARGV[1])
    if n == tonumber(ARGV[1]) then redis.call('pexpire', KEYS[1], 1000 * ARGV[2]) end
    return { n, redis.call('pttl', KEYS[1]), redis.call('time') }`;
  assert.deepEqual(key.run('eval', count, 2, 60), [2n, 60_000n, ['1000', '0']]);
  key.nowMs += 1500;
  assert.deepEqual(key.run('eval', count, 3, 60), [5n, 58_500n, ['1001', '500000']]);
  assert.equal(key.run('get'), '5');
});

scripts('it is Lua 5.1, with 64-bit integers in formats', () => {
  for (const [expression, expected] of [
    ['_VERSION', 'Lua 5.1'],
    ['10 / 2 .. ""', '5'],
    ['tostring(1e15)', '1e+15'],
    ['3.99', 3n],
    ['{ unpack({ 1, true, false, "x", nil, 2 }, 1, 6) }', [1n, 1n, null, 'x']],
    ['string.format("%d %5.1f %x", 2 ^ 40, 1.25, -1)', '1099511627776   1.2 ffffffffffffffff'],
    ['string.sub("hello", 2, 2 ^ 31)', 'ello'],
    ['{ redis.REDIS_VERSION, redis.REDIS_VERSION_NUM }', ['7.2.0', 0x070200n]],
    ['(function() local n = 0 for _ in pairs(bit) do n = n + 1 end return n end)()', 12n],
    ['tonumber("ffffffffff", 16)', 0xffffffffffn],
    ['cjson.encode({ 1, { a = "/" }, cjson.null, 0.1 })', '[1,{"a":"\\/"},null,0.1]'],
    ['cjson.decode(\'{"a":[1,"\\\\u00e9"]}\').a', [1n, '\xc3\xa9']],
    ['bit.tohex(bit.bxor(-1, 255))', 'ffffff00'],
    ['redis.sha1hex("")', 'da39a3ee5e6b4b0d3255bfef95601890afd80709'],
    ['redis.status_reply("FINE")', '+FINE'],
    ['redis.error_reply("MINE no")', '-MINE no'],
  ]) {
    assert.deepEqual(value(`return ${expression}`), expected, expression);
  }
});

scripts('every byte passes through arguments, commands and replies', () => {
  const bytes = String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte), 92, 48);
  const source = `redis.call('set', KEYS[1], ARGV[1]) return { redis.call('get', KEYS[1]), #ARGV[1] }`;
  assert.deepEqual(value(source, bytes), [bytes, 258n]);
});

scripts('an error names its line, and keeps what was written before it', () => {
  const key = fresh();
  const failed = key.run('eval', `redis.call('set', KEYS[1], 'x')\nredis.call('incr', KEYS[1])`);
  assert.match(failed, /^-ERR value is not an integer .* script: \w{40}, on @user_script:2\.$/);
  assert.equal(key.run('get'), 'x');
  assert.match(key.run('eval', `return redis.pcall('sadd', KEYS[1], 1).err`), /^WRONGTYPE /);
  assert.match(value('return +'), /^-ERR Error compiling script .*user_script:1:/);
  assert.match(engine.check(bytesOfString('return +')).text, /^ERR Error compiling/);
  assert.equal(engine.check(bytesOfString('return 1')), undefined);
});

scripts('it can touch no other key, and a script without a key touches none', () => {
  for (const words of [
    `'get', 'other'`,
    `'del', KEYS[1], 'other'`,
    `'mget', KEYS[1], 'other'`,
    `'mset', KEYS[1], 1, 'other', 2`,
    `'msetnx', 'other', 1`,
  ]) {
    assert.match(value(`return redis.call(${words})`), /^-CROSSSLOT .*only one key/);
  }
  assert.match(value(`return redis.call('eval', 'return 1', 0)`), /Unknown Redis command/);
  const keyless = (source) => plain(whole(evalWithoutKey(engine, bytesOfString(source), [], 0)));
  assert.equal(keyless('return #KEYS'), 0n);
  assert.match(keyless(`return redis.call('get', 'k')`), /only one key/);
});

scripts('it can call MGET, MSET and MSETNX on its key', () => {
  const key = fresh();
  const call = (name, rest = '') => key.run('eval', `return redis.call('${name}', KEYS[1]${rest})`);
  assert.deepEqual(
    [call('mget'), call('msetnx', ', 1'), call('msetnx', ', 2'), call('mget')],
    [[null], 1n, 0n, ['1']],
  );
  assert.deepEqual([call('mset', ', 3'), call('mget')], ['+OK', ['3']]);
});

scripts('it has no files, process or bytecode, and leaves nothing for the next script', () => {
  for (const name of 'os io debug require dofile loadfile package print load'.split(' ')) {
    assert.match(value(`return ${name}`), /nonexistent global variable/, name);
  }
  assert.equal(value('return loadstring(string.dump(function() end)) == nil'), 1n);
  assert.match(value('x = 1'), /readonly table/);
  assert.equal(value(`rawset(_G, 'x', 1) getmetatable('').__index.len = nil return x`), 1n);
  assert.match(value('return x'), /nonexistent global variable 'x'/);
  assert.equal(value(`return ('ab'):len()`), 2n);
});

scripts('past a limit it is stopped, whatever it catches, and has written nothing', () => {
  const key = fresh({ stepsMax: 2_000_000, heapBytesMax: 24 << 20 });
  key.run('sadd', 'kept');
  const { state } = key;
  for (const [source, why] of [
    ['while true do pcall(function() while true do end end) end', /steps/],
    ['coroutine.wrap(function() while true do end end)()', /steps/],
    [`string.find(('a'):rep(200), ('a-'):rep(20) .. 'b')`, /steps/],
    [`while true do redis.pcall('scard', KEYS[1]) end`, /steps/],
    [`local s = 'x' for i = 1, 30 do s = s .. s end`, /steps|memory/],
  ]) {
    const reply = key.run('eval', `redis.call('sadd', KEYS[1], 'lost') ${source}`);
    assert.match(reply, why, source);
    assert.equal(key.state, state, source);
  }
  assert.deepEqual(key.run('eval', `return redis.call('smembers', KEYS[1])`), ['kept']);
  assert.match(value(`local s = 'x' for i = 1, 30 do s = s .. s end`), /bytes of memory/);
  assert.match(value('local function f() return 1 + f() end return f()'), /stack overflow/);
  assert.match(value('local t = {} t[1] = t return t'), /nested more than 64 deep/);
  assert.match(value(`local s = 'x' for i = 1, 22 do s = s .. s end return s`), /^-TOOLARGE/);
});

scripts('a script that is stopped takes back only its own changes of a transaction', () => {
  const key = fresh({ stepsMax: 1_000_000 });
  const stopped = (...calls) => [
    'eval',
    `local k = KEYS[1] ${calls.map((call) => `redis.call(${call})`).join(' ')} while true do end`,
  ];
  for (const [first, calls, last, expected] of [
    ['sadd a', [`'sadd', k, 'b'`, `'srem', k, 'a'`, `'smembers', k`], 'smembers', ['a']],
    ['sadd a', [`'del', k`, `'hset', k, 'f', 1`, `'hkeys', k`], 'smembers', ['a']],
    ['hset f 1', [`'hincrby', k, 'f', 1`, `'hset', k, 'f', 5, 'g', 6`], 'hgetall', ['f', '1']],
    ['hset f 1', [`'set', k, 1`, `'get', k`], 'hgetall', ['f', '1']],
    ['append ab', [`'append', k, 'c'`, `'append', k, 'd'`], 'get', 'ab'],
  ]) {
    const results = key.results([['del'], first.split(' '), stopped(...calls), [last]]).map(plain);
    assert.match(results[2], /steps/);
    assert.deepEqual([results[3], key.run(last)], [expected, expected]);
  }
});

scripts('what is done for it outside Lua is counted by its size', () => {
  const key = fresh();
  key.run('sadd', ...Array.from({ length: 1000 }, (_, at) => ''.padEnd(1000, `${at},,`)));
  const doubled = (text, times) => `local s = '${text}' for i = 1, ${times} do s = s .. s end`;
  for (const source of [
    `${doubled('/////', 21)} return #cjson.encode(s)`,
    `${doubled('{},', 20)} return #cjson.decode('[' .. s .. '1]')`,
    `${doubled('"', 23)} return #redis.call('ping', s)`,
    `${doubled('x', 20)} for i = 1, 30 do redis.call('sismember', KEYS[1], s) end`,
    `for i = 1, 30 do redis.call('sscan', KEYS[1], 0, 'match', '*b' .. i .. '*') end`,
  ]) {
    assert.match(String(key.run('eval', source)), /steps in commands and libraries/, source);
  }
  const members = `cjson.decode(cjson.encode(redis.call('smembers', KEYS[1])))`;
  assert.equal(key.run('eval', `return #${members}`), 1000n);
});

scripts('nothing that it has handled stays in the memory of the interpreter', () => {
  const { Instance } = WebAssembly;
  let memory;
  const key = fresh({ stepsMax: 1_000_000 });
  WebAssembly.Instance = function (...args) {
    const instance = new Instance(...args);
    memory = Object.values(instance.exports).find((each) => each instanceof WebAssembly.Memory);
    return instance;
  };
  try {
    key.run('eval', 'return');
  } finally {
    WebAssembly.Instance = Instance;
  }
  const before = Buffer.from(new Uint8Array(memory.buffer));
  for (const end of ['return', 'error(s)', 'while true do end']) {
    key.run('eval', `local s = ARGV[1]:rep(10000):gsub('^.+', string.upper) ${end}`, 'secret');
    assert.ok(before.equals(Buffer.from(memory.buffer)), end);
  }
});

scripts('a first line may name the language, and forbid writes', () => {
  const key = fresh();
  assert.equal(key.run('eval', `#!lua\nreturn redis.call('incr', KEYS[1])`), 1n);
  const reading = (name) =>
    `#!lua flags=allow-oom,no-writes\nreturn redis.call('${name}', KEYS[1])`;
  assert.match(key.run('eval', reading('incr')), /^-ERR Write commands are not allowed/);
  assert.equal(key.run('eval', reading('get')), '1');
  assert.match(engine.check(bytesOfString('#!js\n')).text, /^ERR Unexpected engine/);
});

scripts.run();
