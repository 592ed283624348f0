/** What the table holds for each command, and how commands read their arguments. */
import { byteString } from '../../base/ids.ts';
import type { Draft } from '../draft.ts';
import { integerIn } from '../integers.ts';
import type { Environment } from '../operation.ts';
import { CommandError, NO_INTEGER, TOO_LARGE, bytesIn } from '../results.ts';
import type { Result } from '../results.ts';

/** The release whose replies the supported commands give. Clients choose commands by it. */
export const REDIS_VERSION = '7.2.0';

export type Args = readonly Uint8Array[];

export type CommandSpec = {
  /** How many arguments follow the key. */
  readonly argsMin: number;
  readonly argsMax: number;
  readonly isWrite: boolean;
  /** May throw a CommandError, but only before it has changed the draft. */
  run(draft: Draft, args: Args, environment: Environment): Result;
};

export type CommandSpecs = Readonly<Record<string, CommandSpec>>;

/** Exactly so many arguments, or at least so many. */
type Arity = number | { readonly atLeast: number };

const specOf =
  (isWrite: boolean) =>
  (arity: Arity, run: CommandSpec['run']): CommandSpec =>
    typeof arity === 'number'
      ? { argsMin: arity, argsMax: arity, isWrite, run }
      : { argsMin: arity.atLeast, argsMax: Infinity, isWrite, run };

export const reading = specOf(false);
export const writing = specOf(true);

export const SYNTAX_ERROR = 'ERR syntax error';

export const wrongArity = (name: string): string =>
  `ERR wrong number of arguments for '${name}' command`;

export const integerOf = (arg: Uint8Array): bigint => {
  const value = integerIn(arg);
  if (value === undefined) throw new CommandError(NO_INTEGER);
  return value;
};

const OPTION_BYTES_MAX = 128;

/** The name of an option, in lower case. */
export const optionOf = (arg: Uint8Array): string =>
  byteString(arg.subarray(0, OPTION_BYTES_MAX)).toLowerCase();

export const namesOf = (args: Args): string[] => args.map((arg) => byteString(arg));

/** For a result that the size of the key does not bound. */
export const bounded = ({ limits: { resultBytesMax } }: Draft, result: Result): Result => {
  if (bytesIn(result) <= resultBytesMax) return result;
  throw new CommandError(`${TOO_LARGE} a reply has at most ${resultBytesMax} bytes`);
};

export const flagOf = (isSo: boolean): bigint => (isSo ? 1n : 0n);
