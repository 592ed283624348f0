/** The YCSB load on plain keys that runs beside the soak's service, and whose latency is measured. */
import { YCSB, disturbanceOf, openLoop, percentileMs } from '../cluster/jobs.ts';
import type { Disturbance, JobResult } from '../cluster/jobs.ts';
import type { LoadGenerator } from '../cluster/load.ts';
import { rounded } from '../support/numbers.ts';

export type PlainLoad = {
  readonly rate: number;
  readonly keys: number;
  readonly valueBytes: number;
  readonly workload: string;
};

export type Latency = Disturbance & {
  readonly perSecond: number;
  /** Counts by code. */
  readonly errors: JobResult['errors'];
  readonly p99Ms: number;
  readonly p999Ms: number;
  /** p99 of how long after it was due a request left the generator. */
  readonly startedLateMs: number;
};

/** The generator collects its garbage first, since doing so under load would stall all requests. */
export const runPlainLoad = async (
  generator: LoadGenerator,
  { rate, keys, valueBytes, workload }: PlainLoad,
  seconds: number,
): Promise<Latency> => {
  const result = await generator.run({
    type: 'run',
    seconds,
    pace: openLoop(rate),
    ...YCSB[workload]!,
    keys,
    valueBytes,
    timeoutMs: 10_000,
  });
  return {
    perSecond: Math.round(result.perSecond),
    errors: result.errors,
    p99Ms: rounded(percentileMs(result.fromIntended, 99), 1),
    p999Ms: rounded(percentileMs(result.fromIntended, 99.9), 1),
    startedLateMs: rounded(percentileMs(result.startedLate, 99), 1),
    ...disturbanceOf(result),
  };
};
