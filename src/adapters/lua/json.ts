/** `cjson.encode` and `cjson.decode`, with the settings that they have in Redis. */
import { DEPTH_MAX, LuaError, isTable, typeOf } from './values.ts';
import type { LuaTable, LuaValue } from './values.ts';

const refusal = (type: string, why: string): LuaError =>
  new LuaError(`Cannot serialise ${type}: ${why}`);

/** As `%.14g` of C. */
const numberText = (value: number): string => {
  if (!Number.isFinite(value)) throw refusal('number', 'must not be NaN or Inf');
  const [digits, power] = value.toExponential(13).split('e').map(Number) as [number, number];
  if (power >= -4 && power < 14) return Object.is(value, -0) ? '-0' : `${+value.toPrecision(14)}`;
  return `${digits}e${power < 0 ? '-' : '+'}${String(Math.abs(power)).padStart(2, '0')}`;
};

const stringText = (value: string): string =>
  JSON.stringify(value).replaceAll('/', '\\/').replaceAll('\x7f', '\\u007f');

/** The greatest key, if all are positive integers; otherwise 0. */
const arrayLengthOf = (table: LuaTable): number => {
  let length = 0;
  for (const key of table.keys()) {
    if (typeof key !== 'number' || !Number.isInteger(key) || key < 1) return 0;
    length = Math.max(length, key);
  }
  if (length > 10 && length > 2 * table.size) throw refusal('table', 'excessively sparse array');
  return length;
};

const keyText = (key: LuaValue): string => {
  if (typeof key === 'string') return stringText(key);
  if (typeof key === 'number') return `"${numberText(key)}"`;
  throw refusal(typeOf(key), 'table key must be a number or string');
};

export const jsonOf = (value: LuaValue): string => {
  if (value === undefined || value === null) return 'null';
  if (typeof value === 'boolean') return String(value);
  if (typeof value === 'number') return numberText(value);
  if (typeof value === 'string') return stringText(value);
  if (!isTable(value)) throw refusal(typeOf(value), 'type not supported');
  const length = arrayLengthOf(value);
  if (length > 0) return `[${Array.from({ length }, (_, at) => jsonOf(value.get(at + 1))).join()}]`;
  return `{${[...value].map(([key, item]) => `${keyText(key)}:${jsonOf(item)}`).join()}}`;
};

/** An escaped backslash, or escapes of characters beyond ASCII. */
const WIDE_ESCAPES = /\\\\|(?:\\u(?!00[0-7])[\da-fA-F]{4})+/g;

const utf8Of = (escapes: string): string =>
  escapes === '\\\\'
    ? escapes
    : Buffer.from(JSON.parse(`"${escapes}"`) as string).toString('latin1');

const luaValueOf = (parsed: unknown, depth: number): LuaValue => {
  if (typeof parsed !== 'object' || parsed === null) return parsed as LuaValue;
  if (depth >= DEPTH_MAX) throw new LuaError('Found too many nested data structures');
  if (Array.isArray(parsed)) return parsed.map((item) => luaValueOf(item, depth + 1));
  return new Map(Object.entries(parsed).map(([key, item]) => [key, luaValueOf(item, depth + 1)]));
};

export const valueOfJson = (text: string): LuaValue => {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text.replace(WIDE_ESCAPES, utf8Of));
  } catch (error) {
    throw new LuaError(`Expected JSON: ${(error as Error).message}`);
  }
  return luaValueOf(parsed, 0);
};
