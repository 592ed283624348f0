/** The seam between a node and its inspector: optional, and off by default. */
import type { AnyActorRef, InspectionEvent } from 'xstate';
import type { Watched } from '../core/base/deadline.ts';
import type { Key, NodeId } from '../core/base/ids.ts';
import type { HandledReply, HandledRequest } from '../wire/client-messages.ts';
import type { PeerMessage, RequestId } from '../wire/peer-messages.ts';
import type { RequestSeen } from './request-seen.ts';

/** The name of a request and its story on all nodes. */
export const causeOf = (node: NodeId, request: RequestId): string => `${node}.${request}`;

export type Watch = {
  /** A client has sent `request`. Undefined if it is none that is recorded, such as `status`. */
  asked(request: HandledRequest): RequestWatch | undefined;
  /** A Redis client has sent a command for so many `keys`, of which `key` is the first. */
  commanded(name: string, key: Key | undefined, keys: number): RequestWatch | undefined;
  /** The work that `requests` share. Without any, the current work. */
  shared(requests?: readonly Watched[]): Watched | undefined;
  /** A coordinator is about to be born with `input`. That of a batch works for its `members`. */
  born(
    request: RequestId,
    machine: string,
    input: unknown,
    members?: readonly Watched[],
  ): CoordinatorWatch;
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
  /** `task`, to be run later as part of the current work. */
  bound(task: () => void): () => void;
  /** The name of the current request. If it `isLogged`, people will look for its story. */
  named(isLogged: boolean): string | undefined;
  /** What is remembered of requests on `key`, newest first. */
  requestsOn(key: Key): readonly RequestSeen[];
  /** A question or an answer of the inspector of another node. */
  receive(from: NodeId, message: PeerMessage): void;
};

/** Listens to one request of a client, or to one Redis command. */
export type RequestWatch = Watched & {
  /** Takes each reply to a request, including its parts. */
  replied(reply: HandledReply): void;
  /** Takes the result of a command: the prefix of its error, if it has failed. */
  resulted(error: string | undefined): void;
};

/** Listens to one coordinator. */
export type CoordinatorWatch = Watched & {
  /** The input to use for the coordinator, with ports that may be listened to. */
  readonly input: unknown;
  /** Present for a recorded request, which must run as a stock actor with this observer. */
  readonly inspect: ((event: InspectionEvent) => void) | undefined;
  heard(event: { readonly type: string }): void;
  replied(reply: object): void;
  ended(how: 'done' | 'crashed' | 'stopped'): void;
};
