/**
 * Backpressure for one client connection, on either port (RULES A19, A20). It counts the
 * connection's memory, and decides when to read from it, when to start its next request, and when
 * to disconnect it. If a request may not start, the Redis port waits and the client port answers
 * `OVERLOADED`. A *room* is a memory reservation (room-queue.ts).
 */
import { Arrival } from '../../../core/base/deadline.ts';
import type { DeadlineClock } from '../../../core/base/deadline.ts';
import { knob } from '../../../core/base/knobs.ts';
import { Line } from '../../../core/collections/line.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Connection } from '../../../ports/links.ts';
import type { Trace } from '../../../ports/trace.ts';
import type { Config } from '../../runtime/config/config.ts';
import type { Stage, Stages } from '../../runtime/turns/stages.ts';
import type { Turns } from '../../runtime/turns/turns.ts';
import { SMALL_REPLY_BYTES } from './memory-budget.ts';
import type {
  BudgetConfig,
  Holder,
  MemoryBudget,
  ReplyKind,
  RoomKind,
  Usage,
} from './memory-budget.ts';
import type { Room } from './room-queue.ts';
import { RoomWaits } from './room-waits.ts';

export type FlowParts = {
  readonly clock: Clock;
  readonly config: BudgetConfig & Pick<Config, 'inFlightMax' | 'requestTimeoutMs'>;
  readonly trace?: Trace;
  readonly budget: MemoryBudget;
  readonly stalls: DeadlineClock;
  readonly turns: Turns;
  readonly stages: Stages;
};

export type FlowSocket = Pick<Connection, 'bufferedBytes' | 'sentBytes' | 'setReading'>;

/** The session of the connection. */
export type FlowOwner = {
  readonly demand: Demand;
  /** Whether all requests that it has taken are answered. */
  readonly isIdle: boolean;
  /** Whether the next reply waits for memory, which blocks all later replies. */
  readonly isBlocked?: boolean;
  /** Decodes as much input as the limits allow, and then calls `regulate`. */
  decode(): void;
  /** Decodes input and writes replies as far as the limits allow, and then calls `regulate`. */
  advance(): void;
  /** Closes the connection at once, and its flow control with it. */
  cut(reason: 'memory' | 'unread' | 'error'): void;
  /**
   * Called if the connection was not read during a stall or soon after it, so that writes from
   * before the stall could be mistaken for new ones (A17). If the session has this method, all
   * further input counts as old.
   */
  missedStall?(): void;
};

/** When input was read, and its mark (see room-waits.ts). */
export type Origin = { readonly arrival: Arrival; readonly mark: number };
export type Input = Origin & { readonly bytes: Uint8Array };
type Queued = Input & { before: Queued | undefined; after: Queued | undefined };

/**
 * Whether a session wants more input. `ahead` asks to read ahead while the session waits for its
 * client to read replies. Some clients write a whole pipeline first, and would otherwise deadlock.
 */
export type Demand = 'more' | 'ahead' | 'none';

/**
 * A reply up to this size needs no reservation, and a client with at most this much unread does not
 * count as behind.
 */
const FREE_REPLY_BYTES = knob('flow.freeReplyBytes', 256 * 1024, [16, 256]);
/** An incomplete request needs a reservation once this much of it has arrived. */
const LARGE_REQUEST_BYTES = knob('flow.largeRequestBytes', 32 * 1024, [16]);
/** The copies of a request in flight: as received, in its record, and for the disk or peers. */
const REQUEST_COPIES = 3;
/** The memory overhead of each queued piece of input. */
const INPUT_BYTES = 400;
/** Usage below this is the normal overhead of a connection, and is not counted. */
const COUNTED_FROM_BYTES = 256;
/** A connection that uses at most this share of its limit continues even if memory is short. */
const SMALL_SHARE = 1 / 512;

/** Returns the kind of room that a reply needs, if any. A short listing may hold much memory. */
export const replyKindOf = (replyBytes: number, heldBytes: number): ReplyKind | undefined => {
  if (replyBytes > SMALL_REPLY_BYTES.value) return 'large reply';
  return heldBytes > FREE_REPLY_BYTES.value ? 'small reply' : undefined;
};

export class FlowControl implements Holder {
  /** The size of the unanswered requests, and the memory reserved for their values. */
  requestBytes = 0;
  reservedBytes = 0;
  /** The connection has had its share of this turn, and is advanced in a later one. */
  awaitsTurn = false;
  /** The session sets this for each write. It stays set until the client has all replies. */
  owesWrite = false;
  /** The session sets it when the client sends no more. Such a client may have closed. */
  hasInputEnded = false;
  readonly waits: RoomWaits;
  readonly #socket: FlowSocket;
  readonly #parts: FlowParts;
  readonly #owner: FlowOwner;
  readonly #meter: (steps: number) => boolean;
  readonly #input = new Line<Queued>();
  #inputBytes = 0;
  #replyBytes = 0;
  #usage: Usage = { held: 0, reserved: 0, replies: 0, blocked: 0 };
  #requestRoom: Room | undefined;
  /** The socket's count of sent bytes, and when that count was last seen to change. */
  #progress = { sentBytes: NaN, atMs: 0 };
  /** When the current pause in reading began, and when a pause that outlasted a stall began. */
  #pausedAt: Arrival | undefined;
  #missedFrom: Arrival | undefined;
  #awaitsReader = false;
  #isDecodeDue = false;
  #isAdvanceDue = false;
  #isLost = false;
  #isClosed = false;

  constructor(socket: FlowSocket, parts: FlowParts, owner: FlowOwner) {
    this.#socket = socket;
    this.#parts = parts;
    this.#owner = owner;
    this.#meter = parts.turns.meter();
    this.waits = new RoomWaits(parts.clock, () => this.advanceSoon());
  }

  /** Whether the socket is gone, so that nobody gets a reply any more. */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** Whether reading a large request is paused until memory is reserved for it. */
  get awaitsRoom(): boolean {
    return this.#requestRoom?.isGranted === false;
  }

  /** Whether so little input is queued that reading on is cheap, and dates new input accurately. */
  get hasLittleInput(): boolean {
    return this.#inputBytes < LARGE_REQUEST_BYTES.value;
  }

  /** The arrival of input that is read now. A request's time runs while it waits for room. */
  get arrival(): Arrival {
    return this.#missedFrom ?? new Arrival(this.#parts.stalls, this.waits.lastMs);
  }

  get isReading(): boolean {
    return this.#pausedAt === undefined;
  }

  get hasMissedStall(): boolean {
    return this.#missedFrom !== undefined;
  }

  /** The oldest input that waits. */
  get nextInput(): Input | undefined {
    return this.#input.first;
  }

  /** Keeps `bytes`, which must not change, for the stage `decode`. Call it in the socket's callback. */
  queue(bytes: Uint8Array): void {
    const { arrival, waits } = this;
    if (waits.hasExpired) waits.setHeldUp(true);
    this.#input.add({ bytes, arrival, mark: waits.mark, before: undefined, after: undefined });
    this.#inputBytes += INPUT_BYTES + bytes.length;
    this.#record(this.#usage.held + bytes.length);
    // A socket keeps reading until `regulate` stops it, so decode large input at once.
    if (!this.hasLittleInput || this.#parts.budget.isShort)
      return this.guard(() => this.#owner.decode());
    if (this.#isDecodeDue) return;
    this.#isDecodeDue = true;
    this.#parts.stages.add('decode', this.decodeQueued);
  }

  /** Also call this when the socket has closed, so that the last input is decoded first. */
  readonly decodeQueued = (): void => {
    if (!this.#isDecodeDue) return;
    this.#isDecodeDue = false;
    this.guard(() => this.#owner.decode());
  };

  take(): Input | undefined {
    const { first } = this.#input;
    if (first === undefined) return undefined;
    this.#input.delete(first);
    this.#inputBytes -= INPUT_BYTES + first.bytes.length;
    return first;
  }

  /** Counts work against the turn, and returns whether the connection may go on in this one. */
  spend(steps: number): boolean {
    if (this.#meter(steps)) return true;
    this.awaitsTurn = true;
    this.#parts.turns.later(this.#resume);
    return false;
  }

  /**
   * Returns whether it is too late to begin a Redis write. Once it is too late for one command, it
   * is too late for all later ones.
   */
  isTooLate(arrival: Arrival): boolean {
    if (this.#isLost && arrival.ageMs >= this.#parts.config.requestTimeoutMs) this.waits.expire();
    return this.waits.hasExpired;
  }

  /** Whether the connection's unread replies and its requests in flight allow one more request. */
  get mayStart(): boolean {
    return this.#isWithinShare(this.requestBytes);
  }

  /** Whether its unread replies allow one more value. */
  get mayReply(): boolean {
    return this.#isWithinShare(0);
  }

  /** Whether a reply may be kept back by choice, which must leave memory for other requests. */
  mayDelayReply(bytes: number): boolean {
    const { budget, config } = this.#parts;
    const keptBytes = this.#unreadBytes + this.#replyBytes + bytes;
    return keptBytes <= config.clientBufferBytesMax / 4 && budget.isPlentiful;
  }

  /** Whether the client has so much unread that deferrable output should wait. */
  get isBehind(): boolean {
    return this.#unreadBytes > FREE_REPLY_BYTES.value;
  }

  /** Whether a further read should wait until the client has caught up, and leave memory to others. */
  get defersReads(): boolean {
    return this.isBehind && this.#parts.budget.isContended;
  }

  /**
   * Call it after writing a reply. The write exposes a closed client by causing a TCP reset, so the
   * wait for a turn restarts. So does the wait for memory, unless memory is short.
   */
  replied(): void {
    this.waits.noteTurn(false);
    if (!this.#parts.budget.isShort) this.waits.restart();
  }

  /**
   * A multi-key command sends no reply for a long time, so each answered key restarts the wait for
   * a turn. While reading is paused, a close would go unnoticed, so only every `inFlightMax`-th key
   * restarts it.
   */
  keyAnswered(position: number): void {
    if (this.hasInputEnded) return;
    if (this.isReading || position % this.#parts.config.inFlightMax === 0)
      this.waits.noteTurn(false);
  }

  /**
   * Whether the connection may request one more value. The first is always allowed, so a GET never
   * waits for other connections. Most values are far smaller than their reservation, so a
   * connection that reads small values may exceed its share.
   */
  mayReserve(lastValueBytes: number): boolean {
    if (this.reservedBytes === 0) return true;
    const { budget, config } = this.#parts;
    const [unread, share] = [this.#unreadBytes, config.clientBufferBytesMax / 2];
    const isSmall = unread === 0 && lastValueBytes * config.inFlightMax <= share;
    const values = lastValueBytes === Infinity ? 'unknown' : isSmall ? 'small' : 'large';
    const allowed = budget.allowanceOf(this.#usage, share, values);
    return unread + this.#replyBytes + this.reservedBytes < allowed;
  }

  /** Returns undefined if the room cannot be granted at once. */
  tryReserve(kind: RoomKind, bytes: number): Room | undefined {
    return this.#parts.budget.rooms[kind].tryReserve(bytes);
  }

  /** The session is advanced when the room is granted, unless that happens at once. */
  reserve(kind: RoomKind, bytes: number): Room {
    return this.#parts.budget.rooms[kind].reserve(bytes, this.advance);
  }

  /** Releases the reservation of a reply, once the reply itself is counted as held. */
  release(room: Room): void {
    room.release();
    this.#record(Math.max(this.#usage.held, this.#replyBytes));
  }

  /** Counts more bytes of replies that are not written yet, or fewer if negative. */
  holdReply(bytes: number): void {
    this.#replyBytes += bytes;
    // Record a large reply at once, so that other connections see it before they keep theirs.
    if (bytes > FREE_REPLY_BYTES.value) this.#record(this.#usage.held + bytes);
  }

  /**
   * Records the connection's memory use, and pauses or resumes reading. `partBytes` is the received
   * part of an incomplete request. `otherBytes` is whatever else the session holds, minus the
   * output that a pool counts.
   */
  regulate(partBytes: number, otherBytes: number): void {
    if (this.#isClosed) return;
    const { budget, config } = this.#parts;
    const inputBytes = this.#inputBytes + partBytes + REQUEST_COPIES * this.requestBytes;
    const unread = this.#unreadBytes;
    this.#awaitsReader = unread > 0;
    if (unread === 0 && this.#owner.isIdle) this.owesWrite = false;
    this.#record(inputBytes + otherBytes + this.#replyBytes + unread);
    if (partBytes < LARGE_REQUEST_BYTES.value || this.#isLost || this.waits.hasExpired)
      this.#requestRoom = void this.#requestRoom?.release();
    else {
      const bytes = REQUEST_COPIES * config.links.clientFrameBytesMax;
      this.#requestRoom ??= this.reserve('request', bytes);
    }
    const { demand } = this.#owner;
    const hasRoom =
      demand === 'ahead' ? !budget.isShort || (this.isBehind && this.mayStart) : !this.awaitsRoom;
    if (!this.#isLost) this.#setReading(demand !== 'none' && hasRoom);
    this.waits.setHeldUp(!this.isReading || this.#requestRoom !== undefined);
    budget.enforce();
  }

  /** Call it when the socket has finished a write. */
  sent(): void {
    if (this.#awaitsReader) this.advanceSoon();
  }

  readonly advance = (): void => {
    this.#isAdvanceDue = false;
    this.guard(() => this.#owner.advance());
  };

  /** Advances the session once, in the last stage of this turn. */
  advanceSoon(): void {
    if (this.#isAdvanceDue) return;
    this.#isAdvanceDue = true;
    this.#parts.stages.add('write', this.advance);
  }

  inStage(stage: Stage, step: () => void): void {
    this.#parts.stages.add(stage, () => this.guard(step));
  }

  guard(step: () => void): void {
    try {
      step();
    } catch (error) {
      this.crashed(error);
    }
  }

  /** An unexpected error in a step of the session ends this connection, and nothing else. */
  crashed(error: unknown): void {
    this.#parts.trace?.log('error', 'client-request.crashed', { error: String(error) });
    this.#owner.cut('error');
  }

  unreadMs(): number {
    const atMs = this.#parts.clock.monotonicMs();
    const sentBytes = this.#unreadBytes > 0 ? (this.#socket.sentBytes?.() ?? NaN) : NaN;
    if (sentBytes !== this.#progress.sentBytes) this.#progress = { sentBytes, atMs };
    return atMs - this.#progress.atMs;
  }

  cut(reason: 'memory' | 'unread'): void {
    this.#owner.cut(reason);
  }

  /** Call it when the socket is gone. The input stays counted until `close`. */
  lose(): void {
    this.hasInputEnded = true;
    this.#isLost = true;
  }

  close(): void {
    this.lose();
    this.waits.close();
    this.#isClosed = true;
    this.#isDecodeDue = false;
    this.#input.takeAll();
    this.#requestRoom = void this.#requestRoom?.release();
    this.#parts.budget.record(this, { held: 0, reserved: 0 });
  }

  get #unreadBytes(): number {
    return this.#isLost ? 0 : this.#socket.bufferedBytes();
  }

  #setReading(shouldRead: boolean): void {
    if (shouldRead === this.isReading) return;
    const [{ stalls }, pausedAt] = [this.#parts, this.#pausedAt];
    this.#pausedAt = shouldRead ? undefined : new Arrival(stalls);
    this.#socket.setReading?.(shouldRead);
    if (!this.#owner.missedStall || !pausedAt?.hasStalled || stalls.isCatchingUp()) return;
    this.#missedFrom = pausedAt;
    this.#owner.missedStall();
  }

  #isWithinShare(requestBytes: number): boolean {
    const { budget, config } = this.#parts;
    const unread = this.#unreadBytes + this.#replyBytes;
    if (unread + requestBytes <= SMALL_SHARE * config.clientBufferBytesMax) return true;
    return unread <= config.clientBufferBytesMax / 2 && !budget.isTooMuch(this.#usage.held);
  }

  #record(bytes: number): void {
    const [held, reserved] = [bytes < COUNTED_FROM_BYTES ? 0 : bytes, this.reservedBytes];
    const blocked = this.#owner.isBlocked === true ? Math.min(held, this.#replyBytes) : 0;
    const replies = held === 0 ? 0 : Math.min(held, this.#unreadBytes + this.#replyBytes) - blocked;
    const usage = this.#usage;
    const isSame =
      held === usage.held &&
      reserved === usage.reserved &&
      replies === usage.replies &&
      blocked === usage.blocked;
    if (this.#isClosed || isSame) return;
    this.#parts.budget.record(this, (this.#usage = { held, reserved, replies, blocked }));
  }

  readonly #resume = (): void => {
    this.awaitsTurn = false;
    this.advance();
  };
}
