/**
 * The Temporal values that the client accepts. They are typed and recognised by their shape, so the
 * client needs neither Temporal nor its types, and takes the values of polyfills and other realms.
 */
import { CoterieError } from '../../core/base/errors.ts';
import { classOf } from '../../core/base/realms.ts';

/** A `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export type ExactTime = { readonly epochMilliseconds: number };

/** A `Temporal.Duration`. */
export type Duration = {
  readonly years: number;
  readonly months: number;
  readonly weeks: number;
  round(options: { smallestUnit: 'millisecond'; roundingMode: 'ceil' }): Duration;
  total(unit: 'millisecond'): number;
};

/** A time to live: a number of milliseconds, or a `Temporal.Duration` of days and smaller units. */
export type Ttl = number | Duration;

export const isExactTime = (value: unknown): value is ExactTime =>
  typeof value === 'object' && /^Temporal\.(Instant|ZonedDateTime)$/.test(classOf(value));

const isDuration = (value: unknown): value is Duration =>
  typeof value === 'object' && classOf(value) === 'Temporal.Duration';

/**
 * Converts a `Duration` to milliseconds, rounded up, and returns any other value unchecked. Throws
 * CoterieError BAD_ARGUMENT for weeks, months and years, whose length depends on a calendar.
 */
export const inMs = <Other>(ttl: Duration | Other): number | Other => {
  if (!isDuration(ttl)) return ttl;
  if (ttl.years !== 0 || ttl.months !== 0 || ttl.weeks !== 0) {
    const message = `ttlMs: expected a duration without weeks, months or years, found ${ttl}. Use days.`;
    throw new CoterieError('BAD_ARGUMENT', message);
  }
  return ttl.round({ smallestUnit: 'millisecond', roundingMode: 'ceil' }).total('millisecond');
};
