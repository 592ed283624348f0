/** Commands that name their keys. One of several keys is a batch: an operation for each key. */
import { KEY_BYTES_MAX, keyOfBytes } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { DATA_COMMANDS } from '../../core/datatypes/commands/data.ts';
import { SYNTAX_ERROR, optionOf, wrongArity } from '../../core/datatypes/commands/spec.ts';
import type { Args } from '../../core/datatypes/commands/spec.ts';
import type { CommandSpec } from '../../core/datatypes/commands/table.ts';
import { integerIn } from '../../core/datatypes/integers.ts';
import type { Command } from '../../core/datatypes/operation.ts';
import { CommandError, NO_INTEGER, OK, WRONG_TYPE, isError } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { UNKNOWN, errorOf, partlyApplied } from '../requests/failures.ts';
import { arrayOf, failing, local, unknownSubcommand } from './plan.ts';
import type { Plan, PortCommand, PortCommands } from './plan.ts';
import { REPLY_SHAPES } from './reply-shapes.ts';

type Results = readonly (readonly Result[])[];

export const keyOf = (bytes: Uint8Array): Key => {
  if (bytes.length > 0 && bytes.length <= KEY_BYTES_MAX) return keyOfBytes(bytes);
  throw new CommandError(`ERR a key has 1 to ${KEY_BYTES_MAX} bytes, found ${bytes.length}`);
};

export const onOneKey = (key: Uint8Array, command: Command, reply = onlyResult): Plan => ({
  type: 'keys',
  parts: [{ key: keyOf(key), commands: [command] }],
  reply,
});

const onlyResult = (results: Results): Result => results[0]![0]!;

const oneKeyCommand = (name: string, { argsMin, argsMax, isWrite }: CommandSpec): PortCommand => {
  const shape = REPLY_SHAPES[name];
  return {
    argsMin: argsMin + 1,
    argsMax: argsMax + 1,
    flags: [isWrite ? 'write' : 'readonly'],
    keys: [1, 1, 1],
    plan: (words, connection) => {
      const args = words.slice(1);
      return onOneKey(
        words[0]!,
        { name, args },
        shape && ((results) => shape(onlyResult(results), args, connection.protocol)),
      );
    },
  };
};

/** Runs the command `name`, without arguments, on each of the keys. */
export const manyKeysCommand = (
  name: string,
  reply: (results: Result[]) => Result,
): PortCommand => {
  const commands = [{ name, args: [] }];
  return {
    argsMin: 1,
    argsMax: Infinity,
    flags: [DATA_COMMANDS.get(name)!.isWrite ? 'write' : 'readonly'],
    keys: [1, -1, 1],
    plan: (args) => ({
      type: 'keys',
      parts: args.map((key) => ({ key: keyOf(key), commands })),
      reply: (results) => reply(results.flat()),
    }),
  };
};

/** The error of a batch of writes. It is a refusal only if every key was refused. */
const writeErrorIn = (results: readonly Result[]): Result | undefined => {
  const errors = results.filter(isError);
  const error = errors.find(({ text }) => text.startsWith(UNKNOWN)) ?? errors[0];
  return error !== undefined && errors.length < results.length ? partlyApplied(error) : error;
};

const sumOf = (results: readonly Result[]): bigint =>
  results.reduce<bigint>((sum, each) => sum + (each as bigint), 0n);

const valuesOf = (results: readonly Result[]): Result => {
  const values = results.map((each) => (isError(each) && each.text === WRONG_TYPE ? null : each));
  return values.find(isError) ?? arrayOf(values);
};

const setMany = (args: Args): Plan => {
  if (args.length % 2 !== 0) return local(() => errorOf(wrongArity('mset')));
  return {
    type: 'keys',
    parts: Array.from({ length: args.length / 2 }, (_, pair) => ({
      key: keyOf(args[2 * pair]!),
      commands: [{ name: 'set', args: [args[2 * pair + 1]!] }],
    })),
    reply: (results) => writeErrorIn(results.flat()) ?? OK,
  };
};

/** Sizes are known without sampling, so `SAMPLES` is only checked. */
const memoryUsage = ([subcommand, key, ...options]: Args): Plan => {
  if (optionOf(subcommand!) !== 'usage') throw unknownSubcommand('memory', subcommand!);
  if (key === undefined) throw new CommandError(wrongArity('memory|usage'));
  for (let at = 0; at < options.length; at += 2) {
    const count = options[at + 1];
    if (optionOf(options[at]!) !== 'samples' || count === undefined) return failing(SYNTAX_ERROR);
    const samples = integerIn(count);
    if (samples === undefined) return failing(NO_INTEGER);
    if (samples < 0n) return failing(SYNTAX_ERROR);
  }
  return onOneKey(key, { name: 'memory', args: [] }, (results) => {
    const bytes = onlyResult(results);
    return typeof bytes === 'bigint' ? bytes + BigInt(key.length) : bytes;
  });
};

const deleteMany = manyKeysCommand('del', (results) => writeErrorIn(results) ?? sumOf(results));
const countMany = manyKeysCommand('exists', (results) => results.find(isError) ?? sumOf(results));

export const KEY_COMMANDS: PortCommands = {
  ...Object.fromEntries(
    [...DATA_COMMANDS].map(([name, spec]) => [name, oneKeyCommand(name, spec)]),
  ),
  del: deleteMany,
  unlink: deleteMany,
  exists: countMany,
  touch: countMany,
  mget: manyKeysCommand('get', valuesOf),
  mset: { argsMin: 2, argsMax: Infinity, flags: ['write'], keys: [1, -1, 2], plan: setMany },
  memory: {
    argsMin: 1,
    argsMax: Infinity,
    flags: ['readonly'],
    keys: [2, 2, 1],
    plan: memoryUsage,
  },
};
