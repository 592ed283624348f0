/** The commands of OPERATE, the results of OPERATED, and the content of typed keys (protocol.md). */
import { CoterieError } from '../core/base/errors.ts';
import { byteString } from '../core/base/ids.ts';
import { isBytes } from '../core/base/realms.ts';
import type { Command } from '../core/datatypes/operation.ts';
import type { Result } from '../core/datatypes/results.ts';
import { ARGUMENTS_MAX, COMMANDS_MAX } from './client-messages.ts';
import type { TypedContent } from './client-messages.ts';
import { badArgument, bytesListAt, textAt } from './fields.ts';

const NAME = /^[a-z]{1,32}$/;
/** The levels of lists that fit into a message of 8 levels, with an integer in the innermost. */
const LISTS_MAX = 5;
const TOO_DEEP = `TOOLARGE the command ran, but its result has more than ${LISTS_MAX} levels`;

/** Reads `[[name, argument, …], …]`. Throws CoterieError BAD_ARGUMENT or VALUE_TOO_LARGE. */
export const commandsOf = (list: unknown): readonly Command[] => {
  if (!Array.isArray(list) || list.length === 0 || list.length > COMMANDS_MAX) {
    throw badArgument('the commands', `an array of 1 to ${COMMANDS_MAX}`, list);
  }
  let count = 0;
  return list.map((command: unknown): Command => {
    const [name, ...args] = Array.isArray(command) ? command : [];
    if (typeof name !== 'string' || !NAME.test(name)) {
      throw badArgument('a command', 'an array that begins with a name in lower case', command);
    }
    count += args.length;
    if (count <= ARGUMENTS_MAX) return { name, args: bytesListAt([args], 0, 'the arguments') };
    throw new CoterieError(
      'VALUE_TOO_LARGE',
      `an operation must have at most ${ARGUMENTS_MAX} arguments`,
    );
  });
};

/** Integers are decimal text, since those of a message end at 2^53. */
export const itemOfResult = (result: Result): unknown =>
  isDeeperThan(LISTS_MAX, result) ? ['error', TOO_DEEP] : itemOf(result);

const isDeeperThan = (levels: number, result: Result): boolean => {
  if (result === null || typeof result === 'bigint' || !('items' in result)) return false;
  return levels === 0 || result.items.some((item) => isDeeperThan(levels - 1, item));
};

const itemOf = (result: Result): unknown => {
  if (typeof result === 'bigint') return ['integer', String(result)];
  if (result === null || isBytes(result)) return result;
  return 'text' in result ? [result.type, result.text] : [result.type, ...result.items.map(itemOf)];
};

/** Throws CoterieError on a wrong shape. */
export const resultOf = (item: unknown): Result => {
  if (item === null || isBytes(item)) return item;
  const [type, ...rest] = Array.isArray(item) ? item : [];
  if (type === 'array' || type === 'set' || type === 'map') {
    return { type, items: rest.map(resultOf) };
  }
  const text = textAt(rest, 0, 'a result');
  if (type === 'status' || type === 'error') return { type, text };
  if (type === 'integer' && /^-?\d{1,40}$/.test(text)) return BigInt(text);
  throw badArgument('a result', 'a known kind', item);
};

/** The field `content` of a value or a row, if it has one. Throws CoterieError on a wrong shape. */
export const contentIn = (item: unknown): { readonly content: TypedContent } | undefined => {
  if (item === undefined) return undefined;
  const [type, ...items] = Array.isArray(item) ? item : [];
  return { content: contentOfResult(type === 'integer' ? resultOf(item) : { type, items }) };
};

/** Of an integer, or of the entries of a collection of `type`. Throws CoterieError on all else. */
export const contentOfResult = (
  result: Result,
  type: unknown = (result as { type?: unknown })?.type,
): TypedContent => {
  if (typeof result === 'bigint') return { type: 'counter', value: result };
  const items = bytesListAt([(result as { items?: unknown })?.items], 0, 'a collection');
  if (type === 'set') return { type, members: items };
  if (type === 'list') return { type, elements: items };
  if ((type !== 'map' && type !== 'sorted-set') || items.length % 2 !== 0) {
    throw badArgument('a map', 'pairs', result);
  }
  const fields: (readonly [Uint8Array, Uint8Array])[] = [];
  for (let at = 0; at < items.length; at += 2) fields.push([items[at]!, items[at + 1]!]);
  if (type === 'map') return { type, fields };
  return { type, scores: fields.map(([member, score]) => [member, scoreOf(score)]) };
};

/** Reads a score as a node prints it. */
export const scoreOf = (text: Uint8Array): number =>
  Number(byteString(text).replace('inf', 'Infinity'));
