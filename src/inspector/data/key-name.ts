/** The key that an escaped name of the Data view stands for. */
import { keyOf } from '../../client/calls/inputs.ts';
import type { KeyInput } from '../../client/calls/inputs.ts';
import type { Key } from '../../core/base/ids.ts';
import { badArgument } from '../../wire/fields.ts';
import type { KeyName } from './data-messages.ts';
import { bytesOfName } from './value-text.ts';

export const bytesNamed = (text: unknown, what: string): Uint8Array => {
  if (typeof text !== 'string') throw badArgument(what, 'text', text);
  return bytesOfName(text, what);
};

/** Throws if a name is no escaped text. */
export const keyNamed = ({ key, sort, database = 0 }: KeyName): KeyInput =>
  sort === undefined
    ? { database, name: bytesNamed(key, 'the key') }
    : [bytesNamed(key, 'the group'), bytesNamed(sort, 'the sort key')];

export const keyOfName = (name: KeyName): Key => keyOf(keyNamed(name));
