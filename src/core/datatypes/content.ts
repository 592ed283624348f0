/** What a state shows: its type, its value and its expiry (RULES T2). */
import { bytesOfString } from '../base/ids.ts';
import { countedValue, totalOf } from './counter.ts';
import { compareStamps, isLive } from './state.ts';
import type { Field, FieldValue, State } from './state.ts';

/** A counter is a string that has been incremented. */
export type Datatype = 'none' | 'string' | 'set' | 'map';

export type Content =
  | { readonly type: 'none' }
  | { readonly type: 'string'; readonly value: Uint8Array }
  | { readonly type: 'counter'; readonly value: bigint }
  | { readonly type: 'set'; readonly members: readonly Uint8Array[] }
  | { readonly type: 'map'; readonly fields: readonly (readonly [Uint8Array, Uint8Array])[] };

/** Expired or not. Of types that were given at once, a map hides a set, and both hide a string. */
export const datatypeOf = ({ fields, members, strings, counter }: State): Datatype => {
  for (const field of fields.values()) if (isLive(field)) return 'map';
  if (members.size > 0) return 'set';
  return strings.length > 0 || counter.runs.length > 0 ? 'string' : 'none';
};

/** The latest of the expiries that nothing has replaced; Infinity if the key does not expire. */
export const expiryOf = (state: State): number => latestExpiry(state) ?? Infinity;

const latestExpiry = (state: State): number | undefined => {
  let latest = expiryOfStrings(state);
  for (const { at } of state.expiries) latest = Math.max(latest ?? at, at);
  return latest;
};

/** The latest of those that were given with a string and are not replaced. */
export const expiryOfStrings = ({ strings, expiries }: State): number | undefined => {
  let latest: number | undefined;
  for (const { stamp, expiresAt: at } of strings) {
    if (at === undefined || expiries.some(({ over }) => compareStamps(stamp, over) <= 0)) continue;
    latest = Math.max(latest ?? at, at);
  }
  return latest;
};

export const stringOf = ({ strings, counter }: State): Uint8Array | undefined =>
  countedValue(strings.at(-1)?.value, counter);

export const fieldValueOf = ({ values, counter }: Field): Uint8Array | undefined => {
  let latest: FieldValue | undefined;
  for (const each of values) if (latest === undefined || each.time >= latest.time) latest = each;
  return countedValue(latest?.value, counter);
};

export const contentOf = (state: State, nowMs: number): Content => {
  const type = expiryOf(state) <= nowMs ? 'none' : datatypeOf(state);
  if (type === 'none') return { type };
  if (type === 'set') return { type, members: [...state.members.keys()].map(bytesOfString) };
  if (type === 'map') {
    const live = [...state.fields].filter(([, field]) => isLive(field));
    return { type, fields: live.map(([name, it]) => [bytesOfString(name), fieldValueOf(it)!]) };
  }
  const base = state.strings.at(-1)?.value;
  const total = totalOf(base, state.counter);
  return total === undefined ? { type, value: base! } : { type: 'counter', value: total };
};
