/**
 * Recognises built-in objects of any realm. Under Jest or jsdom, `instanceof` fails for those that
 * Node.js itself has made.
 */

/** The name of a value's built-in class, such as `Date`. */
const classOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array || (ArrayBuffer.isView(value) && classOf(value) === 'Uint8Array');

export const isDate = (value: unknown): value is Date => classOf(value) === 'Date';

export const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';

/**
 * Returns plain data in objects of this realm, for an encoder that goes by their constructors.
 * Instances of other classes stay as they are.
 */
export const inThisRealm = (value: unknown): unknown => {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  if (isBytes(value)) return new Uint8Array(value.buffer, value.byteOffset, value.length);
  switch (Object.getPrototypeOf(value)?.constructor?.name) {
    case 'Array':
      return Array.from(value as unknown[], inThisRealm);
    case 'Set':
      return new Set(Array.from(value as Set<unknown>, inThisRealm));
    case 'Map':
      return new Map(Array.from(value as Map<unknown, unknown>, entryInThisRealm));
    case 'Object':
      return Object.fromEntries(Object.entries(value).map(entryInThisRealm));
    case 'ArrayBuffer':
      return new Uint8Array(value as ArrayBuffer);
    default:
      return isDate(value) ? new Date(value.getTime()) : value;
  }
};

const entryInThisRealm = ([name, value]: readonly unknown[]): [unknown, unknown] => [
  inThisRealm(name),
  inThisRealm(value),
];
