/** Request rates and resource use of one node, for the Health view. */
import type { Meters } from '../node/runtime/telemetry/meters.ts';
import type { Clock } from '../ports/clock.ts';
import type { Usage } from './data/records.ts';

export type UsageSources = {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly durations: () => Meters['durations'];
  readonly resources: () => Omit<Usage, 'requestsPerSecond' | 'errorsPerSecond'>;
};

type Sample = {
  readonly atMs: number;
  readonly requests: number;
  readonly errors: number;
  readonly usage: Usage;
};

/** Rates over a shorter time would jump too much. */
const SAMPLE_MS = 900;
/** An older sample is from before a time when nobody watched, and gives no current rate. */
const STALE_MS = 10_000;

/** Returns a function that gives the current usage. Rates are known from its second sample on. */
export const usageSampler = ({ clock, durations, resources }: UsageSources): (() => Usage) => {
  let last: Sample | undefined;
  return () => {
    const atMs = clock.monotonicMs();
    if (last !== undefined && atMs - last.atMs < SAMPLE_MS) return last.usage;
    const counts = durations();
    const requests = sumOf(counts);
    const errors = sumOf(counts.filter(({ labels }) => labels['outcome'] !== 'ok'));
    const rates =
      last === undefined || atMs - last.atMs > STALE_MS
        ? {}
        : {
            requestsPerSecond: ((requests - last.requests) * 1000) / (atMs - last.atMs),
            errorsPerSecond: ((errors - last.errors) * 1000) / (atMs - last.atMs),
          };
    const usage: Usage = { ...rates, ...resources() };
    last = { atMs, requests, errors, usage };
    return usage;
  };
};

const sumOf = (series: Meters['durations']): number =>
  series.reduce((sum, { buckets }) => sum + buckets.count, 0);
