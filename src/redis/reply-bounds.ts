/** Tells from a plan alone how much memory its reply may take (RULES A20). */
import { integerIn } from '../core/datatypes/integers.ts';
import type { Command } from '../core/datatypes/operation.ts';
import type { Config } from '../node/runtime/config/config.ts';
import { resultBytesMaxOf } from '../node/runtime/config/datatype-limits.ts';
import type { Plan } from './commands/plan.ts';
import { hasLargeReply, isListing, isWrite } from './requests/command-costs.ts';

/** The replies of these commands are limited like the results of a whole operation. */
const OF_RESULT_SIZE: ReadonlySet<string> = new Set(['eval', 'evalro', 'hscan', 'sscan', 'zscan']);

/** Returns undefined if the reply has one value at most. Such a command never waits for room. */
export const replyBytesMaxOf = (plan: Plan, config: Config): number | undefined => {
  if (plan.type !== 'keys') return plan.replyBytesMax;
  let bytes = 0;
  for (const { commands } of plan.parts) {
    for (const command of commands) bytes += bytesMaxOf(command, config);
    if (bytes >= config.clientBufferBytesMax) return config.clientBufferBytesMax;
  }
  return bytes > config.valueBytesMax ? bytes : undefined;
};

const bytesMaxOf = (command: Command, { valueBytesMax, collections, replica }: Config): number => {
  if (!hasLargeReply(command)) return 0;
  if (OF_RESULT_SIZE.has(command.name)) return resultBytesMaxOf(replica);
  if (!isListing(command)) return valueBytesMax;
  const wholeBytes = Math.max(collections.bytesMax, valueBytesMax);
  return Math.min(wholeBytes, entriesMaxOf(command) * valueBytesMax);
};

/** The listings that write are pops, and give one entry unless they have a count. */
const entriesMaxOf = (command: Command): number => {
  const { name, args } = command;
  if (name === 'hmget') return args.length;
  if (!isWrite(command)) return Infinity;
  return Math.max(1, Number(args[0] === undefined ? 1 : (integerIn(args[0]) ?? 1)));
};
