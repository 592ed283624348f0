/** Counters as text: signed integers of 64 bits, in the one decimal form that Redis accepts. */
import { byteString, bytesOfString } from '../base/ids.ts';
import { CommandError, OVERFLOW } from './results.ts';

export const INTEGER_MAX = 2n ** 63n - 1n;
export const INTEGER_MIN = -(2n ** 63n);
const DIGITS_MAX = 20;

export const isInRange = (value: bigint): boolean => value >= INTEGER_MIN && value <= INTEGER_MAX;

/** Undefined for anything else: spaces, a plus sign, leading zeros, "-0", or too many digits. */
export const integerIn = (bytes: Uint8Array): bigint | undefined => {
  if (bytes.length > DIGITS_MAX) return undefined;
  const text = byteString(bytes);
  if (!/^(?:0|-?[1-9]\d*)$/.test(text)) return undefined;
  const value = BigInt(text);
  return isInRange(value) ? value : undefined;
};

export const bytesOfInteger = (value: bigint): Uint8Array => bytesOfString(value.toString());

/** An absent value counts as 0. Throws CommandError, with `noInteger` if `before` is no integer. */
export const sumOf = (before: Uint8Array | undefined, by: bigint, noInteger: string): bigint => {
  const value = before === undefined ? 0n : integerIn(before);
  if (value === undefined) throw new CommandError(noInteger);
  if (!isInRange(value + by)) throw new CommandError(OVERFLOW);
  return value + by;
};
