/**
 * How many requests may wait at a node at once. An overloaded process is late: its timers fire
 * after they were due. Then the room for waiting requests shrinks quickly; while timers are
 * punctual and the room is used, it grows step by step. Requests beyond it are queued or refused
 * (RULES A27), so that those let in are answered about as fast as ever.
 *
 *   late, 900 of 1,000 waiting ─▶ 630 ─late▶ 441 ─▶ … ─in time, room used▶ 450 ─▶ …
 *
 * As many requests as the process answers within 50 ms may always wait: such a burst is no
 * overload, and a refused client would come back later than that.
 */
export type ThrottleLimits = {
  /** This many are always let in. */
  readonly waitingMin: number;
  readonly waitingMax: number;
  /** A timer that fires later than this means overload, ms. */
  readonly lateMs: number;
};

/** Since the last check: the most requests waiting at once, and how late this check is. */
export type Seen = { readonly peak: number; readonly lateMs: number };

/** Only repeated lateness shrinks the room below this: so few requests are not yet a queue. */
const BURST = 128;
const SHRINK = 0.7;
/** Growth of room that is used; small, since one punctual check after a late one proves little. */
const GROW = 1.02;
/** Growth of unused room, up to a burst. */
const RECOVER = 1.1;
/** Room is used from this share on; only then does punctuality show that there could be more. */
const USED = 0.8;

/** Requests that together take no longer than this may always wait, ms. */
const WORTH_MS = 50;
/** The most such requests, however cheap: expensive ones may come next. */
const WORTH_MAX = 512;
/** Measurements fade exponentially over this time, ms. */
const REMEMBERED_MS = 1000;
/** Fewer answers than this prove nothing. */
const ANSWERS_MIN = 20;

/** How fast this process works, from its recent answers and the time it was busy. */
export class Pace {
  #answered = 0;
  #busyMs = 0;

  /** What was answered, and how long the process was busy, in the last `elapsedMs`. */
  record(answered: number, busyMs: number, elapsedMs: number): void {
    const remembered = Math.exp(-elapsedMs / REMEMBERED_MS);
    this.#answered = this.#answered * remembered + answered;
    this.#busyMs = this.#busyMs * remembered + busyMs;
  }

  /** How many requests the process answers within WORTH_MS, at most WORTH_MAX; 0 if unknown. */
  get worth(): number {
    if (this.#answered < ANSWERS_MIN || this.#busyMs === 0) return 0;
    return Math.min(WORTH_MAX, Math.round((WORTH_MS * this.#answered) / this.#busyMs));
  }
}

export const nextRoom = (room: number, { peak, lateMs }: Seen, limits: ThrottleLimits): number => {
  const within = (wanted: number): number =>
    Math.min(limits.waitingMax, Math.max(limits.waitingMin, Math.round(wanted)));
  if (lateMs > limits.lateMs) return within(Math.min(room, Math.max(peak, BURST)) * SHRINK);
  if (peak >= room * USED) return within(Math.max(room + 1, room * GROW));
  return within(room < BURST ? Math.max(room + 1, room * RECOVER) : room);
};
