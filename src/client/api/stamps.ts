/**
 * The times of a client's writes, by its own clock, or by the nodes' if that is far off. Each write
 * of a key comes after the one before, even within one millisecond; otherwise last-write-wins might
 * keep the earlier (A8). It gets a greater time, or the same time and a greater put id.
 */
import { putId } from '../../core/base/ids.ts';
import type { Key, PutId } from '../../core/base/ids.ts';
import type { Clock } from '../../ports/clock.ts';

/** Nodes refuse times further ahead than this: a wrong clock gave them, and was set since. */
const AHEAD_MS_MAX = 3_600_000;
/** A WELCOME may have been under way, or unread in a busy program, for this long. */
const NEAR_MS = 5000;
/** Ticks and a clock that is kept right drift apart by less, even in months. */
const SET_BACK_MS = 300_000;

/** Times that ran further ahead of the clock would beat the later writes of other clients. */
const LEAD_MS_MAX = 20;
/** A rank takes the first two bytes of a put id. */
const RANK_MAX = 0xffff;

/** `rank` orders the writes that share a time, from 1 on; it is 0 if the time is not shared. */
export type Stamp = { readonly atMs: number; readonly rank: number };

type Write = { readonly key: Key };

/** The put id of a write with this rank, made of random hex digits. */
export const ranked = (random: string, rank: number): PutId =>
  putId(rank === 0 ? random : rank.toString(16).padStart(4, '0') + random.slice(4));

export class Stamps {
  readonly #clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  /** How far the nodes' clock is ahead of ours (0 if near), and what ours then showed at tick 0. */
  #aheadMs = 0;
  #originMs = 0;
  #nowMs = 0;
  /** The last times of keys written in this millisecond or ahead of it. */
  readonly #last = new Map<Key, Stamp>();
  /** Writes without a stamp yet, in the order in which they began, and what takes each stamp. */
  #unstamped = new Map<Write, (stamp: Stamp) => void>();

  constructor(clock: Pick<Clock, 'wallMs' | 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Takes the time that a node reports; undefined if it is not sure. */
  heard(nowMs: number | undefined): void {
    if (nowMs === undefined) return;
    const [wallMs, usedMs] = [this.#clock.wallMs(), this.nowMs()];
    // Nodes differ a little: to follow each would date later writes before earlier ones.
    const aheadMs = (Math.abs(nowMs - usedMs) > NEAR_MS ? nowMs : usedMs) - wallMs;
    this.#aheadMs = Math.abs(aheadMs) > NEAR_MS ? aheadMs : 0;
    this.#originMs = wallMs - this.#clock.monotonicMs();
  }

  /** What time it is, ms since 1970. */
  nowMs(): number {
    const wallMs = this.#clock.wallMs();
    const aheadMs = this.#aheadMs;
    // How far our clock has jumped since. If by about what it was off, it was corrected. Otherwise
    // back is wrong, while forward the machine may have slept.
    const movedMs = wallMs - this.#clock.monotonicMs() - this.#originMs;
    if (Math.round(movedMs / aheadMs) === 1) return Math.floor(wallMs);
    return Math.floor(wallMs + aheadMs - (movedMs < -SET_BACK_MS ? movedMs : 0));
  }

  /** A write gets its stamp only at `stampAll`, when a node has told what time it is. */
  defer(write: Write, take: (stamp: Stamp) => void): void {
    this.#unstamped.set(write, take);
  }

  /** Call it when a write has ended, since it may never have been sent. */
  forget(write: Write): void {
    this.#unstamped.delete(write);
  }

  /** Call it before any write is sent, since that one may overtake others that wait for room. */
  stampAll(): void {
    if (this.#unstamped.size === 0) return;
    for (const [{ key }, take] of this.#unstamped) take(this.next(key));
    // Not cleared, which would keep old writes alive (core/number-map.ts).
    this.#unstamped = new Map();
  }

  next(key: Key): Stamp {
    const nowMs = this.nowMs();
    if (nowMs !== this.#nowMs) {
      this.#nowMs = nowMs;
      for (const [each, { atMs }] of this.#last) if (atMs < nowMs) this.#last.delete(each);
    }
    const stamp = stampAfter(this.#last.get(key), nowMs);
    this.#last.set(key, stamp);
    return stamp;
  }
}

const stampAfter = (last: Stamp | undefined, nowMs: number): Stamp => {
  if (last === undefined || last.atMs >= nowMs + AHEAD_MS_MAX) return { atMs: nowMs, rank: 0 };
  const { atMs, rank } = last;
  const limitMs = nowMs + LEAD_MS_MAX;
  if (atMs >= limitMs && rank > 0 && rank < RANK_MAX) return { atMs, rank: rank + 1 };
  return { atMs: atMs + 1, rank: atMs + 1 >= limitMs ? 1 : 0 };
};
