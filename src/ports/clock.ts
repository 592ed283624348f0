/** The only source of time. */
export type Clock = {
  /** Whole milliseconds since the epoch; may jump. For timestamps only, never for waiting. */
  wallMs(): number;
  /** Milliseconds that never go back, from an arbitrary start; fractions allowed. */
  monotonicMs(): number;
  /** Calls `task` once, `delayMs` (≥ 0) from now, never within this call. */
  setTimeout(task: () => void, delayMs: number): Timer;
  clearTimeout(timer: Timer): void;
  /**
   * Calls `task` once, after all work of this event-loop turn; gathers messages into one frame.
   * Work takes no time on a simulated clock, so `after work` tells it to let some pass.
   */
  endOfTurn(task: () => void, when?: 'after work'): void;
};

/** A pending timer of one Clock; opaque. */
export type Timer = object | number;
