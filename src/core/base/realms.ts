/**
 * Recognises built-in objects of any realm. Under Jest or jsdom, `instanceof` fails for those that
 * Node.js itself has made.
 */

/** The name of a value's built-in class, such as `Date`. */
export const classOf = (value: unknown): string =>
  Object.prototype.toString.call(value).slice(8, -1);

export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array || (ArrayBuffer.isView(value) && classOf(value) === 'Uint8Array');

export const isDate = (value: unknown): value is Date => classOf(value) === 'Date';

export const isAnyError = (value: unknown): value is Error =>
  value instanceof Error || classOf(value) === 'Error';

export const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';
