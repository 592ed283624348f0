/** The functions of `string`, `bit` and `redis` that are computed outside Lua, and need no key. */
import { hash } from 'node:crypto';
import { INTEGER_MIN } from '../../core/datatypes/integers.ts';
import type { LuaValue } from './values.ts';

/** The prelude has checked the types of the arguments. */
export type LibraryFunction = (...args: never[]) => LuaValue;

export const sha1Of = (text: string): string => hash('sha1', Buffer.from(text, 'latin1'));

/** The low 32 bits, after rounding half to even, as LuaBitOp takes them. */
const toBit = (value: number): number => (value + 1.5 * 2 ** 52 - 1.5 * 2 ** 52) | 0;

const onBits =
  (compute: (...bits: number[]) => LuaValue): LibraryFunction =>
  (...values: number[]) =>
    compute(...values.map(toBit));

const rotatedLeft = (bits: number, by: number): number => (bits << by) | (bits >>> -by);

const hexOf = (bits: number, digits = 8): string => {
  const all = (bits >>> 0).toString(16).padStart(8, '0');
  const hex = all.slice(8 - Math.min(8, Math.abs(digits)));
  return digits < 0 ? hex.toUpperCase() : hex;
};

/** One of `%d %i %u %o %x %X` for 64 bits, where the C of the interpreter has only 32. */
const integerText = (
  flags: string,
  width: string,
  precision: string,
  kind: string,
  number: number,
): string => {
  const whole = Math.abs(number) < 2 ** 63 ? BigInt(Math.trunc(number)) : INTEGER_MIN;
  const isSigned = kind === 'd' || kind === 'i';
  const value = isSigned ? whole : BigInt.asUintN(64, whole);
  const radix = { o: 8, x: 16, X: 16 }[kind] ?? 10;
  const digits = (value < 0n ? -value : value).toString(radix).padStart(+precision.slice(1), '0');
  const sign = value < 0n ? '-' : (['+', ' '].find((flag) => flags.includes(flag)) ?? '');
  const base = flags.includes('#') ? ({ 8: '0', 16: '0x' }[radix] ?? '') : '';
  const prefix = isSigned ? sign : base;
  const hasZeros = flags.includes('0') && !flags.includes('-') && precision === '';
  const text = prefix + digits.padStart(hasZeros ? +width - prefix.length : 0, '0');
  const padded = flags.includes('-') ? text.padEnd(+width) : text.padStart(+width);
  return kind === 'X' ? padded.toUpperCase() : padded;
};

export const LIBRARY: Readonly<Record<string, LibraryFunction>> = {
  sha1hex: sha1Of,
  format: integerText,
  tobit: onBits((bits) => bits),
  tohex: onBits(hexOf),
  bnot: onBits((bits) => ~bits),
  band: onBits((...all) => all.reduce((a, b) => a & b)),
  bor: onBits((...all) => all.reduce((a, b) => a | b)),
  bxor: onBits((...all) => all.reduce((a, b) => a ^ b)),
  lshift: onBits((bits, by) => bits << by),
  rshift: onBits((bits, by) => (bits >>> by) | 0),
  arshift: onBits((bits, by) => bits >> by),
  rol: onBits(rotatedLeft),
  ror: onBits((bits, by) => rotatedLeft(bits, -by)),
  bswap: onBits((bits) => rotatedLeft(bits & 0xff00ff00, 8) | rotatedLeft(bits & 0xff00ff, 24)),
};
