/** Estimates the size and the work of a command without the state of its key. */
import { ENTRY_STEPS } from '../../core/base/slices.ts';
import { DECIMAL_BYTES_MAX, DECIMAL_COMMANDS } from '../../core/datatypes/commands/decimals.ts';
import { COMMANDS } from '../../core/datatypes/commands/table.ts';
import { SEGMENT_STEPS } from '../../core/datatypes/draft.ts';
import type { Command } from '../../core/datatypes/operation.ts';

/** The reply of these commands may be as large as a whole collection. */
const LISTINGS: ReadonlySet<string> = new Set(
  `hgetall hkeys hvals smembers lrange zrange zrangebylex zrangebyscore
  zrevrange zrevrangebylex zrevrangebyscore
  hmget hrandfield srandmember zrandmember lpop rpop spop zpopmax zpopmin`.split(/\s+/),
);
/** The reply of these commands may be as large as a value, or larger. */
const LARGE_REPLIES: ReadonlySet<string> = new Set([
  ...LISTINGS,
  ...`get getdel getex getrange getset substr eval evalro lindex lpos
  hget hscan sscan zscan`.split(/\s+/),
]);
/** These commands have small replies, but each may search or copy all of its key. */
const OF_WHOLE_KEY: ReadonlySet<string> = new Set(['lrem', 'setrange']);

/** An argument takes so much in a message between nodes, besides its bytes. */
const ARGUMENT_BYTES = 4;
/** No command's name takes more than this in a message, nor does a small result or an error. */
const COMMAND_BYTES = 256;
/** A score takes at most so much in a reply. */
const SCORE_BYTES = 40;

export const sumOf = <T>(items: readonly T[], numberOf: (item: T) => number): number => {
  let sum = 0;
  for (const item of items) sum += numberOf(item);
  return sum;
};

export const isWrite = ({ name }: Command): boolean => COMMANDS.get(name)?.isWrite === true;

export const isListing = ({ name }: Command): boolean => LISTINGS.has(name);

/** SET has a large reply with the option GET. */
export const hasLargeReply = ({ name, args }: Command): boolean =>
  LARGE_REPLIES.has(name) || (name === 'set' && args.some(isGetOption));

const isGetOption = (arg: Uint8Array): boolean =>
  arg.length === 3 && String.fromCharCode(...arg).toLowerCase() === 'get';

/** Returns what the arguments of `commands` take in a message. */
export const bytesOf = (commands: readonly Command[]): number => sumOf(commands, bytesOfCommand);

const bytesOfCommand = ({ args }: Command): number => sumOf(args, bytesOfArgument);

const bytesOfArgument = ({ length }: Uint8Array): number => ARGUMENT_BYTES + length;

/** Returns an allowance such that a small reply takes at most 2 × (allowance + argument bytes). */
export const extraBytesOf = ({ name, args }: Command): number => {
  if (name in DECIMAL_COMMANDS) return DECIMAL_BYTES_MAX;
  return COMMAND_BYTES + (name === 'zmscore' ? SCORE_BYTES * args.length : 0);
};

/**
 * Returns the most steps that a command is charged, or Infinity if its key decides on them or on
 * the size of its reply. It includes removing later what the command adds. It leaves out removing
 * what the key held before the operation, since that can happen only once.
 */
export const stepsBoundOf = (command: Command): number => {
  const { name, args } = command;
  if (hasLargeReply(command) || OF_WHOLE_KEY.has(name)) return Infinity;
  if (!isWrite(command)) return 0;
  return (name === 'ltrim' ? 2 : 1) * SEGMENT_STEPS + 2 * ENTRY_STEPS * args.length;
};
