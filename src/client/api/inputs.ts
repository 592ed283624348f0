/** Checks the keys, values and contexts that callers pass, before anything is sent. */
import { kept, utf8 } from '../../core/base/bytes.ts';
import { bytesOfString } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { unbundled } from '../transport/context-bundle.ts';
import { badArgument, checkedKey } from '../../wire/fields.ts';

/** Text is sent as UTF-8; a key is 1–1,024 bytes. */
export type KeyInput = string | Uint8Array;
export type ValueInput = string | Uint8Array;

const ASCII = /^[\0-\x7f]+$/;
/** UTF-8 has no bytes for half of a surrogate pair: keys that differ only in one would be one key. */
const HALF_A_CHARACTER = /\p{Cs}/u;

/** Throws CoterieError KEY_EMPTY, KEY_TOO_LONG, BAD_ARGUMENT. */
export const keyOf = (key: KeyInput): Key => {
  if (key instanceof Uint8Array) return checkedKey(key);
  if (typeof key !== 'string') throw badArgument('a key', 'text or bytes', key);
  // Not `key` itself: if it was cut out of a long text, it would keep all of that alive.
  if (ASCII.test(key)) return checkedKey(bytesOfString(key));
  if (HALF_A_CHARACTER.test(key)) throw badArgument('a key', 'text without lone surrogates', key);
  return checkedKey(utf8.encode(key));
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
