/** Orders to the load generator, and its answers. */
import { rounded } from '../support/numbers.ts';
import type { KeyChoice } from '../support/random.ts';

/** Shares of the operations; they add up to 1. */
export type Mix = {
  readonly read: number;
  readonly update: number;
  readonly insert: number;
  readonly readModifyWrite: number;
  /** Of 1 to 100 rows. A mix with ranges has rows for its keys (`rowOf`). */
  readonly range: number;
};
export type Operation = keyof Mix;
export const OPERATIONS = ['read', 'update', 'insert', 'readModifyWrite', 'range'] as const;

export type Pace =
  /** The next operation begins when one ends: finds the maximum rate, but hides waiting. */
  | { readonly type: 'closed'; readonly inFlight: number }
  /** Operations begin when they are due, whether or not others have ended. */
  | {
      readonly type: 'open';
      readonly perSecond: number;
      readonly arrivals: 'fixed' | 'poisson';
      /** Beyond it operations wait, which counts in their latency from the intended start. */
      readonly inFlightMax: number;
    };

export type Job = {
  readonly type: 'run';
  readonly seconds: number;
  readonly pace: Pace;
  readonly mix: Mix;
  readonly choice: KeyChoice;
  readonly keys: number;
  readonly valueBytes: number;
  readonly timeoutMs: number;
  readonly r?: number | undefined;
  readonly w?: number | undefined;
  readonly dw?: number | undefined;
  /** Whether the result has `eachMs`: percentiles of several runs cannot be added up. */
  readonly tellsEach?: boolean;
  /** Each write is a `set`, on keys of its own, and not a `put`. */
  readonly usesSet?: boolean;
  /** In place of each write, `command` goes to one of these Redis ports, on one connection each. */
  readonly redis?: { readonly command: string; readonly urls: readonly string[] } | undefined;
};

/** A job as the generator gets it. */
export type SeededJob = Job & { readonly seed: number };

export const openLoop = (perSecond: number, inFlightMax = 4096): Pace => ({
  type: 'open',
  perSecond: Math.max(1, Math.round(perSecond)),
  arrivals: 'poisson',
  inFlightMax,
});

/** The key of an index, the same for filling a cluster and for asking it. */
export const keyOf = (index: number): string => `user${index}`;

/** The row of an index, in one of 100 groups. Higher indexes come later in their groups. */
export const rowOf = (index: number): readonly [string, string] => [
  `thread${index % 100}`,
  String(index).padStart(10, '0'),
];

/** Who coordinates reads, and finds an owner for writes. */
export type Coordination = 'server' | 'owner' | 'client';

/** How long each client of the generator bears with busy nodes; absent: as by default. */
export type ClientLimits = { readonly retriesMax?: number; readonly queueMax?: number };

export type Order =
  | ({
      readonly type: 'open';
      readonly addresses: readonly string[];
      readonly connections: number;
      readonly coordination: Coordination;
    } & ClientLimits)
  /** Writes every key once. */
  | {
      readonly type: 'fill';
      readonly keys: number;
      readonly valueBytes: number;
      readonly inFlight: number;
    }
  /** Makes the generator's process ready for a job. */
  | { readonly type: 'ready'; readonly job: SeededJob }
  | SeededJob;

/** Latencies in ms; percentiles in the order of `PERCENTILES`. */
export type Latencies = {
  readonly count: number;
  readonly meanMs: number;
  readonly percentilesMs: readonly number[];
};
export const PERCENTILES = [50, 75, 90, 95, 99, 99.5, 99.9, 99.95, 99.99, 100] as const;
export type Percent = (typeof PERCENTILES)[number];

/** ms; NaN if nothing was measured. */
export const percentileMs = (latencies: Latencies | undefined, percent: Percent): number =>
  latencies?.percentilesMs[PERCENTILES.indexOf(percent)] ?? NaN;

/** Operations that ended with any error. */
export const failuresIn = ({ errors }: Pick<JobResult, 'errors'>): number =>
  Object.values(errors).reduce((sum, count) => sum + count, 0);

/** Tells slow servers from a generator or a machine that stood still. */
export type Disturbance = {
  /** The longest time that the generator stood still; a burst of requests follows it. */
  readonly generatorStallMs: number;
  /** Of the processors' time, withheld by the host of the machine. */
  readonly stolenPercent: number;
};

export const disturbanceOf = ({ ownDelayMs, stolenShare }: JobResult): Disturbance => ({
  generatorStallMs: Math.round(ownDelayMs.max),
  stolenPercent: rounded(100 * stolenShare, 1),
});

/** What happened in one second of the run. */
export type Second = {
  readonly second: number;
  readonly operations: number;
  readonly errors: number;
  readonly meanMs: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
};

export type JobResult = {
  readonly seconds: number;
  readonly operations: number;
  readonly perSecond: number;
  /** The rate that an open loop aimed at. */
  readonly targetPerSecond?: number;
  readonly errors: Readonly<Record<string, number>>;
  /** From the moment the operation was due, as a user feels it; only for an open loop. */
  readonly fromIntended: Latencies;
  /** From the moment it was sent. */
  readonly fromStart: Latencies;
  /** How long after it was due an operation began, which is the generator's fault. */
  readonly startedLate: Latencies;
  /** Operations of an open loop that waited because `inFlightMax` others were under way. */
  readonly heldBack: number;
  readonly byOperation: Readonly<Partial<Record<Operation, Latencies>>>;
  readonly timeline: readonly Second[];
  /** Delay of the generator's own event loop, ms: if this is large, it measured itself. */
  readonly ownDelayMs: { readonly p50: number; readonly p99: number; readonly max: number };
  readonly siblingsMax: number;
  /** The share of the processors' time that the host of a virtual machine gave to others. */
  readonly stolenShare: number;
  /** Every latency of `fromIntended`, if the job asked for them. */
  readonly eachMs: Readonly<Partial<Record<Operation, readonly number[]>>>;
};

/** YCSB's core workloads (Cooper et al., 2010, table 2). The scans of E stay within a group. */
export const YCSB: Readonly<Record<string, { readonly mix: Mix; readonly choice: KeyChoice }>> = {
  a: { mix: mixOf({ read: 0.5, update: 0.5 }), choice: 'zipfian' },
  b: { mix: mixOf({ read: 0.95, update: 0.05 }), choice: 'zipfian' },
  c: { mix: mixOf({ read: 1 }), choice: 'zipfian' },
  d: { mix: mixOf({ read: 0.95, insert: 0.05 }), choice: 'latest' },
  e: { mix: mixOf({ range: 0.95, insert: 0.05 }), choice: 'zipfian' },
  f: { mix: mixOf({ read: 0.5, readModifyWrite: 0.5 }), choice: 'zipfian' },
  get: { mix: mixOf({ read: 1 }), choice: 'uniform' },
  put: { mix: mixOf({ update: 1 }), choice: 'uniform' },
};

function mixOf(some: Partial<Mix>): Mix {
  return { read: 0, update: 0, insert: 0, readModifyWrite: 0, range: 0, ...some };
}
