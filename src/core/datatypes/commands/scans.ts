/** HSCAN and SSCAN. A set or map is one record, so the first page holds all of it. */
import { byteString, bytesOfString } from '../../base/ids.ts';
import type { Draft } from '../draft.ts';
import { CommandError, TOO_LARGE } from '../results.ts';
import type { Result } from '../results.ts';
import { Glob } from './glob.ts';
import { SYNTAX_ERROR, integerOf, optionOf } from './spec.ts';
import type { Args } from './spec.ts';

/** It bounds the time of a match. */
const PATTERN_BYTES_MAX = 1024;
const LAST_CURSOR = bytesOfString('0');

/** `valueOf` gives the value of each name, for a map. */
export const scanned = (
  draft: Draft,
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
  for (const name of matching(draft, names, pattern)) {
    items.push(bytesOfString(name));
    if (hasValues) items.push(valueOf!(name));
  }
  return { type: 'array', items: [LAST_CURSOR, { type: 'array', items }] };
};

/** The last match in each list of names, which a repeated scan of an unchanged key shares. */
const lastMatches = new WeakMap<readonly string[], { pattern: string; found: readonly string[] }>();

const matching = (draft: Draft, names: readonly string[], pattern: string): readonly string[] => {
  const last = lastMatches.get(names);
  if (last?.pattern === pattern) return last.found;
  const glob = new Glob(pattern);
  const found = glob.filter(names);
  draft.charge(glob.steps);
  lastMatches.set(names, { pattern, found });
  return found;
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
