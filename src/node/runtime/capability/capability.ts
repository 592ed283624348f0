/**
 * A capability is one folder of `src/node`. It exports a function from the few things that it
 * needs to what it adds to a node; `../../compose/capabilities.ts` lists those functions.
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
  /** Sees each client request first, to take those for keys of its own. */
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
  /** Work for which a node that was told to stop still takes requests; it calls `done` once. */
  readonly beforeDrain?: (done: () => void) => void;
  /** Work that a stopping node finishes after its last request; it calls `done` once. */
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
  /** The link to `node` is gone, and with it every answer that was still due. */
  peerLost(node: NodeId): void;
  /** `node` was down and is healthy again. */
  peerRecovered(node: NodeId): void;
  /** `node` has greeted this one, or has answered after it was overdue (RULES T1). */
  peerHeard(node: NodeId): void;
  /** This node or a peer has entered another readiness phase (RULES D3). */
  phaseChanged(): void;
  /** The failure detector has judged all peers anew. */
  healthChanged(): void;
  /** The record of `key` has changed here, or is gone. This runs for every write. */
  recordChanged(key: Key, place: RecordPlace): void;
  /** The sweep has found that a value of `key` has expired, which leaves its hash as it is. */
  valuesExpired(key: Key): void;
  /** Records of these partitions are lost here, and will be refilled (RULES C7). */
  recordsLost(partitions: readonly PartitionId[]): void;
  /** This disk is a copy, or behind what a peer remembers (RULES C7). */
  diskDistrusted(): void;
  /** A read found no record of `key` here. */
  recordMissed(key: Key): void;
  /** These Merkle leaves differ from a peer's although their records do not. */
  leavesSuspected(partition: PartitionId, leaves: readonly number[]): void;
  /** A backup brings the record of a strong key. Its one listener calls `done`. */
  strongKeyRestored(key: Key, record: RecordOfKey, done: (failure?: FailedReply) => void): void;
  /**
   * `node` gives up the keys that it orders, or takes them back (RULES D3). Its one listener calls
   * `done` once this node has no operation for those keys under way.
   */
  handOverAsked(node: NodeId, done: () => void): void;
  /** The node has given everything away and takes no more requests, since it leaves (RULES C8). */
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
  /** A key as the log shows it, for the status. Undefined with tokens, since each may read that. */
  readonly shownKey: (key: Key) => string | undefined;
  readonly turns: Turns;
  readonly stages: Stages;
  readonly meters: Meters;
  readonly incidents: Incidents;
  /** Queues a message for a peer. It may be lost. */
  readonly send: (to: NodeId, message: PeerMessage) => void;
  readonly tell: Tell;
  /** Calling one of these tells every capability. */
  readonly events: NodeEvents;
  /** A number for a batch or a question. No two are alike, in any actor or after a restart. */
  readonly nextNumber: () => number;
  readonly state: () => NodeState;
  /** The same for operators: it is `draining` already while the node serves its last commands. */
  readonly shownState: () => NodeState;
  /** Whether the node has left or was removed, and so accepts no records any more (RULES C8). */
  readonly isSilent: () => boolean;
  /** Whether the node is a member and accepts records. */
  readonly takesPart: () => boolean;
  /** The status and the commands of all capabilities together. */
  readonly status: () => Status;
  readonly commands: () => AdminCommands;
};
