/** Lua's values outside Lua: how they are read from the prelude's encoding, and written as source. */
import type { Charge } from '../../core/datatypes/commands/scripts.ts';
import { TextWriter, escapesBy } from './text-writer.ts';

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

/** What it costs to make one value outside Lua, besides its bytes. */
export const STEPS_OF_A_VALUE = 20;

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
export const decoded = (bytes: Buffer, charge: Charge): LuaValue[] => {
  let at = 0;
  const word = (): string => bytes.toString('latin1', at, (at = bytes.indexOf(';', at) + 1) - 1);
  const value = (): LuaValue => {
    charge(STEPS_OF_A_VALUE);
    const tag = String.fromCharCode(bytes[at++]!);
    if (tag in CONSTANTS) return CONSTANTS[tag];
    if (tag === 'd') return Number(word().replace('inf', 'Infinity'));
    if (tag === 'o') return { opaque: word() };
    if (tag === 's') {
      const length = Number(word());
      charge(length);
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

const ESCAPES = escapesBy((it) => ('"\\\n\r'.includes(it) ? JSON.stringify(it).slice(1, -1) : it));

const writeLiteral = (out: TextWriter, value: LuaValue, depth: number): void => {
  if (value === undefined) return out.write('nil');
  if (typeof value === 'string') return out.writeQuoted(value, ESCAPES);
  if (typeof value === 'number') return out.write(String(value).replace('Infinity', '1e999'));
  if (value === null || typeof value === 'boolean') return out.write(String(value));
  if (depth >= DEPTH_MAX) throw new LuaError(`tables are nested more than ${DEPTH_MAX} deep`);
  const inner = (item: LuaValue): void => writeLiteral(out, item, depth + 1);
  // Each open table holds up to 50 of the 250 registers that one function has.
  const [open, close] = depth % 4 === 3 ? ['(function() return {', '} end)()'] : ['{', '}'];
  if (!isTable(value)) return out.writeList(open, value as readonly LuaValue[], close, inner);
  out.writeList(open, value, close, ([key, item]) => {
    out.write('[');
    inner(key);
    out.write(']=');
    inner(item);
  });
};

/** An expression that gives `value`, where `null` names `cjson.null`. */
export const literalOf = (value: LuaValue, charge: Charge): string => {
  const out = new TextWriter(charge);
  writeLiteral(out, value, 0);
  return out.text;
};
