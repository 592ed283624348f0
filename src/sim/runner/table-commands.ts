/** Draws commands from the command table, with arguments that suit the type of a key. */
import { COMMANDS } from '../../core/datatypes/commands/table.ts';
import type { Random } from '../../ports/random.ts';
import type { ValueType } from '../checkers/command-results.ts';
import { demand } from '../runtime/invariants.ts';
import { pick } from '../runtime/random.ts';
import { someOf } from '../world/swarm.ts';
import type { Dialect } from './typed-commands.ts';

/**
 * This table has the arguments of every command, by the type that it is for. NAME is one of a few
 * members or fields, INT a small integer, and MS or SECONDS a time of the wall clock that is about
 * to come.
 */
const ARGUMENTS: Readonly<Record<ValueType | 'any', Readonly<Record<string, string>>>> = {
  any: {
    del: '',
    unlink: '',
    exists: '',
    touch: '',
    type: '',
    memory: '',
    noplain: '',
    keyversion: '',
    expire: 'INT',
    pexpire: 'INT00 gt',
    expireat: 'SECONDS nx',
    pexpireat: 'MS',
    persist: '',
    ttl: '',
    pttl: '',
    expiretime: '',
    pexpiretime: '',
    eval: 'return',
    evalro: 'return',
  },
  string: {
    set: 'INT xx get keepttl',
    setex: 'INT INT',
    psetex: 'INT00 INT',
    setnx: 'INT',
    getset: 'INT',
    get: '',
    getdel: '',
    getex: 'px INT00',
    append: 'INT',
    strlen: '',
    getrange: '0 INT',
    substr: '-INT -1',
    setrange: '0 INT',
    incr: '',
    decr: '',
    incrby: 'INT',
    decrby: 'INT',
    incrbyfloat: 'INT',
  },
  map: {
    hset: 'NAME INT NAME INT NAME INT',
    hmset: 'NAME INT',
    hsetnx: 'NAME INT',
    hincrby: 'NAME INT',
    hincrbyfloat: 'NAME INT',
    hdel: 'NAME NAME',
    hget: 'NAME',
    hmget: 'NAME NAME',
    hexists: 'NAME',
    hstrlen: 'NAME',
    hlen: '',
    hkeys: '',
    hvals: '',
    hgetall: '',
    hscan: '0 match INT*',
    hrandfield: '-INT withvalues',
  },
  set: {
    sadd: 'NAME NAME NAME',
    srem: 'NAME NAME',
    spop: '2',
    scard: '',
    smembers: '',
    sismember: 'NAME',
    smismember: 'NAME NAME',
    sscan: '0',
    srandmember: 'INT',
  },
  'sorted-set': {
    zadd: 'ch INT NAME INT NAME INT NAME',
    zincrby: 'INT NAME',
    zrem: 'NAME NAME',
    zpopmin: '2',
    zpopmax: '',
    zremrangebyrank: 'INT INT',
    zremrangebyscore: '(INT INT',
    zremrangebylex: '[NAME (NAME',
    zcard: '',
    zscore: 'NAME',
    zmscore: 'NAME NAME',
    zrank: 'NAME withscore',
    zrevrank: 'NAME',
    zcount: 'INT +inf',
    zlexcount: '- [NAME',
    zrange: 'INT -inf byscore rev limit 1 INT',
    zrevrange: '0 INT withscores',
    zrangebyscore: '-inf INT',
    zrevrangebyscore: '+inf (INT',
    zrangebylex: '(NAME +',
    zrevrangebylex: '[NAME -',
    zscan: '0',
    zrandmember: 'INT withscores',
  },
  list: {
    rpush: 'NAME NAME NAME',
    lpush: 'NAME NAME',
    rpushx: 'NAME',
    lpushx: 'NAME',
    lpop: '',
    rpop: '2',
    ltrim: '1 INT',
    lrem: '-2 NAME',
    llen: '',
    lindex: '-INT',
    lrange: 'INT -2',
    lpos: 'NAME rank -1 count 0',
  },
};

/** Each type has a command that fills a key, and one that reads its whole value. */
const TYPES: Readonly<Record<ValueType, { readonly fill: string; readonly read: string }>> = {
  string: { fill: 'incrby', read: 'get' },
  map: { fill: 'hset', read: 'hgetall' },
  set: { fill: 'sadd', read: 'smembers' },
  'sorted-set': { fill: 'zadd', read: 'zrange 0 -1 withscores' },
  list: { fill: 'rpush', read: 'lrange 0 -1' },
};

/** This share of the commands fills the key, whatever else is drawn. */
const FILL_SHARE = 0.4;

/** Throws InvariantBroken for a command that `ARGUMENTS` lacks. */
const typeOfCommand = (name: string): ValueType | 'any' => {
  const [type] = Object.entries(ARGUMENTS).find(([, names]) => name in names) ?? [];
  demand(type !== undefined, 'no crash', '', () => `table-commands.ts lacks the command ${name}`);
  return type as ValueType | 'any';
};

/** Random integer arguments go up to this, so a SETEX lasts at most this many seconds. */
export const ARGUMENT_MAX = 9;

/** Returns the command `name` with random arguments, and without its key. */
export const lineOf = (name: string, random: Random, expiresAt: number): string => {
  const form = ARGUMENTS[typeOfCommand(name)][name]!;
  const args = form
    .replaceAll('NAME', () => `${random.integer(20)}~`)
    .replaceAll('INT', () => `${1 + random.integer(ARGUMENT_MAX)}`)
    .replaceAll('MS', `${expiresAt}`)
    .replaceAll('SECONDS', `${Math.ceil(expiresAt / 1000)}`);
  return `${name} ${args}`.trim();
};

/** Returns the dialect of one key, with about half of the commands that its type has. */
export const tableDialect = (random: Random): Dialect => {
  const type = pick(random, Object.keys(TYPES) as ValueType[]);
  const namesOf = (wanted: ValueType | 'any'): readonly string[] =>
    [...COMMANDS.keys()].filter((name) => typeOfCommand(name) === wanted);
  const names = [...someOf(random, namesOf(type)), pick(random, namesOf('any'))];
  const { fill, read } = TYPES[type];
  return {
    // This kind gives each change a time of expiry, for the commands that need one.
    kinds: ['expire'],
    read,
    modelledAs: type,
    commandOf: ({ expiresAt }) =>
      lineOf(random.fraction() < FILL_SHARE ? fill : pick(random, names), random, expiresAt),
  };
};
