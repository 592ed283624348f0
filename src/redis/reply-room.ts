/**
 * The memory of one command's reply (RULES A20). A command that writes gets its room before it runs.
 * One that only reads runs first, and claims room once its reply turns out to need some.
 */
import { replyKindOf } from '../node/requests/memory/flow-control.ts';
import type { FlowControl } from '../node/requests/memory/flow-control.ts';
import { SMALL_REPLY_BYTES } from '../node/requests/memory/memory-budget.ts';
import type { ReplyKind } from '../node/requests/memory/memory-budget.ts';
import type { Room } from '../node/requests/memory/room-queue.ts';

export class ReplyRoom {
  /** Whether the command may drop its results and run again. */
  readonly isRead: boolean;
  /** Whether it has done so. */
  hasDropped = false;
  readonly #flow: FlowControl;
  readonly #bytesMax: number;
  /** The kind of room that the command needs to go on. A write's reply may always be small. */
  #kind: ReplyKind | undefined;
  #room: Room | undefined;
  #replyBytes = 0;
  #heldBytes = 0;

  constructor(flow: FlowControl, bytesMax: number, isRead: boolean) {
    this.isRead = isRead;
    this.#flow = flow;
    this.#bytesMax = bytesMax;
    this.#kind = isRead ? undefined : 'small reply';
  }

  /** Whether it has room, or waits for some. */
  get isClaimed(): boolean {
    return this.#room !== undefined;
  }

  /** Whether it stands in a queue, behind other connections. */
  get isWaiting(): boolean {
    return this.#room?.isGranted === false;
  }

  /**
   * Returns whether the command has the room that it needs. Only the command whose reply is due next
   * joins a queue. Any other waits for its own connection first, and that wait has no limit.
   */
  claim(isNext: boolean): boolean {
    const [flow, kind] = [this.#flow, this.#kind];
    if (kind === undefined) return true;
    const isSmall = this.isRead && kind === 'small reply';
    const bytes = isSmall ? this.#heldBytes + SMALL_REPLY_BYTES.value : this.#bytesMax;
    if (isNext && !flow.isBehind) this.#room ??= flow.reserve(kind, bytes);
    else if (flow.mayReply) this.#room ??= flow.tryReserve(kind, bytes);
    return this.#room?.isGranted === true;
  }

  /**
   * Counts `replyBytes` more of a read's reply, which then holds `heldBytes` in all. Returns false
   * if all of it must be dropped for lack of room.
   */
  grow(replyBytes: number, heldBytes: number, isNext: boolean): boolean {
    if (!this.isRead || this.#kind === 'large reply') return true;
    this.#replyBytes += replyBytes;
    this.#heldBytes = Math.max(this.#heldBytes, heldBytes);
    const kind = replyKindOf(this.#replyBytes, heldBytes);
    if (kind === undefined || kind === this.#kind) return true;
    this.release();
    this.#kind = kind;
    if (this.claim(isNext)) return true;
    this.#replyBytes = 0;
    this.hasDropped = true;
    return false;
  }

  /** Takes room for the largest reply, if that is free. Returns whether the read keeps its results. */
  secure(): boolean {
    if (this.hasDropped) return false;
    if (this.#kind === 'large reply') return true;
    const room = this.#flow.tryReserve('large reply', this.#bytesMax);
    if (room === undefined) return false;
    this.release();
    this.#room = room;
    this.#kind = 'large reply';
    return true;
  }

  release(): void {
    if (this.#room !== undefined) this.#flow.release(this.#room);
    this.#room = undefined;
  }
}
