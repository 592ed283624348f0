/** HSCAN and SSCAN. A set or map is one record, so the first page holds all of it. */
import { byteString, bytesOfString } from '../../base/ids.ts';
import { CommandError, TOO_LARGE } from '../results.ts';
import type { Result } from '../results.ts';
import { globMatches } from './glob.ts';
import { SYNTAX_ERROR, integerOf, optionOf } from './spec.ts';
import type { Args } from './spec.ts';

/** It bounds the time of a match. */
const PATTERN_BYTES_MAX = 1024;
const LAST_CURSOR = bytesOfString('0');

/** `valueOf` gives the value of each name, for a map. */
export const scanned = (
  [cursor, ...options]: Args,
  namesOf: () => readonly string[],
  valueOf?: (name: string) => Uint8Array,
): Result => {
  const digits = byteString(cursor!);
  if (!/^\d{1,20}$/.test(digits) || BigInt(digits) >= 2n ** 64n) {
    throw new CommandError('ERR invalid cursor');
  }
  const names = namesOf();
  // Redis does not look at the options if there is no key.
  const { pattern, hasValues } = optionsOf(
    names.length === 0 ? [] : options,
    valueOf !== undefined,
  );
  const items: Result[] = [];
  for (const name of names) {
    if (!globMatches(pattern, name)) continue;
    items.push(bytesOfString(name));
    if (hasValues) items.push(valueOf!(name));
  }
  return { type: 'array', items: [LAST_CURSOR, { type: 'array', items }] };
};

const optionsOf = (args: Args, isMap: boolean): { pattern: string; hasValues: boolean } => {
  const options = { pattern: '*', hasValues: isMap };
  for (let at = 0; at < args.length; at++) {
    const name = optionOf(args[at]!);
    if (name === 'novalues' && isMap) {
      options.hasValues = false;
      continue;
    }
    const value = args[++at];
    if (value !== undefined && name === 'match') options.pattern = patternOf(value);
    else if (value === undefined || name !== 'count' || integerOf(value) < 1n) {
      throw new CommandError(SYNTAX_ERROR);
    }
  }
  return options;
};

export const patternOf = (arg: Uint8Array): string => {
  if (arg.length <= PATTERN_BYTES_MAX) return byteString(arg);
  throw new CommandError(`${TOO_LARGE} a pattern has at most ${PATTERN_BYTES_MAX} bytes`);
};
