/** What a command answers. The kinds, and the words of the errors, are those of Redis. */
import { isBytes } from '../base/realms.ts';
import { Listing } from './listing.ts';

/** An integer, bytes, nothing, or one of the others. The items of a `map` are name, value, name, … */
export type Result =
  | bigint
  | Uint8Array
  | null
  | { readonly type: 'status' | 'error'; readonly text: string }
  | { readonly type: 'array' | 'set' | 'map'; readonly items: readonly Result[] };

export type ErrorResult = { readonly type: 'error'; readonly text: string };

export const OK: Result = { type: 'status', text: 'OK' };

export const isError = (result: Result): result is ErrorResult =>
  typeof result === 'object' && result !== null && 'type' in result && result.type === 'error';

/** About its size in a message. */
export const bytesIn = (result: Result): number => {
  if (result === null || typeof result === 'bigint') return ITEM_BYTES;
  if (isBytes(result)) return ITEM_BYTES + result.length;
  if ('text' in result) return ITEM_BYTES + result.text.length;
  if (result instanceof Listing) return ITEM_BYTES * (1 + result.count) + result.bytes;
  return result.items.reduce<number>((sum, item) => sum + bytesIn(item), ITEM_BYTES);
};

/** About the memory that it keeps from being freed. */
export const heldBytesIn = (result: Result): number =>
  result instanceof Listing ? result.heldBytes : bytesIn(result);

const ITEM_BYTES = 8;

/** Ends a command that has changed nothing. The message begins with a code such as `ERR`. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
}

/** What `run` returns, or the error with which it ends a command. */
export const resultOf = (run: () => Result): Result => {
  try {
    return run();
  } catch (error) {
    return resultOfError(error);
  }
};

/** Throws `error` again unless it is a CommandError. */
export const resultOfError = (error: unknown): ErrorResult => {
  if (error instanceof CommandError) return { type: 'error', text: error.message };
  throw error;
};

export const WRONG_TYPE = 'WRONGTYPE Operation against a key holding the wrong kind of value';
export const NO_INTEGER = 'ERR value is not an integer or out of range';
export const FIELD_NO_INTEGER = 'ERR hash value is not an integer';
export const OVERFLOW = 'ERR increment or decrement would overflow';
/** Begins every error about a limit of coterie's own. */
export const TOO_LARGE = 'TOOLARGE';
