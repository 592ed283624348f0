/**
 * Recognises built-in objects of any realm. Under Jest or jsdom, `instanceof` fails for those that
 * Node.js itself has made.
 */

const NATIVE_SOURCE = /^function \w+\(\) \{\s*\[native code\]/;

/** The name of a value's built-in class, such as `Date`. */
export const classOf = (value: unknown): string =>
  Object.prototype.toString.call(value).slice(8, -1);

export const isObject = (value: unknown): value is object =>
  typeof value === 'object' && value !== null;

/** Whether an object was made by a literal, or has no prototype. */
export const isPlain = (value: object): boolean =>
  Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) === null;

export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array || (ArrayBuffer.isView(value) && classOf(value) === 'Uint8Array');

/** Any class can claim to be `Date` through `Symbol.toStringTag`, which a real date lacks. */
export const isDate = (value: unknown): value is Date =>
  value instanceof Date ||
  (classOf(value) === 'Date' && !(Symbol.toStringTag in (value as object)));

/** The name of a value's own class, unless a program has defined that class. */
export const builtInNameOf = (value: object): string | undefined => {
  const made: unknown = Object.getPrototypeOf(value)?.constructor;
  if (typeof made !== 'function') return undefined;
  const isBuiltIn =
    made === Object || made === Array || NATIVE_SOURCE.test(Function.prototype.toString.call(made));
  return isBuiltIn ? made.name : undefined;
};

export const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';

/**
 * Returns plain data in objects of this realm, for an encoder that goes by their constructors.
 * Instances of other classes stay as they are.
 */
export const inThisRealm = (value: unknown): unknown => {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  if (isBytes(value)) return new Uint8Array(value.buffer, value.byteOffset, value.length);
  switch (builtInNameOf(value)) {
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
