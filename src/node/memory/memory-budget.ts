/**
 * The memory of all clients of a node, on both ports (RULES A20). A connection *holds* its
 * requests, its transaction and its unread replies, and *reserves* room for replies in flight. A
 * watch holds its unread changes.
 *
 *     0 ── connections may borrow ── ¼ ── ½ ── large requests and replies wait ── 1 ── cuts
 */
import { knob } from '../../core/base/knobs.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Config } from '../config/config.ts';
import { allClientsBytesOf } from '../config/memory.ts';
import { RoomQueue } from './room-queue.ts';

export type Usage = {
  readonly held: number;
  readonly reserved: number;
  /** These unread bytes count from a reply that was granted room until few of them are left. */
  readonly granted?: number;
};

export type Holder = {
  /** Ends the holder, which must record a usage of zero before this call returns. */
  cut(reason: 'memory' | 'unread'): void;
  /** Returns for how long the holder's client has read none of its pending output. */
  unreadMs?(): number;
};

/** The holders in a pool share their bytes, as the subscribers of one message do. */
export type Pool = {
  /** The holders have this much together, with each byte counted once. */
  readonly bytes: number;
  /** Returns each holder with the bytes that it would hold alone. */
  holders(): readonly (readonly [Holder, number])[];
};

export type BudgetConfig = Pick<Config, 'clientBufferBytesMax' | 'allClientsBytesMax' | 'links'>;

/** Most replies of unknown size are small, so they do not wait behind those known to be large. */
export type RoomKind = 'request' | 'large reply' | 'unknown reply';

type Ranked = { readonly holder: Holder; readonly bytes: number; readonly unreadMs: number };

/** From this part of the total on, memory is short. */
const SHORT_FROM = 1 / 2;
/** A connection may have more than its own share until this part is held or reserved. */
const BORROW_UNTIL = knob('flow.borrowUntil', 1 / 4, [0]);
/** Holders are cut off until this part is held, so that not every further byte needs a search. */
const CUT_UNTIL = 127 / 128;
/**
 * While memory is short, the clients that have read nothing for two heartbeats may keep this part.
 */
const UNREAD_SHARE = 1 / 8;

/** The oldest reply that waits for room goes on once none has got any for so long. */
const REPLY_PATIENCE_MS = knob('flow.replyPatienceMs', 5000, [10, 100]);

const NO_USAGE: Usage = { held: 0, reserved: 0 };

export class MemoryBudget {
  readonly rooms: Readonly<Record<RoomKind, RoomQueue>>;
  grantedBytes = 0;
  readonly #config: BudgetConfig;
  readonly #usages = new Map<Holder, Usage>();
  readonly #pools: Pool[] = [];
  #held = 0;
  #reserved = 0;
  #cuts = 0;
  #isCutting = false;

  constructor(clock: Clock, config: BudgetConfig) {
    this.#config = config;
    const ofReplies = { shareMin: 1 / 16, patienceMs: REPLY_PATIENCE_MS.value, lapses: false };
    this.rooms = {
      request: new RoomQueue(clock, this, {
        share: 5 / 8,
        shareMin: 0,
        patienceMs: 200,
        lapses: true,
      }),
      'large reply': new RoomQueue(clock, this, { share: SHORT_FROM, ...ofReplies }),
      'unknown reply': new RoomQueue(clock, this, { share: 3 / 4, ...ofReplies }),
    };
  }

  /** Returns how many holders were cut off, and how many requests and replies have had to wait. */
  get counts(): { readonly cuts: number; readonly waits: number } {
    const waits = Object.values(this.rooms).reduce((sum, queue) => sum + queue.waits, 0);
    return { cuts: this.#cuts, waits };
  }

  get bytesMax(): number {
    return allClientsBytesOf(this.#config);
  }

  get heldBytes(): number {
    let bytes = this.#held;
    for (const pool of this.#pools) bytes += pool.bytes;
    return bytes;
  }

  get isShort(): boolean {
    return this.heldBytes >= SHORT_FROM * this.bytesMax;
  }

  /** Returns the bytes that anybody may take without a reservation. */
  get spareBytes(): number {
    return BORROW_UNTIL.value * this.bytesMax - this.heldBytes;
  }

  /** The pool has to call `enforce` when it has grown. */
  addPool(pool: Pool): void {
    this.#pools.push(pool);
  }

  record(holder: Holder, usage: Usage): void {
    const before = this.#usages.get(holder) ?? NO_USAGE;
    this.#held += usage.held - before.held;
    this.grantedBytes += (usage.granted ?? 0) - (before.granted ?? 0);
    this.#reserved += usage.reserved - before.reserved;
    if (usage.held + usage.reserved > 0) this.#usages.set(holder, usage);
    else if (before !== NO_USAGE) this.#usages.delete(holder);
  }

  /**
   * Returns how many bytes of replies a holder that uses `own` may have now, unread or in flight.
   */
  allowanceOf(own: Usage, shareBytes: number, limit: 'own share' | 'may borrow'): number {
    const others = this.heldBytes + this.#reserved - own.held - own.reserved;
    const share = Math.min(shareBytes, this.bytesMax - others);
    return limit === 'own share'
      ? share
      : Math.max(share, BORROW_UNTIL.value * this.bytesMax - others);
  }

  /** Returns whether memory is short, and would be if all holders had `heldBytes`. */
  isTooMuch(heldBytes: number): boolean {
    return this.isShort && heldBytes * this.#usages.size >= SHORT_FROM * this.bytesMax;
  }

  /** Cuts off holders while all together hold more than the total. */
  enforce(): void {
    if (this.heldBytes <= this.bytesMax || this.#isCutting) return;
    this.#isCutting = true;
    for (const { holder } of this.#ranked()) {
      if (this.heldBytes <= CUT_UNTIL * this.bytesMax) break;
      this.#cuts += 1;
      holder.cut('memory');
    }
    this.#isCutting = false;
  }

  /**
   * Cuts off clients that do not read, if others need their memory. Call it once a gossip round.
   */
  cutUnread(): void {
    const patienceMs = 2 * this.#config.links.heartbeatMs;
    const unread = this.#ranked().filter(({ unreadMs }) => unreadMs >= patienceMs);
    let left = unread.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const { holder, bytes } of unread) {
      const isNeeded = this.isShort || this.rooms['large reply'].hasWaiters;
      if (!isNeeded || left <= UNREAD_SHARE * this.bytesMax) return;
      left -= bytes;
      this.#cuts += 1;
      holder.cut('unread');
    }
  }

  /** Sorts the holders by the seconds since they last read, and then by size, both descending. */
  #ranked(): readonly Ranked[] {
    const secondsOf = ({ unreadMs }: Ranked): number => Math.floor(unreadMs / 1000);
    return [
      ...[...this.#usages].map(([holder, { held }]) => [holder, held] as const),
      ...this.#pools.flatMap((pool) => (pool.bytes > 0 ? pool.holders() : [])),
    ]
      .filter(([, bytes]) => bytes > 0)
      .map(([holder, bytes]) => ({ holder, bytes, unreadMs: holder.unreadMs?.() ?? 0 }))
      .toSorted((a, b) => secondsOf(b) - secondsOf(a) || b.bytes - a.bytes);
  }
}
