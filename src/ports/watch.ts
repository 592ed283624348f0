/** The seam between a node and its inspector: optional, and off by default. */
import type { AnyActorRef, InspectionEvent } from 'xstate';
import type { Key, NodeId } from '../core/base/ids.ts';
import type { PeerMessage, RequestId } from '../wire/peer-messages.ts';
import type { RequestSeen } from './request-seen.ts';

/** The name of a request and its story on all nodes. */
export const causeOf = (node: NodeId, request: RequestId): string => `${node}.${request}`;

/** Marks a coordinator that requests share. It is recorded if one of them is. */
export type WatchedBatch = { readonly isRecorded: boolean };

export type Watch = {
  /** A coordinator is about to be born with `input`, on machine `machine`. */
  born(request: RequestId, machine: string, input: unknown, batch?: WatchedBatch): CoordinatorWatch;
  /** A request on `key` was answered `reply` before a coordinator was born for it. */
  refused(machine: string, key: Key, reply: object, asked?: object): void;
  /** The supervisor of the long-lived actors; called before it starts. */
  supervises(supervisor: AnyActorRef): void;
  /** Records `message` if it belongs to a recorded request, and adds the cause of the current work. */
  stamped<T extends PeerMessage>(message: T, to: NodeId): T;
  /** Whether a message that has arrived belongs to a recorded request. */
  follows(message: PeerMessage): boolean;
  /** Runs `task`, and records such a message and its replies. */
  follow(
    from: NodeId,
    message: PeerMessage & { readonly cause?: string },
    reply: (message: PeerMessage) => void,
    task: (reply: (message: PeerMessage) => void) => void,
  ): void;
  /** Runs `task` as part of a client's trace, given by its `traceparent`. */
  traced(traceparent: string, task: () => void): void;
  /** `task`, to be run later as part of the current work. */
  bound(task: () => void): () => void;
  /** The log has named a request: people will look for its story. */
  named(request: RequestId): void;
  /** What is remembered of requests on `key`, newest first. */
  requestsOn(key: Key): readonly RequestSeen[];
  /** A question or an answer of the inspector of another node. */
  receive(from: NodeId, message: PeerMessage): void;
};

/** Listens to one coordinator. */
export type CoordinatorWatch = {
  /** The input to use for the coordinator, with ports that may be listened to. */
  readonly input: unknown;
  /** Present for a recorded request, which must run as a stock actor with this observer. */
  readonly inspect: ((event: InspectionEvent) => void) | undefined;
  heard(event: { readonly type: string }): void;
  replied(reply: object): void;
  ended(how: 'done' | 'crashed' | 'stopped'): void;
};
