/** The commands that operations are made of, by name. */
import { DATA_COMMANDS } from './data.ts';
import { EVAL_COMMANDS } from './scripts.ts';
import { reading } from './spec.ts';
import type { CommandSpec } from './spec.ts';

export type { CommandSpec };

/** What MEMORY USAGE asks of its key. An older release answers that it is unknown. */
const MEMORY = reading(0, (draft) => {
  const bytes = draft.contentBytes();
  return bytes === undefined ? null : BigInt(bytes);
});

export const COMMANDS: ReadonlyMap<string, CommandSpec> = new Map([
  ...DATA_COMMANDS,
  ...Object.entries(EVAL_COMMANDS),
  ['memory', MEMORY],
]);
