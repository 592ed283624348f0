/** Lets the frames of one client connection take turns with all other work (RULES A19). */
import { ENTRY_STEPS } from '../../core/base/slices.ts';
import type { Clock } from '../../ports/clock.ts';
import type { StallCheck } from '../../wire/client-messages.ts';
import type { Turns } from '../turns/turns.ts';

/** Of a frame that has waited: for how long, and the mark of stalls when it came (RULES A17). */
export type Wait = { readonly ms: number; readonly mark: number | undefined };

export type FrameQueueDependencies = {
  readonly clock: Clock;
  readonly turns: Turns;
  readonly stalls: StallCheck | undefined;
  readonly take: (frame: Uint8Array, wait?: Wait) => void;
  /** Called after frames that waited were taken. */
  readonly advanced: () => void;
};

type Waiting = Pick<Wait, 'mark'> & { readonly frame: Uint8Array; readonly sinceMs: number };

/** What a request or a part of one costs, besides a step for each byte of it and of its reply. */
export const REQUEST_STEPS: number = 4 * ENTRY_STEPS;
/** A connection's steps are counted in amounts of this size, so that small requests seldom wait. */
const SLICE_STEPS = 256 * ENTRY_STEPS;
/** What a frame costs to keep, besides its bytes. */
const FRAME_BYTES = 200;

export class FrameQueue {
  /** The memory of the frames that wait. While there are any, the connection should not be read. */
  bytes = 0;
  readonly #dependencies: FrameQueueDependencies;
  #waiting: Waiting[] = [];
  /** Steps that are not counted against a turn yet. */
  #steps = 0;
  /** Whether it has had a slice, and so has to look at the turn before its next frame. */
  #hasHadSlice = false;

  constructor(dependencies: FrameQueueDependencies) {
    this.#dependencies = dependencies;
  }

  /** Takes `frame` at once, or a copy of it in a later turn. */
  add(frame: Uint8Array): void {
    if (this.bytes === 0 && !this.#mustWait(frame)) return this.#take(frame);
    const { clock, turns, stalls } = this.#dependencies;
    if (this.bytes === 0) turns.later(this.#advance);
    const sinceMs = clock.monotonicMs();
    this.#waiting.push({ frame: new Uint8Array(frame), sinceMs, mark: stalls?.mark() });
    this.bytes += FRAME_BYTES + frame.length;
  }

  spend(steps: number): void {
    if ((this.#steps += steps) < SLICE_STEPS) return;
    this.#dependencies.turns.spend(this.#steps);
    this.#steps = 0;
    this.#hasHadSlice = true;
  }

  clear(): void {
    this.#waiting = [];
    this.bytes = 0;
  }

  #mustWait({ length }: Uint8Array): boolean {
    if (!this.#hasHadSlice && length < SLICE_STEPS) return false;
    return this.#dependencies.turns.isSpent && !this.#followsStall;
  }

  /** What is left in the socket from before a stall has to be read now, or it would pass for new. */
  get #followsStall(): boolean {
    const { stalls } = this.#dependencies;
    return stalls?.refusalSince(stalls.mark()) !== undefined;
  }

  #take(frame: Uint8Array, wait?: Wait): void {
    this.#hasHadSlice = false;
    this.spend(REQUEST_STEPS + frame.length);
    this.#dependencies.take(frame, wait);
  }

  readonly #advance = (): void => {
    const { clock, turns, advanced } = this.#dependencies;
    let taken = 0;
    while (this.bytes > 0 && (taken === 0 || !this.#mustWait(this.#waiting[taken]!.frame))) {
      const { frame, sinceMs, mark } = this.#waiting[taken++]!;
      this.bytes -= FRAME_BYTES + frame.length;
      this.#take(frame, { ms: clock.monotonicMs() - sinceMs, mark });
    }
    this.#waiting.splice(0, taken);
    if (this.bytes > 0) turns.later(this.#advance);
    advanced();
  };
}
