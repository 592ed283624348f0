/** For each type of key: the commands of its changes, and how its value tells which it holds. */
import { isBytes } from '../../core/base/realms.ts';
import type { ArrayResult } from '../../core/datatypes/commands/spec.ts';
import type { Result } from '../../core/datatypes/results.ts';
import type { ValueType } from '../checkers/command-results.ts';
import type { Change, View } from '../checkers/typed-keys.ts';

export type Dialect = {
  /** The kinds of change to draw from, besides deletes and expiries. */
  readonly kinds: readonly Change['kind'][];
  readonly read: string;
  /** Without the key. A `~` stands for the padding of the seed. */
  readonly commandOf: (change: Change) => string;
  /** Undefined if the value does not tell the changes. */
  readonly viewOf?: (result: Result) => View;
  /** Set if a model of this type judges each command. */
  readonly modelledAs?: ValueType;
};

/** An increment is a power of four, so that the digits of a sum count each, and 64 bits hold them. */
export const CHANGES_MAX = 26;
const BASE_UNIT = 4n ** BigInt(CHANGES_MAX);

const SHARED = 'shared';

const amountOf = (id: number): bigint => 4n ** BigInt(id);

/** The string of a `set` change: an integer above all increments. */
export const stringOf = (id: number): string => `${BigInt(id + 1) * BASE_UNIT}`;

const textOf = (result: Result): string =>
  isBytes(result) ? new TextDecoder().decode(result) : '';

const itemsOf = (result: Result): readonly Result[] => (result as ArrayResult).items;

const textsOf = (result: Result): readonly string[] => itemsOf(result).map(textOf);

const counterView = (result: Result): View => {
  const total = BigInt(textOf(result));
  // No change has this id, so a negative total counts as invented.
  if (total < 0n) return { added: [-1] };
  const added = Array.from({ length: CHANGES_MAX }, (_, id) =>
    Array.from({ length: Number((total / amountOf(id)) % 4n) }, () => id),
  ).flat();
  return { added, base: total < BASE_UNIT ? undefined : Number(total / BASE_UNIT) - 1 };
};

const idsIn = (names: readonly string[]): readonly number[] =>
  names.filter((name) => name !== SHARED).map((name) => Number.parseInt(name, 10));

const anyType = ({ kind, id, expiresAt }: Change): string => {
  if (kind === 'set') return `set ${stringOf(id)}`;
  return kind === 'delete' ? 'del' : `pexpireat ${expiresAt}`;
};

const COUNTER: Dialect = {
  kinds: ['add'],
  read: 'get',
  commandOf: (it) => (it.kind === 'add' ? `incrby ${amountOf(it.id)}` : anyType(it)),
  viewOf: counterView,
};

const SET: Dialect = {
  kinds: ['add', 'add', 'remove'],
  read: 'smembers',
  commandOf: (it) => {
    if (it.kind === 'add') return `sadd ${it.id}~ ${SHARED}`;
    return it.kind === 'remove' ? `srem ${SHARED}` : anyType(it);
  },
  viewOf: (result) => ({ added: idsIn(textsOf(result)), shared: textsOf(result).includes(SHARED) }),
};

const MAP: Dialect = {
  kinds: SET.kinds,
  read: 'hgetall',
  commandOf: (it) => {
    if (it.kind === 'add') return `hset ${it.id} 1~ ${SHARED} ${it.id}`;
    return it.kind === 'remove' ? `hdel ${SHARED}` : anyType(it);
  },
  viewOf: (result) => {
    const texts = textsOf(result);
    const at = texts.indexOf(SHARED);
    const names = texts.filter((_, index) => index % 2 === 0);
    return { added: idsIn(names), shared: at >= 0 && Number(texts[at + 1]) };
  },
};

/** Its reads go through the ranking, so they also show whether merges have kept that right. */
const SORTED_SET: Dialect = {
  ...MAP,
  read: 'zrange 0 -1 withscores',
  commandOf: (it) => {
    if (it.kind === 'add') return `zadd ${it.id % 5} ${it.id}~ ${it.id} ${SHARED}`;
    return it.kind === 'remove' ? `zrem ${SHARED}` : anyType(it);
  },
};

/** Two members of a sorted set whose scores count. A float holds their sums exactly. */
const SCORES: Dialect = {
  kinds: COUNTER.kinds,
  read: SORTED_SET.read,
  commandOf: (it) => {
    if (it.kind === 'add') return `zincrby ${amountOf(it.id)} m${it.id % 2}`;
    return it.kind === 'delete' && it.id % 2 === 0 ? 'zpopmax 2' : anyType(it);
  },
  viewOf: (result) => ({
    added: itemsOf(result).flatMap((score, at) => (at % 2 === 0 ? [] : counterView(score).added)),
  }),
};

const LIST: Dialect = {
  kinds: SET.kinds,
  read: 'lrange 0 -1',
  commandOf: (it) => {
    if (it.kind === 'add') return `${it.id % 2 === 0 ? 'lpush' : 'rpush'} ${it.id}~ ${SHARED}`;
    if (it.kind === 'remove') return `lrem 0 ${SHARED}`;
    return it.kind === 'delete' && it.id % 2 === 0 ? `lpop ${2 * CHANGES_MAX}` : anyType(it);
  },
  viewOf: (result) => ({ ...SET.viewOf!(result), isOrdered: true }),
};

export const DIALECTS = {
  counter: COUNTER,
  /** A counter that is also given bases. */
  rebased: { ...COUNTER, kinds: ['add', 'add', 'add', 'add', 'add', 'add', 'set'] },
  /** A counter in a field of a map. */
  field: {
    ...COUNTER,
    read: 'hget n',
    commandOf: (it) => {
      if (it.kind === 'add') return `hincrby n ${amountOf(it.id)}`;
      return it.kind === 'delete' && it.id % 2 === 0 ? 'hdel n' : anyType(it);
    },
  },
  set: SET,
  map: MAP,
  sorted: SORTED_SET,
  scores: SCORES,
  list: LIST,
  session: { ...COUNTER, kinds: ['set', 'touch', 'touch', 'touch', 'touch', 'delete'] },
  /** A set whose short lifetimes are often extended. */
  renewed: { ...SET, kinds: ['add', 'add', 'expire', 'touch'] },
  /** A counter that begins with a long lifetime, which is cut short or deleted with it. */
  limiter: {
    ...COUNTER,
    kinds: ['set', 'set', 'add', 'add', 'add', 'delete', 'expire'],
    commandOf: (it) => COUNTER.commandOf(it) + (it.kind === 'set' ? ' ex 86400' : ''),
  },
  mixed: {
    kinds: ['add', 'add', 'add', 'set', 'delete'],
    read: 'type',
    commandOf: (it) => [COUNTER, SET, MAP, SCORES, LIST][it.id % 5]!.commandOf(it),
  },
} as const satisfies Readonly<Record<string, Dialect>>;
