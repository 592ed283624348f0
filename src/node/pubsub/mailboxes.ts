/**
 * The messages that the subscribers at this node have yet to get (RULES P4). A mailbox has only
 * references, so a message is kept and counted once. All mailboxes share one place in the rotation
 * of turns (A19).
 */
import { knob } from '../../core/base/knobs.ts';
import { ENTRY_STEPS } from '../../core/base/slices.ts';
import { costOf } from '../../core/base/topics.ts';
import type { Delivery, Message, Subscriber } from '../../core/base/topics.ts';
import type { Config } from '../config/config.ts';
import type { Holder, MemoryBudget, Pool } from '../memory/memory-budget.ts';
import type { Turns } from '../turns/turns.ts';

export type MailboxesDependencies = {
  readonly config: Pick<Config, 'clientBufferBytesMax'>;
  readonly budget: MemoryBudget;
  readonly turns: Turns;
};

export type MailboxReader = Pick<Holder, 'unreadMs'> & {
  /** Sends what the client can take now, or cuts it off if the mailbox has overflowed. */
  read(): void;
  /** The node does not serve any more. */
  end(): void;
};

/** Publishers wait while this share of `clientBufferBytesMax` waits for the node in one mailbox. */
const UNOFFERED_EACH = 1 / 4;
/** They also wait while all have so much. Less would need more writes for the same messages. */
const UNOFFERED_BYTES_MAX = knob('mailboxes.unofferedBytes', 256 * 1024 * 1024, [1, 2000]);
/** What a message costs in each mailbox, and for each topic that it belongs to. */
const [REFERENCE_BYTES, DELIVERY_BYTES] = [8, 512];

export class Mailboxes implements Pool {
  readonly #dependencies: MailboxesDependencies;
  readonly #open = new Set<Mailbox>();
  /** The mailboxes whose readers wait for a turn; oldest first. */
  readonly #due = new Set<Mailbox>();
  /** Those of them that publishers wait for. */
  readonly #crowded = new Set<Mailbox>();
  /** How many deliveries of each message lie in mailboxes. */
  readonly #deliveries = new Map<Message, number>();
  readonly #awaitingRoom = new Set<() => void>();
  #bytes = 0;
  #unofferedBytes = 0;

  constructor(dependencies: MailboxesDependencies) {
    this.#dependencies = dependencies;
    dependencies.budget.addPool(this);
  }

  /** The memory of all unread messages. */
  get bytes(): number {
    return this.#bytes;
  }

  holders(): readonly (readonly [Holder, number])[] {
    return [...this.#open].map((mailbox) => [mailbox, mailbox.heldBytes]);
  }

  open(reader: MailboxReader): Mailbox {
    const mailbox = new Mailbox(this, reader);
    this.#open.add(mailbox);
    return mailbox;
  }

  /** Returns whether further messages have to wait for this node's work. If so, it calls `resume` later. */
  holdBack(resume: () => void): boolean {
    const { turns } = this.#dependencies;
    if (this.#isBehind) this.#awaitingRoom.add(resume);
    else if (turns.isSpent) turns.later(resume);
    else return false;
    return true;
  }

  /** Calls the reader of `mailbox` in a turn that is not spent. */
  schedule(mailbox: Mailbox): void {
    if (this.#due.size === 0) this.#dependencies.turns.later(this.#serve);
    this.#due.add(mailbox);
  }

  added(mailbox: Mailbox, delivery: Delivery): void {
    const { config, budget } = this.#dependencies;
    this.count(delivery, 1);
    this.schedule(mailbox);
    this.#setUnoffered(mailbox, mailbox.unofferedBytes + costOf(delivery.message));
    if (mailbox.bytes > config.clientBufferBytesMax) mailbox.cut();
    budget.enforce();
  }

  count(delivery: Delivery, change: 1 | -1): void {
    this.#bytes += change * REFERENCE_BYTES;
    delivery.mailboxes += change;
    if (delivery.mailboxes !== (change === 1 ? 1 : 0)) return;
    const { message, topic } = delivery;
    const before = this.#deliveries.get(message) ?? 0;
    const after = before + change;
    if (after === 0) this.#deliveries.delete(message);
    else this.#deliveries.set(message, after);
    this.#bytes += change * (DELIVERY_BYTES + topic.name.length + message.channel.length);
    if (before === 0 || after === 0) this.#bytes += change * costOf(message);
  }

  closed(mailbox: Mailbox): void {
    this.#open.delete(mailbox);
  }

  get #isBehind(): boolean {
    return this.#crowded.size > 0 || this.#unofferedBytes > UNOFFERED_BYTES_MAX.value;
  }

  #setUnoffered(mailbox: Mailbox, bytes: number): void {
    const bytesMax = UNOFFERED_EACH * this.#dependencies.config.clientBufferBytesMax;
    this.#unofferedBytes += bytes - mailbox.unofferedBytes;
    mailbox.unofferedBytes = bytes;
    if (bytes > bytesMax) this.#crowded.add(mailbox);
    else if (this.#crowded.size > 0) this.#crowded.delete(mailbox);
  }

  readonly #serve = (): void => {
    const { turns } = this.#dependencies;
    for (const mailbox of this.#due) {
      if (turns.isSpent) {
        turns.later(this.#serve);
        break;
      }
      this.#due.delete(mailbox);
      if (this.#open.has(mailbox)) mailbox.reader.read();
      turns.spend(ENTRY_STEPS);
      // What is left of a mailbox that asks for no further turn waits for its client alone.
      const left = this.#due.has(mailbox) ? Math.min(mailbox.unofferedBytes, mailbox.bytes) : 0;
      this.#setUnoffered(mailbox, left);
    }
    if (this.#isBehind) return;
    // The first may use up the room, so the order changes each time.
    for (const resume of [...this.#awaitingRoom].toReversed()) turns.later(resume);
    this.#awaitingRoom.clear();
  };
}

export class Mailbox implements Subscriber, Holder {
  readonly reader: MailboxReader;
  /** The cost of its messages, as if it shared none. */
  bytes = 0;
  /** The part of that which waits for this node, and not for the client. */
  unofferedBytes = 0;
  /** How many messages it has been given so far. */
  given = 0;
  readonly #all: Mailboxes;
  /** The last messages that it was given, of which `#taken` are gone. */
  #queue: (Delivery | undefined)[] = [];
  #taken = 0;
  /** Messages that are taken, and still in memory while they are being written. */
  #lent: readonly Delivery[] = [];
  #state: 'open' | 'overflowed' | 'closed' = 'open';

  constructor(all: Mailboxes, reader: MailboxReader) {
    this.#all = all;
    this.reader = reader;
  }

  /** Whether it has lost its messages, because they were too many. */
  get hasOverflowed(): boolean {
    return this.#state === 'overflowed';
  }

  deliver(delivery: Delivery): void {
    if (this.#state !== 'open') return;
    this.#queue.push(delivery);
    this.given += 1;
    this.bytes += costOf(delivery.message);
    this.#all.added(this, delivery);
  }

  end(): void {
    if (this.#state !== 'closed') this.reader.end();
  }

  schedule(): void {
    this.#all.schedule(this);
  }

  /** The oldest messages, until they cost `bytes`, of those that it had when `given` was `upTo`. */
  take(bytes: number, upTo: number = this.given): readonly Delivery[] {
    const end = this.#queue.length - (this.given - upTo);
    const left = this.bytes - bytes;
    const taken: Delivery[] = [];
    while (this.#taken < end && this.bytes > left) {
      const delivery = this.#queue[this.#taken]!;
      this.#queue[this.#taken++] = undefined;
      this.bytes -= costOf(delivery.message);
      this.#all.count(delivery, -1);
      taken.push(delivery);
    }
    if (2 * this.#taken >= this.#queue.length) {
      this.#queue = this.#queue.slice(this.#taken);
      this.#taken = 0;
    }
    return taken;
  }

  /** Takes messages, which count as memory until `release` or the next call. */
  lend(bytes: number): readonly Delivery[] {
    this.release();
    this.#lent = this.take(bytes);
    for (const delivery of this.#lent) this.#all.count(delivery, 1);
    return this.#lent;
  }

  release(): void {
    for (const delivery of this.#lent) this.#all.count(delivery, -1);
    this.#lent = [];
  }

  get heldBytes(): number {
    return this.#lent.reduce((bytes, { message }) => bytes + costOf(message), this.bytes);
  }

  unreadMs(): number {
    return this.reader.unreadMs?.() ?? 0;
  }

  cut(): void {
    this.#state = 'overflowed';
    this.release();
    this.take(Infinity);
    this.schedule();
  }

  close(): void {
    this.#state = 'closed';
    this.release();
    this.take(Infinity);
    this.#all.closed(this);
  }
}
