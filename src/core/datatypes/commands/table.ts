/** The commands that operations are made of, by name. */
import { EMPTY_RECORD } from '../../record/record.ts';
import { CommandError, OK } from '../results.ts';
import { hasPlainValue } from '../typed-writes.ts';
import { DATA_COMMANDS } from './data.ts';
import { KEY_VERSION, KEY_VERSION_SPEC } from './key-version.ts';
import { EVAL_COMMANDS } from './scripts.ts';
import { reading, writing } from './spec.ts';
import type { CommandSpec } from './spec.ts';

export type { CommandSpec };

/** Implements MEMORY USAGE. */
const MEMORY = reading(0, (draft) => {
  const bytes = draft.contentBytes();
  return bytes === undefined ? null : BigInt(bytes);
});

export const HAS_PLAIN_VALUE = 'PLAIN the key has a value that a put wrote';

/**
 * Fails if the key has a value that a put wrote (RULES T11). It counts as a write, since only the
 * node that applies writes can tell.
 */
const NO_PLAIN = writing(0, ({ nowMs }, _, { record = EMPTY_RECORD }) => {
  if (!hasPlainValue(record, nowMs)) return OK;
  throw new CommandError(HAS_PLAIN_VALUE);
});

export const COMMANDS: ReadonlyMap<string, CommandSpec> = new Map([
  ...DATA_COMMANDS,
  ...Object.entries(EVAL_COMMANDS),
  ['memory', MEMORY],
  ['noplain', NO_PLAIN],
  [KEY_VERSION, KEY_VERSION_SPEC],
]);
