/**
 * The part of the Redis port in its node's stop (RULES D6).
 *
 *   told to stop ──▶ each input ends, at a pause or soon ──▶ all are answered ──▶ the node drains
 *                                                  or time runs out: the node refuses the rest
 */
import { knob } from '../core/base/knobs.ts';
import type { Capability } from '../node/runtime/capability/capability.ts';
import type { Config } from '../node/runtime/config/config.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Session } from './session.ts';

type Parts = { readonly clock: Clock; readonly config: Pick<Config, 'drainTimeoutMs'> };

/** A connection has paused once it has been idle from one look to the next. */
export const LOOK_MS = 50;
/** After this time, the input of a connection ends without a pause. */
export const PAUSE_WAIT_MS = knob('redis.pauseWaitMs', 500, [0, 100]);
/** The node serves for this share of `drainTimeoutMs` at most. It needs the rest to hand its keys over. */
const SERVING_SHARE = knob('redis.servingShare', 0.75, [0, 0.02]);

export const servingMsOf = ({ drainTimeoutMs }: Parts['config']): number =>
  SERVING_SHARE.value * drainTimeoutMs;

export class PortStop implements Capability {
  readonly #parts: Parts;
  readonly #sessions: ReadonlySet<Session>;
  #timer: Timer | undefined;
  #done: (() => void) | undefined;
  #isRefusing = false;

  /** `sessions` are those that may still have something to run or to write. */
  constructor(parts: Parts, sessions: ReadonlySet<Session>) {
    this.#parts = parts;
    this.#sessions = sessions;
  }

  /** Whether the node takes no more requests. */
  get isRefusing(): boolean {
    return this.#isRefusing;
  }

  readonly beforeDrain = (done: () => void): void => {
    const { clock, config } = this.#parts;
    const fromMs = clock.monotonicMs();
    const servingMs = servingMsOf(config);
    const look = (): void => {
      const ms = clock.monotonicMs() - fromMs;
      if (ms >= servingMs || this.#sessions.size === 0) return this.#takeWaiter()?.();
      const isLate = ms >= Math.min(PAUSE_WAIT_MS.value, servingMs / 2);
      for (const session of this.#sessions) if (isLate || session.hasPaused()) session.endInput();
      this.#timer = clock.setTimeout(look, Math.min(LOOK_MS, servingMs - ms + 1));
    };
    this.#done = done;
    look();
  };

  readonly drain = (done: () => void): void => {
    this.#done = done;
    this.sessionFinished();
  };

  readonly on = {
    stopping: (): void => {
      this.#isRefusing = true;
      for (const session of this.#sessions) session.endInput();
    },
    stopped: (): void => {
      this.#takeWaiter();
      for (const session of this.#sessions) session.abort();
    },
  };

  sessionFinished(): void {
    if (this.#sessions.size === 0) this.#takeWaiter()?.();
  }

  #takeWaiter(): (() => void) | undefined {
    const done = this.#done;
    if (this.#timer !== undefined) this.#parts.clock.clearTimeout(this.#timer);
    this.#done = this.#timer = undefined;
    return done;
  }
}
