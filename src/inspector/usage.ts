/** Request rates and resource use of one node, for the Health view. */
import type { Clock } from '../ports/clock.ts';
import type { Metric } from '../ports/metric.ts';
import type { Usage } from './data/records.ts';

export type UsageSources = {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly metrics: () => readonly Metric[];
  readonly keys: () => number;
  readonly memoryBytes: () => number;
};

type Sample = {
  readonly atMs: number;
  readonly requests: number;
  readonly errors: number;
  readonly usage: Usage;
};

/** Collecting the metrics also asks each peer for its time, so it is done at most this often. */
const SAMPLE_MS = 900;
/** An older sample is from before a time when nobody watched, and gives no current rate. */
const STALE_MS = 5000;

/** Returns a function that gives the current usage. Rates are known from its second sample on. */
export const usageSampler = ({
  clock,
  metrics,
  keys,
  memoryBytes,
}: UsageSources): (() => Usage) => {
  let last: Sample | undefined;
  return () => {
    const atMs = clock.monotonicMs();
    if (last !== undefined && atMs - last.atMs < SAMPLE_MS) return last.usage;
    const all = metrics();
    const valuesOf = (name: string): Metric['values'] =>
      all.find((metric) => metric.name === name)?.values ?? [];
    const counts = valuesOf('coterie_request_duration_seconds').filter(({ name }) =>
      name?.endsWith('_count'),
    );
    const requests = sumOf(counts);
    const errors = sumOf(counts.filter(({ labels }) => labels['outcome'] !== 'ok'));
    const rates =
      last === undefined || atMs - last.atMs > STALE_MS
        ? {}
        : {
            requestsPerSecond: ((requests - last.requests) * 1000) / (atMs - last.atMs),
            errorsPerSecond: ((errors - last.errors) * 1000) / (atMs - last.atMs),
          };
    const usage: Usage = {
      ...rates,
      memoryBytes: memoryBytes(),
      fileBytes: sumOf(valuesOf('coterie_storage_file_bytes')),
      freeBytes: sumOf(valuesOf('coterie_storage_free_bytes')),
      keys: keys(),
    };
    last = { atMs, requests, errors, usage };
    return usage;
  };
};

const sumOf = (values: Metric['values']): number =>
  values.reduce((sum, { value }) => sum + value, 0);
