/** The commands that read and change a key themselves. Scripts may call them. */
import { EXPIRY_COMMANDS } from './expiries.ts';
import { MAP_COMMANDS } from './maps.ts';
import { SET_COMMANDS } from './sets.ts';
import { flagOf, reading, writing } from './spec.ts';
import type { CommandSpec, CommandSpecs } from './spec.ts';
import { STRING_COMMANDS } from './strings.ts';

const KEY_COMMANDS: CommandSpecs = {
  del: writing(0, (draft) => flagOf(draft.delete())),
  unlink: writing(0, (draft) => flagOf(draft.delete())),
  exists: reading(0, (draft) => flagOf(draft.type !== 'none')),
  type: reading(0, ({ type }) => ({ type: 'status', text: type === 'map' ? 'hash' : type })),
};

export const DATA_COMMANDS: ReadonlyMap<string, CommandSpec> = new Map(
  [KEY_COMMANDS, EXPIRY_COMMANDS, STRING_COMMANDS, MAP_COMMANDS, SET_COMMANDS].flatMap((specs) =>
    Object.entries(specs),
  ),
);
