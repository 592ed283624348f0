/** Sends operations on typed keys. A write is sent once, unless the nodes can recognise its repeat. */
import { CoterieError } from '../../core/base/errors.ts';
import { hexOf } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import type { Result } from '../../core/datatypes/results.ts';
import type { OperateRequest } from '../../wire/client-messages.ts';
import { badArgument } from '../../wire/fields.ts';
import { commandsOf } from '../../wire/operation-codec.ts';
import type { BuildRequest, Executor, Timed } from './executor.ts';
import { bytesOf } from './inputs.ts';
import type { ValueInput } from './inputs.ts';
import type { OperateOptions } from './options.ts';
import { expected } from './requests.ts';
import { ranked } from './stamps.ts';

export type { Result };

/** A command of Redis without its key: `['hincrby', 'visits', 1]`. Numbers must be integers. */
export type CommandInput = readonly [name: string, ...args: (ValueInput | number | bigint)[]];

export type Operated = {
  /** One for each command that ran. One of the type `error` has changed nothing. */
  readonly results: readonly Result[];
  /** The node that applied the commands. */
  readonly node: string;
  /** Fewer than R owners answered, so the results may lack earlier changes. */
  readonly degraded: boolean;
};

/** `isRead`: the commands change nothing, so they may be sent again whatever became of them. */
export const operate = async (
  executor: Executor,
  key: Key,
  inputs: readonly CommandInput[],
  { stopsAtError = true, ...options }: OperateOptions,
  isRead = false,
): Promise<Operated> => {
  const operation = { key, commands: checkedCommands(inputs), stopsAtError };
  return executor.whole(options, (timed) =>
    sendCommands(executor, operation, timed, isRead ? 'read' : 'write'),
  );
};

/** A `write` is repeated only if its key is strong. A `stamped` SET always is. */
export const sendCommands = async (
  executor: Executor,
  operation: Pick<OperateRequest, 'key' | 'commands' | 'stopsAtError'>,
  timed: Timed<OperateOptions>,
  kind: 'read' | 'write' | 'stamped',
): Promise<Operated> => {
  const { key } = operation;
  const { r, w, dw, scope } = timed;
  const request = { type: 'operate', ...operation, r, w, dw, scope } as const;
  const stamped = kind === 'stamped';
  let id: Pick<OperateRequest, 'putId' | 'writtenAt' | 'stamped'> | undefined;
  const build: BuildRequest = (timeoutMs, attempt) => {
    if (!id && (stamped || (kind === 'write' && executor.isStrong(key)))) {
      const { atMs, rank } = executor.stamps.next(key);
      id = { putId: ranked(hexOf(executor.random.bytes(8)), rank), writtenAt: atMs, stamped };
    }
    return { timeoutMs, ...request, ...(id && { ...id, attempt }) };
  };
  const reply = await executor.run(build, timed, { key, isUnrepeatable: kind !== 'read' });
  const { results, node, degraded } = expected(reply, 'operated');
  return { results, node, degraded };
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
      ? String(checkedInteger(argument))
      : argument,
  );

/** Throws CoterieError BAD_ARGUMENT: a larger number has been rounded already. */
export const checkedInteger = (value: number | bigint): number | bigint => {
  if (
    typeof value === 'bigint' ? BigInt.asIntN(64, value) === value : Number.isSafeInteger(value)
  ) {
    return value;
  }
  throw badArgument('an integer', 'a number below 2^53 or a bigint of 64 bits', value);
};

/** By the words of Redis, which the nodes use. */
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
