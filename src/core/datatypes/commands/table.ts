/** The commands that operations are made of, by name. */
import type { Draft } from '../draft.ts';
import { integerIn } from '../integers.ts';
import type { Environment } from '../operation.ts';
import { CommandError, NO_INTEGER } from '../results.ts';
import type { Result } from '../results.ts';

export type CommandSpec = {
  /** How many arguments follow the key. */
  readonly argsMin: number;
  readonly argsMax: number;
  readonly isWrite: boolean;
  /** May throw a CommandError, but only before it has changed the draft. */
  run(draft: Draft, args: readonly Uint8Array[], environment: Environment): Result;
};

const incrementBy = (draft: Draft, [text]: readonly Uint8Array[]): Result => {
  const by = integerIn(text!);
  if (by === undefined) throw new CommandError(NO_INTEGER);
  return draft.increment(by);
};

export const COMMANDS: ReadonlyMap<string, CommandSpec> = new Map<string, CommandSpec>([
  ['get', { argsMin: 0, argsMax: 0, isWrite: false, run: (draft) => draft.string() ?? null }],
  ['del', { argsMin: 0, argsMax: 0, isWrite: true, run: (draft) => (draft.delete() ? 1n : 0n) }],
  ['incrby', { argsMin: 1, argsMax: 1, isWrite: true, run: incrementBy }],
]);
