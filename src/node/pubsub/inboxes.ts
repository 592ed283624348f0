/**
 * The subscriptions of coterie's own clients. Each is served like a watch: its messages wait in an
 * inbox until the client asks for the next batch.
 */
import { costOf } from '../../core/base/topics.ts';
import type { Delivery, Message, Subscriber } from '../../core/base/topics.ts';
import type { ChangedRow, ChangesReply, HoldBack, OpenWatch } from '../../wire/client-messages.ts';
import type { FailedReply } from '../../wire/peer-messages.ts';
import type { SubscribeRequest } from '../../wire/pubsub-messages.ts';
import type { NodeBasics } from '../capability/capability.ts';
import { failed } from '../coordinator/refusals.ts';
import type { TopicTable } from './topic-table.ts';

export type InboxesDependencies = Pick<NodeBasics, 'self' | 'clock' | 'config'> & {
  readonly topics: TopicTable;
};

type Hear = (reply: ChangesReply | FailedReply) => void;

/** A batch ends with the message that brings it to this cost. */
const BATCH_BYTES = 512 * 1024;
/** What all inboxes may hold together, in units of `clientBufferBytesMax`. */
const TOTAL = 16;
/** What a message costs in each inbox, besides the one copy that they share. */
const REFERENCE_BYTES = 8;
const NO_CONTEXT = new Uint8Array(0);
const TOO_SLOW = failed('WATCH_LOST', 'too many messages waited for this subscriber');

/** Limits the memory of the inboxes of a node. */
export class Inboxes {
  /** Subscriptions that were ended because their client was too slow. */
  cut = 0;
  readonly dependencies: InboxesDependencies;
  readonly open = new Set<Inbox>();
  /** In how many inboxes each message lies. */
  readonly #references = new Map<Message, number>();
  #bytes = 0;

  constructor(dependencies: InboxesDependencies) {
    this.dependencies = dependencies;
  }

  count(message: Message, change: 1 | -1): void {
    const before = this.#references.get(message) ?? 0;
    const after = before + change;
    if (after === 0) this.#references.delete(message);
    else this.#references.set(message, after);
    this.#bytes += change * (REFERENCE_BYTES + (before === 0 || after === 0 ? costOf(message) : 0));
  }

  /** Ends `grown` if it holds too much, or the fullest inbox if all together do. */
  enforceLimits(grown: Inbox): void {
    const { clientBufferBytesMax: bytesMax } = this.dependencies.config;
    if (grown.bytes <= bytesMax && this.#bytes <= TOTAL * bytesMax) return;
    const fullest =
      grown.bytes > bytesMax ? grown : [...this.open].reduce((a, b) => (b.bytes > a.bytes ? b : a));
    this.cut += 1;
    fullest.end(TOO_SLOW);
  }
}

export class Inbox implements Subscriber, OpenWatch {
  bytes = 0;
  readonly #all: Inboxes;
  readonly #request: SubscribeRequest;
  readonly #messages: Message[] = [];
  /** Set while the client waits for a batch. */
  #hear: Hear | undefined;
  #holdBack: HoldBack | undefined;
  #failure: FailedReply | undefined;

  constructor(all: Inboxes, request: SubscribeRequest) {
    this.#all = all;
    this.#request = request;
    all.open.add(this);
  }

  /** The batch that confirms the subscription. */
  get confirmation(): ChangesReply {
    return { ...this.#batchOf([]), caughtUp: true, watch: this };
  }

  deliver({ message }: Delivery): void {
    this.bytes += costOf(message);
    this.#all.count(message, 1);
    if (this.#messages.push(message) === 1) this.#all.dependencies.clock.endOfTurn(this.#flush);
    this.#all.enforceLimits(this);
  }

  next(hear: Hear, holdBack?: HoldBack): void {
    if (this.#failure !== undefined) return hear(this.#failure);
    this.#hear = hear;
    this.#holdBack = holdBack;
    this.#flush();
  }

  cancel(): void {
    this.#hear = undefined;
    this.end(failed('CANCELLED', 'cancelled by its client'));
  }

  end(failure: FailedReply = failed('GOING_AWAY', 'this node does not serve any more')): void {
    if (!this.#all.open.delete(this)) return;
    const { kind, names } = this.#request;
    for (const name of names) this.#all.dependencies.topics.delete(this, kind, name);
    this.#take(Infinity);
    this.#failure = failure;
    this.#reply(failure);
  }

  readonly #flush = (): void => {
    if (this.#hear === undefined || this.#messages.length === 0) return;
    if (this.#holdBack?.(this.#flush) !== true) this.#reply(this.#batchOf(this.#take(BATCH_BYTES)));
  };

  #take(bytes: number): readonly Message[] {
    const left = Math.max(0, this.bytes - bytes);
    let count = 0;
    while (this.bytes > left) {
      const message = this.#messages[count++]!;
      this.bytes -= costOf(message);
      this.#all.count(message, -1);
    }
    return this.#messages.splice(0, count);
  }

  #batchOf(messages: readonly Message[]): ChangesReply {
    const node = this.#all.dependencies.self;
    return { type: 'changes', rows: messages.map(rowOf), node, caughtUp: false, degraded: false };
  }

  #reply(reply: ChangesReply | FailedReply): void {
    const hear = this.#hear;
    this.#hear = undefined;
    hear?.(reply);
  }
}

const rowOf = ({ channel, payload }: Message): ChangedRow => ({
  sort: channel,
  state: 'found',
  values: [payload],
  context: NO_CONTEXT,
});
