/** SRANDMEMBER, HRANDFIELD, ZRANDMEMBER and SPOP. Each entry is picked with the same chance. */
import { bytesOfString } from '../../base/ids.ts';
import { ENTRY_STEPS } from '../draft.ts';
import type { Environment } from '../operation.ts';
import { CommandError, TOO_LARGE } from '../results.ts';
import { valueOf } from './named.ts';
import type { NamedType } from './named.ts';
import {
  SYNTAX_ERROR,
  arrayOf,
  bounded,
  countOf,
  listing,
  optionOf,
  reading,
  signedCountOf,
  writing,
} from './spec.ts';
import type { CommandSpec, CommandSpecs } from './spec.ts';

/** A negative count allows repeats, so the size of the key does not bound it. */
const REPEATS_MAX = 100_000;

/** Up to `count` different indexes below `size`: a Fisher–Yates shuffle that stops early. */
const sample = ({ random }: Environment, size: number, count: number): number[] => {
  const swapped = new Map<number, number>();
  return Array.from({ length: Math.min(size, count) }, (_, at) => {
    const other = at + random.integer(size - at);
    const index = swapped.get(other) ?? other;
    swapped.set(other, swapped.get(at) ?? at);
    return index;
  });
};

/** `option` asks for the values or scores as well. */
const picking = (type: NamedType, option?: string): CommandSpec =>
  reading({ atLeast: 0 }, (draft, [amount, ...rest], environment) => {
    const hasValues = rest.length > 0;
    if (hasValues && option === undefined) throw new CommandError(SYNTAX_ERROR);
    const count = amount === undefined ? 1 : signedCountOf(amount);
    if (hasValues && (rest.length > 1 || optionOf(rest[0]!) !== option))
      throw new CommandError(SYNTAX_ERROR);
    if (hasValues && Math.abs(count) >= 2 ** 62)
      throw new CommandError('ERR value is out of range');
    const size = draft.count(type);
    const entryAt = (index: number): Uint8Array[] => {
      const name = draft.nameAt(type, index);
      return hasValues ? [bytesOfString(name), valueOf(draft, name)] : [bytesOfString(name)];
    };
    if (count >= 0 || size === 0) {
      const items = sample(environment, size, count).flatMap(entryAt);
      return amount === undefined ? (items[0] ?? null) : listing(draft, type, items);
    }
    if (-count > REPEATS_MAX)
      throw new CommandError(`${TOO_LARGE} a negative count is at least -${REPEATS_MAX}`);
    draft.charge(-count * ENTRY_STEPS);
    const indexes = Array.from({ length: -count }, () => environment.random.integer(size));
    // Repeats share their bytes, so a reply that is refused has not filled the memory.
    const entries = new Map([...new Set(indexes)].map((index) => [index, entryAt(index)]));
    return bounded(draft, arrayOf(indexes.flatMap((index) => entries.get(index)!)));
  });

export const RANDOM_COMMANDS: CommandSpecs = {
  srandmember: picking('set'),
  hrandfield: picking('map', 'withvalues'),
  zrandmember: picking('sorted-set', 'withscores'),
  spop: writing({ atLeast: 0 }, (draft, [amount, more], environment) => {
    if (more !== undefined) throw new CommandError(SYNTAX_ERROR);
    const count = amount === undefined ? 1 : countOf(amount);
    const members = sample(environment, draft.count('set'), count).map((index) =>
      draft.nameAt('set', index),
    );
    const { items } = listing(draft, 'set', members.map(bytesOfString));
    draft.removeMembers(members);
    return amount === undefined ? (items[0] ?? null) : { type: 'set', items };
  }),
};
