/** The commands that operations are made of, by name. */
import { DATA_COMMANDS } from './data.ts';
import { EVAL_COMMANDS } from './scripts.ts';
import type { CommandSpec } from './spec.ts';

export type { CommandSpec };

export const COMMANDS: ReadonlyMap<string, CommandSpec> = new Map([
  ...DATA_COMMANDS,
  ...Object.entries(EVAL_COMMANDS),
]);
