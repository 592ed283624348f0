/** Lua's values outside Lua: how they are read from the prelude's encoding, and written as source. */

/**
 * Strings are byte strings. `undefined` is nil, and `null` is `cjson.null`. A table that comes from
 * Lua is always a Map.
 */
export type LuaValue =
  | undefined
  | null
  | boolean
  | number
  | string
  | readonly LuaValue[]
  | LuaTable
  | { readonly opaque: string };

export type LuaTable = ReadonlyMap<LuaValue, LuaValue>;

/** Of tables within tables, into Lua and out of it. */
export const DEPTH_MAX = 64;

/** Raised in Lua, where the script may catch it. The message is a byte string. */
export class LuaError extends Error {
  override readonly name = 'LuaError';
}

export const isTable = (value: LuaValue): value is LuaTable => value instanceof Map;

export const typeOf = (value: LuaValue): string => {
  if (value === undefined) return 'nil';
  if (value === null) return 'userdata';
  if (typeof value !== 'object') return typeof value;
  return 'opaque' in value ? value.opaque : 'table';
};

const CONSTANTS: Readonly<Record<string, LuaValue>> = { n: undefined, z: null, t: true, f: false };
const END = '}'.charCodeAt(0);

/** Reads values up to a closing brace, as `encode` of the prelude wrote them. */
export const decoded = (bytes: Buffer): LuaValue[] => {
  let at = 0;
  const word = (): string => bytes.toString('latin1', at, (at = bytes.indexOf(';', at) + 1) - 1);
  const value = (): LuaValue => {
    const tag = String.fromCharCode(bytes[at++]!);
    if (tag in CONSTANTS) return CONSTANTS[tag];
    if (tag === 'd') return Number(word().replace('inf', 'Infinity'));
    if (tag === 'o') return { opaque: word() };
    if (tag === 's') {
      const length = Number(word());
      return bytes.toString('latin1', at, (at += length));
    }
    if (tag !== '{') throw new Error('Lua sent a value that cannot be read');
    const table = new Map<LuaValue, LuaValue>();
    while (bytes[at] !== END) table.set(value(), value());
    at += 1;
    return table;
  };
  const values: LuaValue[] = [];
  while (bytes[at] !== END) values.push(value());
  return values;
};

const ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '\n': '\\n',
  '\r': '\\r',
};

/** An expression that gives `value`, where `null` names `cjson.null`. */
export const literalOf = (value: LuaValue, depth = 0): string => {
  if (value === undefined) return 'nil';
  if (typeof value === 'string') return `"${value.replace(/["\\\n\r]/g, (it) => ESCAPES[it]!)}"`;
  if (typeof value === 'number') return String(value).replace('Infinity', '1e999');
  if (value === null || typeof value === 'boolean') return String(value);
  if (depth >= DEPTH_MAX) throw new LuaError(`tables are nested more than ${DEPTH_MAX} deep`);
  const inner = (item: LuaValue): string => literalOf(item, depth + 1);
  const items = isTable(value)
    ? [...value].map(([key, item]) => `[${inner(key)}]=${inner(item)}`)
    : (value as readonly LuaValue[]).map(inner);
  // Each open table holds up to 50 of the 250 registers that one function has.
  return depth % 4 === 3 ? `(function() return {${items.join()}} end)()` : `{${items.join()}}`;
};
