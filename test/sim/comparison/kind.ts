/** What a kind of call is, and how its results are judged. */
import type { Client } from '../../../src/client/api/client.ts';
import type { KeyInput } from '../../../src/client/calls/inputs.ts';
import type { ConnectOptions } from '../../../src/client/calls/options.ts';
import type { RedisPool } from '../latency/redis-pool.ts';

/** The program that makes the calls of one kind. */
export type Application = {
  /** A client of the first node, which no other kind uses. */
  readonly db: Client;
  /** Another program's client, of the second node. */
  readonly rival: Client;
  /** Returns one more client of the first node. */
  readonly connect: (options?: ConnectOptions) => Client;
  /** The token of the situation, if it has one. */
  readonly token: string | undefined;
  /** The Redis port of the first node, without and with `redisSentinel`. */
  readonly redis: RedisPool;
  readonly sentinel: RedisPool;
  /** Pads a word to the situation's size of values. Results and states are judged without padding. */
  readonly value: (word: string) => string;
  readonly sleep: (ms: number) => Promise<void>;
};

/** The state of a key before the fault, and how another client writes it. */
export type Given = {
  readonly state: string;
  readonly write: (app: Application, key: KeyInput) => Promise<unknown>;
};

export type Ended = {
  readonly result?: unknown;
  readonly error?: { readonly code?: string; readonly outcome?: string };
  readonly prepared: unknown;
  /** The state of each key of the call, once all is quiet. */
  readonly states: readonly string[];
};

/** Each call gets a `name` of its own, which is also its key unless the kind has `keys`. */
export type Kind = {
  readonly keys?: (name: string) => readonly KeyInput[];
  /** Without it, the keys are absent. */
  readonly given?: Given;
  /** Runs before the fault. Its result is passed to `call` and `check`. */
  readonly prepare?: (app: Application, name: string, index: number) => unknown;
  readonly call: (app: Application, name: string, prepared) => Promise<unknown>;
  /** What the call must resolve to, if that matters. */
  readonly result?: unknown;
  /** The state in which a successful call leaves each key. Default: as it was. */
  readonly leaves?: string;
  /** Returns the name of a wrong result, if any. It replaces the check of `leaves`. */
  readonly check?: (ended: Ended) => string | false | undefined;
  /** Replaces `stateOf`. */
  readonly read?: (app: Application, key: KeyInput) => Promise<string>;
  /** When each call starts, from the start of the fault. Default: `STARTS_MS`. */
  readonly startsMs?: readonly number[];
};

const spread = (count: number, fromMs: number, toMs: number): number[] =>
  Array.from({ length: count }, (_, at) => fromMs + (at * (toMs - fromMs)) / count);

/** The first calls meet the fault before any node has noticed it. */
export const STARTS_MS: readonly number[] = [...spread(12, 0, 60), ...spread(24, 60, 2060)];

/** For a call that reads every key of the cluster, and so costs as much as hundreds of others. */
export const FEW_STARTS_MS: readonly number[] = [5, 1000];

export const ABSENT = 'absent';

export const PUT: Given = {
  state: 'old',
  write: ({ db, value }, key) => db.put(key, value('old')),
};
export const SET: Given = {
  state: 'old',
  write: ({ db, value }, key) => db.set(key, value('old')),
};

export const several = (name: string): string[] => ['a', 'b', 'c'].map((it) => `${name}:${it}`);

export const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

/** Returns a key's state as text, such as `absent`, `new|old`, `set a b` or `old, expiring`. */
export const stateOf = async ({ db }: Application, key: KeyInput): Promise<string> => {
  const { values, content, expiresAtMs } = await db.get(key, { typed: true, r: 3 });
  const isCollection = content !== undefined && content.type !== 'counter';
  const words = (items): string[] =>
    items.flat().map((item) => (typeof item === 'number' ? String(item) : textOf(item)));
  const state = isCollection
    ? [content.type, ...words(Object.values(content).find(Array.isArray))].join(' ')
    : words(values).sort().join('|') || ABSENT;
  return expiresAtMs === undefined ? state : `${state}, expiring`;
};

/** A refused condition must not take effect, whatever its outcome says. */
export const isRefusal = (error: Ended['error']): boolean =>
  error?.code === 'CONDITION_NOT_MET' || error?.outcome === 'refused';

const wrongStateOf = (kind: Kind, { error, states }: Ended): string | undefined => {
  const before = kind.given?.state ?? ABSENT;
  const after = kind.leaves ?? before;
  if (states.some((state) => state !== before && state !== after)) return 'wrong state';
  if (before === after) return undefined;
  if (error === undefined) return states.includes(before) ? 'lost write' : undefined;
  // The error of a call with several keys does not speak for all of them.
  const isApplied = states.length === 1 && states[0] === after;
  return isApplied && isRefusal(error) ? 'refused write applied' : undefined;
};

/** Returns the names of all that is wrong with a call. */
export const wrongsOf = (kind: Kind, ended: Ended): string[] => {
  const isAnswered = ended.error === undefined && 'result' in kind;
  return [
    isAnswered && JSON.stringify(ended.result) !== JSON.stringify(kind.result) && 'wrong answer',
    kind.check === undefined ? wrongStateOf(kind, ended) : kind.check(ended),
  ].filter(Boolean);
};
