/**
 * The memory of all clients of a node, on both ports (RULES A20). A connection *holds* its requests,
 * its transaction and its unread replies, and *reserves* room for replies in flight. A watch holds
 * its unread changes.
 *
 *     0 ── connections may borrow ── ¼ ── ½ ── large requests wait ── 1 ── the largest are cut off
 */
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Config } from '../config/config.ts';
import { allClientsBytesOf } from '../config/memory.ts';

export type Usage = { readonly held: number; readonly reserved: number };

export type Holder = {
  /** Ends the holder, which records within this call that it holds nothing. */
  cut(reason: 'memory'): void;
};

export type Reader = Holder & {
  /** Asks `mayRead` again. */
  review(): void;
};

/** Holders that share their bytes, as the subscribers of one message do. */
export type Pool = {
  /** What all of them hold, with each byte counted once. */
  readonly bytes: number;
  /** Each with what it would hold alone. */
  holders(): readonly (readonly [Holder, number])[];
};

export type BudgetConfig = Pick<Config, 'clientBufferBytesMax' | 'allClientsBytesMax' | 'links'>;

/** A request in flight is in memory so many times: as it came, in its record, and for disk or peers. */
export const REQUEST_COPIES = 3;

/** From this part of the total on, memory is short. The rest is left for replies and messages. */
const SHORT_FROM = 1 / 2;
/** A connection may reserve more than its own share until this part is held or reserved. */
const BORROW_UNTIL = 1 / 4;
/** Holders are cut off until this part is held, so that not every further byte needs a search. */
const CUT_UNTIL = 127 / 128;
/** A request is large once so much of it has arrived and it is not whole yet. */
const LARGE_REQUEST_BYTES = 32 * 1024;
/** How often the large requests that wait are looked at. One goes on while less than `SLOW_FROM` is expected. */
const LOOK_EVERY_MS = 10;
const SLOW_FROM = 5 / 8;
/** After so many looks in vain, one goes on in any case. Those under way may be slow, or stuck. */
const LOOKS_MAX = 20;

const NO_USAGE: Usage = { held: 0, reserved: 0 };

export class MemoryBudget {
  /** How many holders were cut off, and how many large requests have had to wait. */
  readonly counts = { cuts: 0, waits: 0 };
  readonly #clock: Pick<Clock, 'setTimeout' | 'clearTimeout'>;
  readonly #config: BudgetConfig;
  readonly #usages = new Map<Holder, Usage>();
  readonly #pools: Pool[] = [];
  /** The connections that are reading a large request, and those that wait to; oldest first. */
  readonly #reading = new Set<Reader>();
  readonly #waiting = new Set<Reader>();
  /** Those of the first that are expected to have their whole request soon. */
  readonly #expected = new Set<Reader>();
  #timer: Timer | undefined;
  #looks = 0;
  #held = 0;
  #reserved = 0;
  #isCutting = false;

  constructor(clock: Pick<Clock, 'setTimeout' | 'clearTimeout'>, config: BudgetConfig) {
    this.#clock = clock;
    this.#config = config;
  }

  get bytesMax(): number {
    return allClientsBytesOf(this.#config);
  }

  get heldBytes(): number {
    let bytes = this.#held;
    for (const pool of this.#pools) bytes += pool.bytes;
    return bytes;
  }

  /** The bytes of replies, unread or in flight, at which a connection stops taking commands. */
  get shareBytes(): number {
    return this.#config.clientBufferBytesMax / 2;
  }

  get mayReadAhead(): boolean {
    return this.heldBytes < SHORT_FROM * this.bytesMax;
  }

  /** The pool has to call `enforce` when it has grown. */
  addPool(pool: Pool): void {
    this.#pools.push(pool);
  }

  record(holder: Holder, usage: Usage): void {
    const before = this.#usages.get(holder) ?? NO_USAGE;
    this.#held += usage.held - before.held;
    this.#reserved += usage.reserved - before.reserved;
    if (usage.held + usage.reserved > 0) this.#usages.set(holder, usage);
    else if (before !== NO_USAGE) this.#usages.delete(holder);
    if (usage.held === 0) this.#endReading(holder as Reader);
  }

  /** How many bytes of replies `holder` may have now, unread or in flight. */
  allowanceOf(holder: Holder, limit: 'own share' | 'may borrow'): number {
    const own = this.#usages.get(holder) ?? NO_USAGE;
    const others = this.heldBytes + this.#reserved - own.held - own.reserved;
    const share = Math.min(this.shareBytes, this.bytesMax - others);
    return limit === 'own share' ? share : Math.max(share, BORROW_UNTIL * this.bytesMax - others);
  }

  /** Whether memory is short, and `holder` has at least an equal share of what it is short from. */
  holdsTooMuch(holder: Holder): boolean {
    if (this.mayReadAhead) return false;
    const { held } = this.#usages.get(holder) ?? NO_USAGE;
    return held * this.#usages.size >= SHORT_FROM * this.bytesMax;
  }

  /** Whether a decoded request may begin. `mayRead` has left room only for one of a frame's size. */
  hasRoomFor(bytes: number): boolean {
    return bytes <= this.#config.links.clientFrameBytesMax || this.mayReadAhead;
  }

  /**
   * Whether `reader` may read on, now that it has `partBytes` of a request. If not, it is reviewed
   * later. Thousands of large requests that all arrived at once would fill any budget.
   */
  mayRead(reader: Reader, partBytes: number): boolean {
    if (partBytes < LARGE_REQUEST_BYTES) this.#endReading(reader);
    else if (this.#reading.has(reader)) return true;
    else if (this.#waiting.size === 0 && this.#hasRoomToRead) this.#beginReading(reader);
    else if (!this.#waiting.has(reader)) {
      this.counts.waits += 1;
      this.#waiting.add(reader);
      this.#timer ??= this.#clock.setTimeout(this.#look, LOOK_EVERY_MS);
    }
    return this.#waiting.size === 0 || !this.#waiting.has(reader);
  }

  /** If all together hold more than the total, cuts off those that hold most. */
  enforce(): void {
    if (this.heldBytes <= this.bytesMax || this.#isCutting) return;
    this.#isCutting = true;
    const holders = [
      ...[...this.#usages].map(([holder, { held }]) => [holder, held] as const),
      ...this.#pools.flatMap((pool) => pool.holders()),
    ];
    for (const [holder, bytes] of holders.toSorted((a, b) => b[1] - a[1])) {
      if (bytes === 0 || this.heldBytes <= CUT_UNTIL * this.bytesMax) break;
      this.counts.cuts += 1;
      holder.cut('memory');
    }
    this.#isCutting = false;
  }

  /** What may be held once the large requests that are being read are whole. */
  get #expectedBytes(): number {
    const growthBytes = (REQUEST_COPIES - 1) * this.#config.links.clientFrameBytesMax;
    return this.heldBytes + this.#expected.size * growthBytes;
  }

  get #hasRoomToRead(): boolean {
    return this.#expectedBytes < SHORT_FROM * this.bytesMax;
  }

  #endReading(reader: Reader): void {
    if (this.#reading.size > 0 && this.#reading.delete(reader)) this.#expected.delete(reader);
    if (this.#timer === undefined || !this.#waiting.delete(reader) || this.#waiting.size > 0)
      return;
    this.#clock.clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #beginReading(reader: Reader): void {
    this.#reading.add(reader);
    this.#expected.add(reader);
  }

  readonly #look = (): void => {
    this.#timer = undefined;
    const isOverdue = ++this.#looks >= LOOKS_MAX;
    if (isOverdue) this.#expected.clear();
    if (isOverdue || this.#expectedBytes < SLOW_FROM * this.bytesMax) this.#admit();
    if (this.#waiting.size > 0) this.#timer ??= this.#clock.setTimeout(this.#look, LOOK_EVERY_MS);
  };

  #admit(): void {
    this.#looks = 0;
    for (const reader of this.#waiting) {
      this.#waiting.delete(reader);
      this.#beginReading(reader);
      reader.review();
      if (!this.#hasRoomToRead) break;
    }
  }
}
