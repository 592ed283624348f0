/**
 * A capability is one folder of `src/node`. The folder exports a function that takes its
 * dependencies and returns this object. `../../compose/capabilities.ts` lists those functions.
 */
import type { ActorInputs, Tell } from '../../../../actors/long-lived.ts';
import type { Key, NodeId, PartitionId } from '../../../core/base/ids.ts';
import type { RecordOfKey } from '../../../core/record/record.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { Metric } from '../../../ports/metric.ts';
import type { Random } from '../../../ports/random.ts';
import type { Trace } from '../../../ports/trace.ts';
import type { FailedReply, PeerMessage } from '../../../wire/peer-messages.ts';
import type { Config } from '../config/config.ts';
import type { Incidents } from '../telemetry/incidents.ts';
import type { Meters } from '../telemetry/meters.ts';
import type { NodeState, Status } from '../telemetry/status.ts';
import type { Stages } from '../turns/stages.ts';
import type { Turns } from '../turns/turns.ts';
import type { AdminCommands } from './admin-commands.ts';
import type { Interceptor, ServedRequests } from './client-requests.ts';
import type { Notes } from '../telemetry/notes.ts';

export type Capability = {
  readonly requests?: ServedRequests;
  /** Sees each client request first, and may take over requests for the capability's own keys. */
  readonly intercept?: Interceptor;
  /** Several capabilities may handle one type of message. */
  readonly messages?: MessageHandlers;
  readonly commands?: AdminCommands;
  /** The input of each long-lived actor that the capability drives. */
  readonly actors?: Partial<ActorInputs>;
  /** Its fields of the node's status. */
  readonly status?: () => Partial<Status>;
  readonly notes?: () => Notes;
  readonly metrics?: () => readonly Metric[];
  readonly on?: Partial<NodeEvents>;
  /** A node that was told to leave stays until this is true (RULES C8). */
  readonly mayLeave?: () => boolean;
  /** The first step of a shutdown, while the node still accepts requests. Calls `done` once. */
  readonly beforeDrain?: (done: () => void) => void;
  /** The step of a shutdown that follows the node's last request. Calls `done` once. */
  readonly drain?: (done: () => void) => void;
};

/** `reply` reaches only the incarnation of `from` that sent the message. */
export type MessageHandler<Message = PeerMessage> = (
  from: NodeId,
  message: Message,
  reply: (answer: PeerMessage) => void,
) => void;

export type MessageHandlers = {
  readonly [Type in PeerMessage['type']]?: MessageHandler<PeerMessage & { readonly type: Type }>;
};

/** The same handler for several types of message. */
export const handling = <Type extends PeerMessage['type']>(
  types: readonly Type[],
  handler: MessageHandler<PeerMessage & { readonly type: Type }>,
): MessageHandlers => Object.fromEntries(types.map((type) => [type, handler]));

/** What happens in a node. Capabilities learn of each other only through these events. */
export type NodeEvents = {
  /** Once each gossip round, from the housekeeping actor. */
  housekeeping(): void;
  /** The membership or the ownership of a partition has changed. */
  ringChanged(): void;
  /** A link has opened or closed. */
  linksChanged(): void;
  /** The link to `node` has closed, so pending requests to it will get no answer. */
  peerLost(node: NodeId): void;
  /** `node` was down and is healthy again. */
  peerRecovered(node: NodeId): void;
  /** `node` has completed a handshake, or has answered after it was overdue (RULES T1). */
  peerHeard(node: NodeId): void;
  /** This node or a peer has entered another readiness phase (RULES D3). */
  phaseChanged(): void;
  /** The failure detector has re-evaluated all peers. */
  healthChanged(): void;
  /** This process runs again after a pause in which peers may have found it down. */
  resumed(): void;
  /** The record of `key` has changed here, or is gone. This runs for every write. */
  recordChanged(key: Key, place: RecordPlace): void;
  /** The sweep has found an expired value of `key`. Expiry does not change the record's hash. */
  valuesExpired(key: Key): void;
  /** This node has lost records of these partitions, and will rebuild them (RULES C7). */
  recordsLost(partitions: readonly PartitionId[]): void;
  /** This disk is a copy, or a peer remembers a later state of it (RULES C7). */
  diskDistrusted(): void;
  /** A read found no record of `key` here. */
  recordMissed(key: Key): void;
  /** These Merkle leaves differ from a peer's although their records do not. */
  leavesSuspected(partition: PartitionId, leaves: readonly number[]): void;
  /** A restore has sent the record of a strong key. The event's only listener calls `done`. */
  strongKeyRestored(key: Key, record: RecordOfKey, done: (failure?: FailedReply) => void): void;
  /**
   * `node` hands over the keys whose operations it orders, or takes them back (RULES D3). The
   * event's only listener calls `done` once this node has no operation in flight for those keys.
   */
  handOverAsked(node: NodeId, done: () => void): void;
  /** The node is leaving, has handed over all its data, and accepts no more requests (RULES C8). */
  fellSilent(): void;
  /** The node refuses requests from now on, since it stops or has failed. */
  stopping(): void;
  /** The node has drained, run out of time for that, or failed. It answers nothing more. */
  stopped(): void;
};

/** `name` is the record's key in storage. */
type RecordPlace = {
  readonly partition: PartitionId;
  readonly leaf: number;
  readonly name: Uint8Array;
};

/** What any capability may ask for, besides the components in `../../compose/components.ts`. */
export type NodeBasics = {
  readonly self: NodeId;
  readonly config: Config;
  readonly clock: Clock;
  readonly random: Random;
  readonly digest: Digest;
  readonly trace: Trace;
  /**
   * Formats a key for the status. Returns undefined if tokens are in use, since any
   * token may read the status.
   */
  readonly shownKey: (key: Key) => string | undefined;
  readonly turns: Turns;
  readonly stages: Stages;
  readonly meters: Meters;
  readonly incidents: Incidents;
  /** Queues a message for a peer. It may be lost. */
  readonly send: (to: NodeId, message: PeerMessage) => void;
  readonly tell: Tell;
  /** Calling an event notifies every capability. */
  readonly events: NodeEvents;
  /** Returns an id for a batch or a peer request, unique across actors and restarts. */
  readonly nextNumber: () => number;
  readonly state: () => NodeState;
  /** The state that operators see. It is already `draining` while the last commands are served. */
  readonly shownState: () => NodeState;
  /** Whether the node has left or was removed, and so accepts no records any more (RULES C8). */
  readonly isSilent: () => boolean;
  /** Whether the node is a member and accepts records. */
  readonly takesPart: () => boolean;
  /** The status and the commands of all capabilities together. */
  readonly status: () => Status;
  readonly commands: () => AdminCommands;
};
