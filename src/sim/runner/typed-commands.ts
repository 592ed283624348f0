/** For each type of key: the commands of its changes, and how its value tells which it holds. */
import type { Result } from '../../core/datatypes/results.ts';
import type { Change, View } from '../checkers/typed-keys.ts';

export type Dialect = {
  /** The kinds of change to draw from, besides deletes and expiries. */
  readonly kinds: readonly Change['kind'][];
  readonly read: string;
  /** Without the key. */
  readonly commandOf: (change: Change) => string;
  /** Undefined for a key whose changes give it different types. */
  readonly viewOf?: (result: Result) => View;
};

/** An increment is a power of four, so that the digits of a sum count each, and 64 bits hold them. */
export const CHANGES_MAX = 26;
const BASE_UNIT = 4n ** BigInt(CHANGES_MAX);

const SHARED = 'shared';

const amountOf = (id: number): bigint => 4n ** BigInt(id);

/** The string of a `set` change: an integer above all increments. */
export const stringOf = (id: number): string => `${BigInt(id + 1) * BASE_UNIT}`;

const textOf = (result: Result): string =>
  result instanceof Uint8Array ? new TextDecoder().decode(result) : '';

const textsOf = (result: Result): readonly string[] =>
  (result as { readonly items: readonly Result[] }).items.map(textOf);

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
  names.filter((name) => name !== SHARED).map(Number);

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
    if (it.kind === 'add') return `sadd ${it.id} ${SHARED}`;
    return it.kind === 'remove' ? `srem ${SHARED}` : anyType(it);
  },
  viewOf: (result) => ({ added: idsIn(textsOf(result)), shared: textsOf(result).includes(SHARED) }),
};

const MAP: Dialect = {
  kinds: SET.kinds,
  read: 'hgetall',
  commandOf: (it) => {
    if (it.kind === 'add') return `hset ${it.id} 1 ${SHARED} ${it.id}`;
    return it.kind === 'remove' ? `hdel ${SHARED}` : anyType(it);
  },
  viewOf: (result) => {
    const texts = textsOf(result);
    const at = texts.indexOf(SHARED);
    const names = texts.filter((_, index) => index % 2 === 0);
    return { added: idsIn(names), shared: at >= 0 && Number(texts[at + 1]) };
  },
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
  session: { ...COUNTER, kinds: ['set', 'touch', 'touch', 'touch', 'touch', 'delete'] },
  /** A set whose short lifetimes are often extended. */
  renewed: { ...SET, kinds: ['add', 'add', 'expire', 'touch'] },
  mixed: {
    kinds: ['add', 'add', 'add', 'set', 'delete'],
    read: 'type',
    commandOf: (it) => [COUNTER, SET, MAP][it.id % 3]!.commandOf(it),
  },
} as const satisfies Readonly<Record<string, Dialect>>;
