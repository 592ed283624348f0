/**
 * Queues the undelivered messages of this node's subscribers (RULES P4). Mailboxes hold only
 * references, so each message is stored and counted once. All mailboxes together are scheduled as
 * one task (A19).
 */
import { knob } from '../../../core/base/knobs.ts';
import { ENTRY_STEPS } from '../../../core/base/slices.ts';
import { costOf } from '../../../core/base/topics.ts';
import type { Delivery, Message, Subscriber } from '../../../core/base/topics.ts';
import type { Config } from '../../runtime/config/config.ts';
import type { Holder, MemoryBudget, Pool } from '../../requests/memory/memory-budget.ts';
import type { Turns } from '../../runtime/turns/turns.ts';

export type MailboxesDependencies = {
  readonly config: Pick<Config, 'clientBufferBytesMax'>;
  readonly budget: MemoryBudget;
  readonly turns: Turns;
};

export type MailboxReader = Pick<Holder, 'unreadMs'> & {
  /** Sends what the client can take now, or cuts it off if the mailbox has overflowed. */
  read(): void;
  /** Ends the subscription, because the node has stopped serving. */
  end(): void;
  /** Tells the client that it may have missed messages. The Redis protocol has no way to say so. */
  reportGap?(): void;
};

/** Publishers wait while a mailbox's `unofferedBytes` exceed this share of a client's buffer. */
const UNOFFERED_EACH = 1 / 4;
/**
 * Publishers also wait while all mailboxes together exceed this. A lower limit would need more
 * socket writes.
 */
const UNOFFERED_BYTES_MAX = knob('mailboxes.unofferedBytes', 256 * 1024 * 1024, [1, 2000]);
/** A message takes this much memory in each mailbox, and for each topic that it belongs to. */
const [REFERENCE_BYTES, DELIVERY_BYTES] = [8, 512];

export class Mailboxes implements Pool {
  readonly #dependencies: MailboxesDependencies;
  readonly #open = new Set<Mailbox>();
  /** The readers of these mailboxes wait for a turn, oldest first. */
  readonly #due = new Set<Mailbox>();
  /** Publishers wait until these mailboxes have been served. */
  readonly #crowded = new Set<Mailbox>();
  /** This counts how many deliveries of each message lie in mailboxes. */
  readonly #deliveries = new Map<Message, number>();
  readonly #awaitingRoom = new Set<() => void>();
  #bytes = 0;
  #unofferedBytes = 0;

  constructor(dependencies: MailboxesDependencies) {
    this.#dependencies = dependencies;
    dependencies.budget.addPool(this);
  }

  /** Returns the memory of all unread messages. */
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

  reportGap(): void {
    for (const { reader } of this.#open) reader.reportGap?.();
  }

  /** Returns whether publishers must wait for this node. If so, `resume` is called later. */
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
      // If the mailbox asked for no further turn, its remaining messages wait only for its client.
      const left = this.#due.has(mailbox) ? Math.min(mailbox.unofferedBytes, mailbox.bytes) : 0;
      this.#setUnoffered(mailbox, left);
    }
    if (this.#isBehind) return;
    // The first publisher to resume may use up the free capacity, so reverse the order each time.
    for (const resume of [...this.#awaitingRoom].toReversed()) turns.later(resume);
    this.#awaitingRoom.clear();
  };
}

export class Mailbox implements Subscriber, Holder {
  readonly reader: MailboxReader;
  /** The queued messages cost this much, counted as if no other mailbox shared them. */
  bytes = 0;
  /** This part of `bytes` waits for the node to send it, and not for the client to read. */
  unofferedBytes = 0;
  /** The mailbox has received this many messages so far. */
  given = 0;
  readonly #all: Mailboxes;
  /** The first `#taken` slots of the queue are already empty. */
  #queue: (Delivery | undefined)[] = [];
  #taken = 0;
  /** These messages have left the queue, but stay in memory while they are being written. */
  #lent: readonly Delivery[] = [];
  #state: 'open' | 'overflowed' | 'closed' = 'open';

  constructor(all: Mailboxes, reader: MailboxReader) {
    this.#all = all;
    this.reader = reader;
  }

  /** Returns whether the mailbox has dropped its messages because they took too much memory. */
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

  /** Takes the oldest messages until they cost `bytes`, but none after message number `upTo`. */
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
