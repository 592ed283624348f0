/** `cjson.encode` and `cjson.decode`, with the settings that they have in Redis. */
import type { Charge } from '../../core/datatypes/commands/scripts.ts';
import { TextWriter, escapesBy } from './text-writer.ts';
import { DEPTH_MAX, LuaError, STEPS_OF_A_VALUE, isTable, typeOf } from './values.ts';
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

const ESCAPES = escapesBy(
  (it) => ({ '/': '\\/', '\x7f': '\\u007f' })[it] ?? JSON.stringify(it).slice(1, -1),
);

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
  if (typeof key === 'string') return key;
  if (typeof key === 'number') return numberText(key);
  throw refusal(typeOf(key), 'table key must be a number or string');
};

const writeJson = (out: TextWriter, value: LuaValue): void => {
  if (value === undefined || value === null) return out.write('null');
  if (typeof value === 'boolean') return out.write(String(value));
  if (typeof value === 'number') return out.write(numberText(value));
  if (typeof value === 'string') return out.writeQuoted(value, ESCAPES);
  if (!isTable(value)) throw refusal(typeOf(value), 'type not supported');
  const items = Array.from({ length: arrayLengthOf(value) }, (_, at) => value.get(at + 1));
  if (items.length > 0) return out.writeList('[', items, ']', (item) => writeJson(out, item));
  out.writeList('{', value, '}', ([key, item]) => {
    out.writeQuoted(keyText(key), ESCAPES);
    out.write(':');
    writeJson(out, item);
  });
};

export const jsonOf = (value: LuaValue, charge: Charge): string => {
  const out = new TextWriter(charge);
  writeJson(out, value);
  return out.text;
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

/** About how many values parsing will make. A table takes the memory of several. */
const valuesIn = (text: string): number => {
  let [count, isQuoted] = [0, false];
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character === '"') isQuoted = !isQuoted;
    else if (character === '\\') count += Number(text[++at] !== '"');
    else if (isQuoted) continue;
    else if (character === ',' || character === ':') count += 1;
    else if (character === '[' || character === '{') count += 5;
  }
  return count;
};

export const valueOfJson = (text: string, charge: Charge): LuaValue => {
  charge(STEPS_OF_A_VALUE * valuesIn(text));
  let parsed: unknown;
  try {
    parsed = JSON.parse(text.replace(WIDE_ESCAPES, utf8Of));
  } catch (error) {
    throw new LuaError(`Expected JSON: ${(error as Error).message}`);
  }
  return luaValueOf(parsed, 0);
};
