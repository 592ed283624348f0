/** Finds the parts of a value that JSON or CBOR would silently lose or damage. */
import { builtInNameOf, classOf, inThisRealm } from '../../core/base/realms.ts';
import { wellFormed } from '../../wire/fields.ts';

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;

/**
 * Throws TypeError if `JSON.stringify(value)` meets a Map or a Set. Call it after that function,
 * which rejects cycles. A replacer could do the same, but would double the cost.
 */
export const checkJson = (value: unknown, name: string | number = ''): void => {
  // These have a `toJSON` that is slow and harmless, or hold only numbers.
  if (!isObject(value) || value instanceof Date || ArrayBuffer.isView(value)) return;
  const { toJSON } = value as { toJSON?: unknown };
  const written: unknown = typeof toJSON === 'function' ? toJSON.call(value, String(name)) : value;
  if (!isObject(written)) return;
  if (Array.isArray(written)) return written.forEach(checkJson);
  const kind = classOf(written);
  if (kind === 'Map' || kind === 'Set') {
    const where = name === '' ? '' : `, found at ${JSON.stringify(name)}`;
    throw new TypeError(
      `JSON cannot encode a ${kind}${where}. Convert it to an object or an array, or use cbor().`,
    );
  }
  for (const each of Object.keys(written))
    checkJson((written as Record<string, unknown>)[each], each);
};

/** The CBOR encoder has a form of its own for these, and ignores their fields. */
const CBOR_CLASSES = [Date, ArrayBuffer, RegExp, Error];

/**
 * Returns `value` with well-formed text. An unchanged instance keeps its class. Throws TypeError for
 * a built-in object that would be stored as `{}`, such as a URL.
 */
export const forCbor = (value: unknown): unknown => {
  if (typeof value === 'string') return wellFormed(value);
  if (!isObject(value) || ArrayBuffer.isView(value)) return value;
  if (Array.isArray(value)) return itemsForCbor(value);
  const kind = classOf(value);
  if (kind !== 'Object' && CBOR_CLASSES.some((each) => value instanceof each)) return value;
  const isPlain = kind === 'Object' && builtInNameOf(value) === 'Object';
  if (!isPlain && Symbol.iterator in value) {
    const items = [...(value as Iterable<unknown>)];
    const made = itemsForCbor(items);
    // Any other iterable is stored as an array, and may be used up by now.
    if (kind !== 'Map' && kind !== 'Set') return made;
    if (made === items) return value;
    return kind === 'Set' ? new Set(made) : new Map(made as [unknown, unknown][]);
  }
  const entries = Object.entries(value);
  if (entries.length > 0 || kind === 'Object') {
    const made = itemsForCbor(entries);
    return made === entries ? value : Object.fromEntries(made as typeof entries);
  }
  // These two are of another realm.
  if (kind === 'Date' || kind === 'ArrayBuffer') return inThisRealm(value);
  throw new TypeError(`CBOR cannot encode this ${kind}. Convert it to text or plain data.`);
};

const itemsForCbor = (items: readonly unknown[]): readonly unknown[] => {
  const made = items.map(forCbor);
  return made.every((each, at) => Object.is(each, items[at])) ? items : made;
};
