/** Refuses a lifetime or a bound that stands in the place of options, where it would be ignored. */
import { CoterieError } from '../../core/base/errors.ts';
import { isBytes, isDate } from '../../core/base/realms.ts';
import { kindOf } from '../../wire/fields.ts';

export const LIFETIME = 'options, such as { ttlMs: 60000 }';
export const BOUNDS = 'options, such as { from, to } or { limit }';
export const PREFIX = 'options, such as { prefix }';

const BARE_TYPES: ReadonlySet<string> = new Set(['number', 'bigint', 'string']);

const isBare = (value: unknown): boolean =>
  BARE_TYPES.has(typeof value) || (value !== undefined && (isDate(value) || isBytes(value)));

/** Whether the last two arguments are the index and the array that a callback of an array gets. */
const isCallback = (args: IArguments, at: number): boolean =>
  args.length > at + 1 &&
  typeof args[args.length - 2] === 'number' &&
  Array.isArray(args[args.length - 1]);

/** The first argument from the place `at` on. The 0 or '' that `ttl && { ttlMs: ttl }` leaves is none. */
const givenAt = (args: IArguments, at: number): unknown =>
  isCallback(args, at) ? undefined : args[at] || args[at + 1] || undefined;

const refusal = (form: string, found: unknown): CoterieError =>
  new CoterieError('BAD_ARGUMENT', `expected ${form}, found ${kindOf(found)}`);

/** Throws CoterieError BAD_ARGUMENT, which shows `form`, for a number, text, date or bytes at `at`. */
export const checkPlace = (args: IArguments, at: number, form: string): void => {
  const given = givenAt(args, at);
  if (isBare(given)) throw refusal(form, given);
};

/** `checkPlace` for a delete, which also refuses 0 and '': without bounds it would take every row. */
export const checkDeleteBounds = (args: IArguments, at: number): void => {
  const given: unknown = args[at] ?? args[at + 1];
  if (isBare(given) && !isCallback(args, at)) throw refusal(BOUNDS, given);
};

/** For options that have passed `checkPlace`, and are passed on to another method. */
export const withoutIndex = <Options>(options: Options): Partial<Options> =>
  typeof options === 'number' ? {} : options;

/** `checkPlace` for a method of a handle, which takes no options at all. */
export const checkNoLifetime = (args: IArguments, at: number): void => {
  const given = givenAt(args, at) as { readonly ttlMs?: unknown } | undefined;
  if (!isBare(given) && given?.ttlMs === undefined) return;
  throw refusal('no further argument (a handle gets { ttlMs } when you make it)', given);
};
