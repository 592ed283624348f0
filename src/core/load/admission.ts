/**
 * Balances background against foreground work (paper § 6.5). Background tasks share slices of the
 * machine's time. How many there are depends on the strain: how many times as long as usual client
 * requests took in the last seconds. When the trailing 99th percentile is near the paper's
 * threshold or above it, less strain is tolerated; when too few requests came to measure strain,
 * the threshold alone decides. Slices grow by steps while clients do not notice, and are halved
 * when they do. Unused slices shrink again, so every burst begins near the floor. Pure; the
 * admission actor drives it.
 *
 *   p99 12 ms of 50, strain 1.2   easy      60 → 65 slices, if they are used; 55 if not
 *   strain 1.4; of 80 ms 1.2      close     65 stay
 *   strain 2; of 80 ms 1.4        pressed   65 → 32 → 16 → 8 → 4, the floor: work goes on, slowly
 *   no requests                   alone     all of them; the floor again at the next request
 */

export const BACKGROUND_TASKS = ['handoff', 'anti-entropy', 'transfer', 'reap', 'scrub'] as const;
export type BackgroundTask = (typeof BACKGROUND_TASKS)[number];

/** All slices together; one is a hundredth of the time. */
export const SLICES = 100;

/** What the foreground has seen of late. */
export type ForegroundLoad = {
  /** Over the trailing minute, ms; undefined if there was nothing to measure. */
  readonly readP99Ms: number | undefined;
  readonly writeP99Ms: number | undefined;
  /** How many times as long as usual requests took in the last seconds; undefined if unknown. */
  readonly strain: number | undefined;
  /** Slices that background work filled since the last update. */
  readonly used: number;
  /** Whether a request is under way or ended within the last seconds. */
  readonly busy: boolean;
};

export type AdmissionLimits = {
  /** What the 99th percentile should stay below, ms (paper: 50). */
  readonly thresholdMs: number;
  /** Slices that background work keeps under any pressure, 1 … SLICES. */
  readonly slicesMin: number;
  /** Slices added by an update when the pressure is easy. */
  readonly slicesStep: number;
  /** Longest rest between two steps of a task, ms, however few slices it has. */
  readonly restMaxMs: number;
};

export type Pressure = 'alone' | 'easy' | 'close' | 'pressed';

/** A 99th percentile above this share of the threshold counts as slow. */
const CLOSE = 0.8;
/** Strain that stops growth, and that halves the slices: clients should never see 2. */
const STRAIN = { close: 1.3, pressed: 1.6 };
/**
 * The same while requests are slow. Where they are slow for another reason, a far replica or a slow
 * disk, background work would gain them nothing by resting, but it must not slow them further.
 */
const STRAIN_WHEN_SLOW = { close: 1.1, pressed: 1.3 };
/** Slices grow only if at least this share of them is used. */
const USED = 0.25;

export const pressureOf = (
  { readP99Ms, writeP99Ms, strain, busy }: ForegroundLoad,
  { thresholdMs }: AdmissionLimits,
): Pressure => {
  if (!busy) return 'alone';
  const worstMs = Math.max(readP99Ms ?? 0, writeP99Ms ?? 0);
  const isSlow = worstMs > thresholdMs * CLOSE;
  if (strain === undefined) {
    return worstMs > thresholdMs ? 'pressed' : isSlow ? 'close' : 'easy';
  }
  const { close, pressed } = isSlow ? STRAIN_WHEN_SLOW : STRAIN;
  return strain > pressed ? 'pressed' : strain > close ? 'close' : 'easy';
};

/**
 * The number of slices after one more update. Without requests the number is not used (`sliceOf`);
 * it falls to the floor, where the next request finds it.
 */
export const nextSlices = (
  slices: number,
  pressure: Pressure,
  used: number,
  { slicesMin, slicesStep }: AdmissionLimits,
): number => {
  switch (pressure) {
    case 'alone':
      return slicesMin;
    case 'easy':
      return used >= slices * USED
        ? Math.min(SLICES, Math.max(slices, slicesMin) + slicesStep)
        : Math.max(slicesMin, slices - slicesStep);
    case 'close':
      return slices;
    case 'pressed':
      return Math.max(slicesMin, Math.floor(slices / 2));
  }
};

/** What a step exchanged with other nodes. */
export type Carried = {
  /** Keys looked at, compared or deleted. */
  readonly looked: number;
  /** Sent or received, as are the bytes. */
  readonly records: number;
  readonly bytes: number;
};

export const NOTHING_CARRIED: Carried = { looked: 0, records: 0, bytes: 0 };

/** The cost of sending or receiving these records. */
export const carriedOf = (entries: readonly { readonly record: Uint8Array }[]): Carried => ({
  looked: 0,
  records: entries.length,
  bytes: entries.reduce((sum, { record }) => sum + record.length, 0),
});

/** How long so many bytes may be on their way: a megabit a second is enough, ms. */
export const travelMs = (bytes: number): number => bytes / 125;

/**
 * What a step costs, ms of one core: generous estimates, since the other end works as much, perhaps
 * on the same machine. Elapsed time would be wrong: a step mostly waits for another node and its
 * disk, and the slowest steps often do the least work.
 */
const STEP_MS = 1;
const LOOK_MS = 0.05;
const RECORD_MS = 0.25;
const BYTES_PER_MS = 64 * 1024;

export const workOf = ({ looked, records, bytes }: Carried): number =>
  STEP_MS + looked * LOOK_MS + records * RECORD_MS + bytes / BYTES_PER_MS;

/** The share of one of `active` tasks: at least one slice, and all of them without requests. */
export const sliceOf = (slices: number, pressure: Pressure, active: number): number =>
  pressure === 'alone' ? SLICES : Math.max(1, Math.floor(slices / Math.max(1, active)));

/**
 * All tasks share one account. At `paidUntilMs` enough rest has passed that the work done so far
 * filled just `slices` of the time. A step that began at `begunAtMs` adds `busyMs` of work, and its
 * task rests until that is paid; time the step spent waiting counts as rest. So a task that is
 * alone gets all slices, and tasks that want more than there is take turns.
 */
export const paidAfter = (
  paidUntilMs: number,
  begunAtMs: number,
  busyMs: number,
  slices: number,
): number => Math.max(paidUntilMs, begunAtMs) + (Math.max(0, busyMs) * SLICES) / slices;
