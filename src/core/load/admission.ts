/**
 * Balances background against foreground work (paper § 6.5). Background tasks share slices of the
 * machine's time. They grow by steps while the 99th percentile of the last seconds is well below the
 * paper's threshold, and are halved when it is above. Unused slices shrink again, so every burst
 * begins near the floor. A node yields to the clients of its peers as to its own. Pure; the
 * admission actor drives it.
 *
 *   p99 12 ms of 50   easy      60 → 65 slices, if they are used; 55 if not
 *   p99 45 ms         close     65 stay
 *   p99 80 ms         pressed   65 → 32 → 16 → 8 → 4, the floor: work goes on, slowly
 *   no requests       alone     all of them; the floor again at the next request
 */
import { knob } from '../base/knobs.ts';
import type { Knob } from '../base/knobs.ts';
import { fullSizeOf } from '../record/record-bytes.ts';

export const BACKGROUND_TASKS = [
  'handoff',
  'anti-entropy',
  'transfer',
  'reap',
  'scrub',
  'backup',
] as const;
export type BackgroundTask = (typeof BACKGROUND_TASKS)[number];

/** All slices together; one is a hundredth of the time. */
export const SLICES = 100;

/** What the foreground has seen of late. */
export type ForegroundLoad = {
  /** Of reads or writes in the last seconds, whichever is more, ms; 0 if there were none. */
  readonly p99Ms: number;
  /** Slices that background work filled since the last update. */
  readonly used: number;
  /** Whether a request is under way or ended within the last seconds. */
  readonly busy: boolean;
  /** The pressure on the clients of peers. */
  readonly ofPeers?: Pressure;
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
/** From the lowest to the highest. */
export const PRESSURES: readonly Pressure[] = ['alone', 'easy', 'close', 'pressed'];

/** What a node tells its peers. */
export type PeerLoad = {
  /** The pressure on its own clients only, so that no node hears its own report back. */
  readonly pressure: Pressure;
  /** Always false. No supported release reads it, but the peer codec is positional. */
  readonly isWorking: boolean;
  /** Whether its clients' requests near their timeout or fail. */
  readonly isOverloaded?: boolean;
};

/** A 99th percentile above this share of the threshold counts as slow. */
const CLOSE = 0.8;
/** Slices grow only if at least this share of them is used. */
const USED = 0.25;

/** The higher of the pressures on this node's clients and on those of its peers. */
export const pressureOf = (load: ForegroundLoad, limits: AdmissionLimits): Pressure => {
  const own = ownPressureOf(load, limits);
  return PRESSURES.findLast((each) => each === own || each === load.ofPeers)!;
};

export const ownPressureOf = (
  { p99Ms, busy }: ForegroundLoad,
  { thresholdMs }: AdmissionLimits,
): Pressure => {
  if (!busy) return 'alone';
  return p99Ms > thresholdMs ? 'pressed' : p99Ms > thresholdMs * CLOSE ? 'close' : 'easy';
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
  /** How long the step held the event loop, where that was measured. */
  readonly heldMs?: number;
};

export const NOTHING_CARRIED: Carried = { looked: 0, records: 0, bytes: 0 };

/** The cost of sending or receiving these records. */
export const carriedOf = (entries: readonly { readonly record: Uint8Array }[]): Carried => ({
  looked: 0,
  records: entries.length,
  bytes: entries.reduce((sum, { record }) => sum + fullSizeOf(record), 0),
});

/** How long so many bytes may be on their way: a megabit a second is enough, ms. */
export const travelMs = (bytes: number): number => bytes / 125;

/**
 * What a step costs, ms of one core: generous estimates, since the other end works as much, perhaps
 * on the same machine. Elapsed time would be wrong: a step mostly waits for another node and its
 * disk, and the slowest steps often do the least work. On a slow or crowded machine, or in cold
 * code, a step holds the event loop for longer than the estimate, and then that time counts.
 */
const STEP_MS = 1;
const LOOK_MS = 0.05;
const RECORD_MS = 0.25;
const BYTES_PER_MS = 64 * 1024;

export const workOf = ({ looked, records, bytes, heldMs = 0 }: Carried): number =>
  STEP_MS + Math.max(heldMs, looked * LOOK_MS + records * RECORD_MS + bytes / BYTES_PER_MS);

const STEP_BYTES = { min: 64 * 1024, perSlice: 4 * 1024 };
/** The largest step among clients. A task with a floor rate would not reach it with smaller ones. */
export const STEP_BYTES_MAX: Knob = knob('admission.stepBytes', 256 * 1024, [2048, 8192]);
/** A record that is decoded or merged counts as this many bytes of a step, however small it is. */
const RECORD_BYTES_MIN = 2048;

/**
 * The most that one step may carry. A request waits for a whole step, however long the rest after
 * it is, so steps are small until clients have borne a larger share.
 */
export const stepBytesOf = (slices: number, pressure: Pressure): number =>
  pressure === 'alone'
    ? Infinity
    : Math.min(STEP_BYTES_MAX.value, Math.max(STEP_BYTES.min, slices * STEP_BYTES.perSlice));

/**
 * The longest that a step may take with its rest, if copies are to be restored at `bytesPerSecond`.
 * A small record costs as much time as one of 1 KiB.
 */
export const msAtFloor = ({ records, bytes }: Carried, bytesPerSecond: number): number =>
  records === 0 ? Infinity : (1000 * Math.max(bytes, 1024 * records)) / bytesPerSecond;

export const fillsStep = (records: number, bytes: number, stepBytes: number): boolean =>
  Math.max(records * RECORD_BYTES_MIN, bytes) >= stepBytes;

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
