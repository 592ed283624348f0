/**
 * Judges any command by a model: a new key with the same value, which has neither segments nor a
 * history of merges. What the commands do to such a key is tested against Redis elsewhere.
 */
import { byteString, keyOfText } from '../../core/base/ids.ts';
import { isBytes } from '../../core/base/realms.ts';
import type { Datatype } from '../../core/datatypes/content.ts';
import { EXPIRY_COMMANDS } from '../../core/datatypes/commands/expiries.ts';
import { RANDOM_COMMANDS } from '../../core/datatypes/commands/random-picks.ts';
import { NO_LIMITS } from '../../core/datatypes/limits.ts';
import { applyOperations } from '../../core/datatypes/operation.ts';
import type { Command } from '../../core/datatypes/operation.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { EMPTY_STATE } from '../../core/datatypes/state.ts';
import { demand } from '../runtime/invariants.ts';

export type ValueType = Exclude<Datatype, 'none'>;

const ID = '0'.repeat(16);
const WRITE = { nowMs: 0, id: ID, writer: ID, mark: ID, limits: NO_LIMITS };
const ENVIRONMENT = { key: keyOfText('model'), random: { integer: (): number => 0 } };

/** These commands depend on the clock, on chance or on the form in which the key is stored. */
const UNJUDGED: ReadonlySet<string> = new Set([
  ...Object.keys({ ...EXPIRY_COMMANDS, ...RANDOM_COMMANDS }),
  'memory',
  'noplain',
  'keyversion',
]);

/** These commands list entries in any order. The number says how many items make one entry. */
const UNORDERED: Readonly<Record<string, number>> = {
  smembers: 1,
  sscan: 1,
  hkeys: 1,
  hvals: 1,
  hgetall: 2,
  hscan: 2,
  zscan: 2,
};

const FILLED_BY: Readonly<Record<ValueType, string>> = {
  string: 'set',
  map: 'hset',
  set: 'sadd',
  'sorted-set': 'zadd',
  list: 'rpush',
};

/**
 * `value` is the whole value that the key `name` had when `commands` gave `results`.
 * Throws InvariantBroken.
 */
export const checkResults = (
  name: string,
  type: ValueType,
  value: Result,
  commands: readonly Command[],
  results: readonly Result[],
): void => {
  if (commands.some((command) => UNJUDGED.has(command.name))) return;
  const items = leavesOf(value).filter((leaf) => isBytes(leaf));
  // A reply has each member before its score, and ZADD has them the other way round.
  const fill = { name: FILLED_BY[type], args: type === 'sorted-set' ? items.toReversed() : items };
  const operations = [[fill], commands].map((each) => ({ commands: each, stopsAtError: false }));
  const expected = applyOperations(EMPTY_STATE, operations, WRITE, ENVIRONMENT).results[1]!;
  for (const [at, { name: command }] of commands.entries()) {
    const [got, wanted] = [results[at]!, expected[at]!].map((it) => textOf(it, command));
    demand(got === wanted, 'commands agree with the value', name, () =>
      `${command} gave ${got}, not ${wanted}`.replaceAll(/_{4,}/g, '~'),
    );
  }
};

type Leaf = Exclude<Result, { readonly items: unknown }>;

const leavesOf = (result: Result): readonly Leaf[] =>
  result instanceof Object && 'items' in result ? result.items.flatMap(leavesOf) : [result];

const textOf = (result: Result, command: string): string => {
  const texts = leavesOf(result).map((leaf) => {
    if (isBytes(leaf)) return byteString(leaf);
    return leaf instanceof Object ? leaf.text : `${leaf}`;
  });
  const width = UNORDERED[command];
  if (width === undefined) return `[${texts.join()}]`;
  const cursor = command.endsWith('scan') ? texts.splice(0, 1) : [];
  const entries = texts.flatMap((_, at) =>
    at % width === 0 ? texts.slice(at, at + width).join('=') : [],
  );
  return `[${[...cursor, ...entries.toSorted()].join()}]`;
};
