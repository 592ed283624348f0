/** Checks the keys, values and contexts that callers pass, before anything is sent. */
import { kept, utf8 } from '../../core/base/bytes.ts';
import { bytesOfString } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { unbundled } from '../transport/context-bundle.ts';
import { badArgument, checkedDatabase, checkedKey, keyOfItem } from '../../wire/fields.ts';

export { itemOfKey, keyOfItem } from '../../wire/fields.ts';
export type { KeyItem } from '../../wire/fields.ts';

/** A plain key, a group or a sort key. Text is sent as UTF-8. */
export type KeyPart = string | Uint8Array;
/**
 * A key of 1–1,024 bytes; the group and sort key of a row, with at most as many together; or a key
 * in one of the Redis port's databases, 0–15.
 */
export type KeyInput =
  | KeyPart
  | readonly [group: KeyPart, sort: KeyPart]
  | { readonly database: number; readonly name: KeyPart };
export type ValueInput = string | Uint8Array;

const ASCII = /^[\0-\x7f]+$/;
/** UTF-8 has no bytes for half of a surrogate pair: keys that differ only in one would be one key. */
const HALF_A_CHARACTER = /\p{Cs}/u;

/** Throws CoterieError KEY_EMPTY, KEY_TOO_LONG, BAD_ARGUMENT. */
export const keyOf = (key: KeyInput): Key => {
  if (typeof key === 'object' && key !== null && 'database' in key) {
    return keyOfItem([checkedDatabase(key.database), bytesOfPart(key.name, 'a name')]);
  }
  if (!Array.isArray(key)) return checkedKey(bytesOfPart(key, 'a key'));
  if (key.length !== 2) throw badArgument('the key of a row', '[group, sort]', key);
  return keyOfItem([bytesOfPart(key[0], 'a group'), bytesOfPart(key[1], 'a sort key')]);
};

/** The bytes of a plain key, a group or a sort key; `what` names it in errors. */
export const bytesOfPart = (part: unknown, what: string): Uint8Array => {
  if (part instanceof Uint8Array) return part;
  if (typeof part !== 'string') throw badArgument(what, 'text or bytes', part);
  // Not `part` itself: if it was cut out of a long text, it would keep all of that alive.
  if (ASCII.test(part)) return bytesOfString(part);
  if (HALF_A_CHARACTER.test(part)) throw badArgument(what, 'text without lone surrogates', part);
  return utf8.encode(part);
};

/** Copies the value: a retry must send the same bytes, even if the caller changes its buffer. */
export const bytesOf = (value: ValueInput): Uint8Array => {
  if (typeof value === 'string') return utf8.encode(value);
  if (value instanceof Uint8Array) return new Uint8Array(value);
  throw badArgument('a value', 'text or bytes', value);
};

/** The same for a value that is only sent, which needs no memory of its own. */
export const bytesToSend = (value: ValueInput): Uint8Array =>
  value instanceof Uint8Array ? kept(value) : bytesOf(value);

export const contextsOf = (
  context: Uint8Array | readonly Uint8Array[] | undefined,
): readonly Uint8Array[] => {
  if (context === undefined) return [];
  return Array.isArray(context) ? context.flatMap(contextsIn) : contextsIn(context);
};

const contextsIn = (context: unknown): readonly Uint8Array[] => {
  if (context instanceof Uint8Array) return unbundled(kept(context));
  throw badArgument('a context', 'bytes', context);
};
