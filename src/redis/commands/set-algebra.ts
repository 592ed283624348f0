/** SUNION, SINTER, SDIFF and SINTERCARD. Each reads its sets whole, as a batch, and combines them here. */
import { bytesOfString } from '../../core/base/ids.ts';
import { SYNTAX_ERROR, namesOf, optionOf } from '../../core/datatypes/commands/spec.ts';
import type { Args } from '../../core/datatypes/commands/spec.ts';
import { integerIn } from '../../core/datatypes/integers.ts';
import { isError } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { manyKeysCommand } from './key-commands.ts';
import { failing } from './plan.ts';
import type { PortCommand, PortCommands } from './plan.ts';
import { itemsOf } from './reply-shapes.ts';

/** It may change `members`. */
type Combine = (members: Set<string>, other: readonly string[]) => Set<string>;

const union: Combine = (members, other) => other.reduce((all, each) => all.add(each), members);

const intersection: Combine = (members, other) =>
  new Set(other.filter((each) => members.has(each)));

const difference: Combine = (members, other) => {
  for (const each of other) members.delete(each);
  return members;
};

const setOf = (members: ReadonlySet<string>): Result => ({
  type: 'set',
  items: [...members].map(bytesOfString),
});

const combining = (combine: Combine, reply = setOf): PortCommand =>
  manyKeysCommand('smembers', (results) => {
    const error = results.find(isError);
    if (error !== undefined) return error;
    const [first, ...others] = results.map((each) => namesOf(itemsOf(each) as Args));
    return reply(others.reduce(combine, new Set(first)));
  });

const intersectionSize: PortCommand['plan'] = ([amount, ...args], connection) => {
  const count = Number(integerIn(amount!) ?? 0);
  if (count < 1) return failing('ERR numkeys should be greater than 0');
  if (count > args.length)
    return failing("ERR Number of keys can't be greater than number of args");
  let limit = 0;
  for (let at = count; at < args.length; at += 2) {
    if (optionOf(args[at]!) !== 'limit' || at + 1 === args.length) return failing(SYNTAX_ERROR);
    limit = Number(integerIn(args[at + 1]!) ?? -1);
    if (limit < 0) return failing("ERR LIMIT can't be negative");
  }
  const command = combining(intersection, ({ size }) => BigInt(Math.min(size, limit || size)));
  return command.plan(args.slice(0, count), connection);
};

export const SET_ALGEBRA_COMMANDS: PortCommands = {
  sunion: combining(union),
  sinter: combining(intersection),
  sdiff: combining(difference),
  sintercard: {
    argsMin: 2,
    argsMax: Infinity,
    flags: ['readonly', 'movablekeys'],
    plan: intersectionSize,
  },
};
