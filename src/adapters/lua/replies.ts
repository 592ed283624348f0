/** Redis's conversions between the results of commands and the values of Lua, as for RESP2. */
import { isBytes } from '../../core/base/realms.ts';
import type { Charge } from '../../core/datatypes/commands/scripts.ts';
import { textOfFloat } from '../../core/datatypes/floats.ts';
import { INTEGER_MIN } from '../../core/datatypes/integers.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { STEPS_OF_A_VALUE, isTable } from './values.ts';
import type { LuaTable, LuaValue } from './values.ts';

export const stringOf = ({ buffer, byteOffset, length }: Uint8Array): string =>
  Buffer.from(buffer, byteOffset, length).toString('latin1');

/** Memory of its own, since a value may be stored for long. */
const bytesOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'latin1'));

/** An argument of `redis.call`. */
export const argumentOf = (word: string | number): Uint8Array =>
  bytesOf(typeof word === 'string' ? word : textOfFloat(word));

const LINE_BYTES_MAX = 4096;

/** The text of a status or an error, which is one line. */
export const lineOf = (text: string): string =>
  Buffer.from(text.slice(0, LINE_BYTES_MAX), 'latin1')
    .toString()
    .replace(/[\r\n]/g, ' ');

export const luaValueOf = (result: Result, charge: Charge): LuaValue => {
  charge(STEPS_OF_A_VALUE);
  if (result === null) return false;
  if (typeof result === 'bigint') return Number(result);
  if (isBytes(result)) return stringOf(result);
  if ('items' in result) return result.items.map((item) => luaValueOf(item, charge));
  return new Map([[result.type === 'error' ? 'err' : 'ok', stringOf(Buffer.from(result.text))]]);
};

export const replyOf = (value: LuaValue): Result => {
  if (typeof value === 'string') return bytesOf(value);
  if (typeof value === 'number') {
    return Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : INTEGER_MIN;
  }
  if (isTable(value)) return replyOfTable(value);
  return value === true ? 1n : null;
};

const replyOfTable = (table: LuaTable): Result => {
  const [error, status, map, set] = ['err', 'ok', 'map', 'set'].map((name) => table.get(name));
  if (typeof error === 'string') return { type: 'error', text: lineOf(error) };
  if (typeof status === 'string') return { type: 'status', text: lineOf(status) };
  if (isTable(map)) return { type: 'map', items: [...map].flat().map(replyOf) };
  if (isTable(set)) return { type: 'set', items: [...set.keys()].map(replyOf) };
  const items: Result[] = [];
  while (table.has(items.length + 1)) items.push(replyOf(table.get(items.length + 1)));
  return { type: 'array', items };
};
