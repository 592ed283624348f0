/** The requests and the peer messages of pub/sub (RULES P), and the binary forms of the latter. */
import type { NodeId, StartId } from '../core/base/ids.ts';
import { TOPIC_KINDS } from '../core/base/topics.ts';
import type { Message, Subscriber, Topic, TopicKind } from '../core/base/topics.ts';
import { bytes, flag, list, node, object, oneOf, optional, sortKey, text, uint } from './binary.ts';
import type { Shapes } from './binary.ts';
import { start } from './event-form.ts';
import type { Caused } from './peer-messages.ts';

/** Answered with `operated`, whose one result is the number of subscribers in the site. */
export type PublishRequest = Message & {
  readonly type: 'publish';
  readonly timeoutMs: number;
  /** For a port in the node's process that takes more than `valueBytesMax`. */
  readonly payloadBytesMax?: number;
};

/** Answered like a watch. The first batch is empty, and each row of the others is a message. */
export type SubscribeRequest = {
  readonly type: 'subscribe';
  readonly kind: TopicKind;
  readonly names: readonly string[];
  readonly timeoutMs: number;
  /** For a port in the node's process, which takes the messages itself. The answer is `done`. */
  readonly subscriber?: Subscriber;
};

export type TopicCount = Topic & { readonly count: number };

type Page = Caused & { readonly session: number; readonly page: number };

/** Page 0 replaces all that its sender has announced before. */
export type TopicsAnnouncement = Page & {
  readonly type: 'pubsub.topics';
  readonly start: StartId;
  readonly counts: readonly TopicCount[];
};

/** `isLost`: the receiver lacks the earlier pages of the session. */
export type TopicsAck = Page & { readonly type: 'pubsub.ack'; readonly isLost: boolean };

export type Published = Caused & {
  readonly type: 'pubsub.message';
  /** Of the publisher's node, which has numbered the message. */
  readonly start: StartId;
  readonly sequence: number;
  readonly message: Message;
  /** The nodes that the receiver passes it on to. */
  readonly onward: readonly NodeId[];
};

export type PubsubMessage =
  | TopicsAnnouncement
  | TopicsAck
  | Published
  /** The cost of all messages so far. The receiver sends it back, which frees the budget (P4). */
  | { readonly type: 'budget.used'; readonly bytes: number }
  | { readonly type: 'budget.freed'; readonly bytes: number };

const cause = optional(text);
const counts = list(
  object<TopicCount>({ kind: oneOf(...TOPIC_KINDS), name: sortKey, count: uint }),
);
const message = object<Message>({
  kind: oneOf('channel', 'shard'),
  channel: sortKey,
  payload: bytes,
});

export const PUBSUB_SHAPES: Shapes<PubsubMessage> = {
  'pubsub.topics': { session: uint, page: uint, start, counts, cause },
  'pubsub.ack': { session: uint, page: uint, isLost: flag, cause },
  'pubsub.message': { start, sequence: uint, message, onward: list(node), cause },
  'budget.used': { bytes: uint },
  'budget.freed': { bytes: uint },
};
