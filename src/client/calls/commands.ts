/** Checks the commands of operations on typed keys, and their results. */
import { CoterieError } from '../../core/base/errors.ts';
import type { Result } from '../../core/datatypes/results.ts';
import type { OperateRequest } from '../../wire/client-messages.ts';
import { badArgument } from '../../wire/fields.ts';
import { commandsOf } from '../../wire/operation-codec.ts';
import { bytesOf } from './inputs.ts';
import type { ValueInput } from './inputs.ts';
import { checkedTtlMs } from './option-checks.ts';
import type { Ttl } from '../datatypes/temporal.ts';

export type { Result };

/**
 * This is a Redis command without its key: `['hincrby', 'visits', 1]`. Numbers must be integers.
 */
export type CommandInput = readonly [name: string, ...args: (ValueInput | number | bigint)[]];

export type Operated = {
  /** Each command that ran has one result. A command with an `error` has changed nothing. */
  readonly results: readonly Result[];
  /** This node applied the commands. */
  readonly node: string;
  /** Fewer than R owners answered, so the results may lack earlier changes. */
  readonly degraded: boolean;
};

/** Throws CoterieError BAD_ARGUMENT or VALUE_TOO_LARGE. */
export const checkedCommands = (inputs: readonly CommandInput[]): OperateRequest['commands'] =>
  commandsOf(Array.isArray(inputs) ? inputs.map(itemOfCommand) : inputs);

const itemOfCommand = (command: unknown): unknown =>
  Array.isArray(command)
    ? command.map((part, at) => (at === 0 ? String(part).toLowerCase() : bytesOfArgument(part)))
    : command;

const bytesOfArgument = (argument: ValueInput | number | bigint): Uint8Array =>
  bytesOf(
    typeof argument === 'number' || typeof argument === 'bigint'
      ? String(checkedInteger(argument, 'a numeric argument'))
      : argument,
  );

/** Throws CoterieError BAD_ARGUMENT unless `value` is a safe integer or a 64-bit bigint. */
export const checkedInteger = (value: number | bigint, what: string): number | bigint => {
  if (
    typeof value === 'bigint' ? BigInt.asIntN(64, value) === value : Number.isSafeInteger(value)
  ) {
    return value;
  }
  throw badArgument(what, 'a safe integer or a 64-bit bigint', value);
};

/** Nodes word their errors as Redis does, and these patterns map the texts to error codes. */
const CODES = [
  [/^WRONGTYPE/, 'WRONG_TYPE'],
  [/^REFUSED/, 'NOT_READY'],
  [/^TOOLARGE/, 'VALUE_TOO_LARGE'],
  [/not an integer/, 'NOT_AN_INTEGER'],
  [/overflow/, 'OVERFLOW'],
] as const;

/** Throws a result of the type `error` as a CoterieError. */
export const succeeded = (result: Result): Result => {
  const { type, text } = (result ?? {}) as { type?: string; text: string };
  if (type !== 'error') return result;
  const code = CODES.find(([sign]) => sign.test(text))?.[1] ?? 'BAD_ARGUMENT';
  throw new CoterieError(code, text.replace(/^\w+ /, ''));
};

/** This TTL is arbitrary, since PERSIST removes it at once. */
const A_DAY_MS = 86_400_000;

/**
 * Returns the commands that set a TTL. For Infinity they set an expiry and then remove it, since
 * only that exempts a key from its prefix's default TTL. Throws CoterieError BAD_ARGUMENT.
 */
export const expiring = (ttl: Ttl, renew: boolean): readonly CommandInput[] => {
  const ttlMs = checkedTtlMs(ttl);
  if (ttlMs === Infinity) return [['pexpire', A_DAY_MS], ['persist']];
  return [renew ? ['pexpire', ttlMs] : ['pexpire', ttlMs, 'nx']];
};

/** Returns the commands that set a string with its TTL, and with these options of SET. */
export const setting = (
  value: Uint8Array,
  ttl: Ttl | undefined,
  options: readonly ValueInput[] = [],
): OperateRequest['commands'] => {
  const set: CommandInput = ['set', value, ...options];
  if (ttl === undefined) return checkedCommands([set]);
  if (ttl === Infinity) return checkedCommands([set, ...expiring(ttl, true)]);
  return checkedCommands([[...set, 'px', checkedTtlMs(ttl)]]);
};
