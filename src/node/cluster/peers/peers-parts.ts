/** The dependencies of the links to other nodes: ports, and the node's handshake callbacks. */
import type { NodeId } from '../../../core/base/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { Links } from '../../../ports/links.ts';
import type { Random } from '../../../ports/random.ts';
import type { Trace } from '../../../ports/trace.ts';
import type { Hello, PeerMessage } from '../../../wire/peer-messages.ts';
import type { Config } from '../../runtime/config/config.ts';
import type { Stages } from '../../runtime/turns/stages.ts';
import type { PeerTrust } from './peer-greeting.ts';

export type PeersParts = {
  readonly self: NodeId;
  readonly links: Links;
  readonly clock: Clock;
  readonly stages: Stages;
  readonly random: Random;
  readonly trace: Trace;
  readonly digest: Digest;
  readonly config: Config;
  readonly trust: PeerTrust;
  readonly hello: () => Hello;
  /** Records the features and release in a peer's hello. Returns a reason if they are too old. */
  readonly featureRefusal: (hello: Hello) => string | undefined;
  /** Called for each new link, before `firstWords`. */
  readonly met: (hello: Hello) => void;
  /** A frame has come from `node`, which was overdue. */
  readonly answeredLate: (node: NodeId) => void;
  /** The link to `node` is idle, so this node hears of no changes there until it reopens. */
  readonly idled: (node: NodeId) => void;
  /** The first messages on a new link, repeated with pings until they are known to have arrived. */
  readonly firstWords: (node: NodeId) => readonly PeerMessage[];
  /** Sent on each new link, so that a node that was away learns the present ring at once. */
  readonly digests: () => readonly PeerMessage[];
  /** Messages to add to a frame that holds `messages`. */
  readonly besides: (node: NodeId, messages: readonly PeerMessage[]) => readonly PeerMessage[];
  /**
   * `reply` reaches only the incarnation of `from` that sent the message, over any link to it. A
   * later incarnation could mistake the reply for an answer to a request of its own.
   */
  readonly receive: (from: NodeId, message: PeerMessage, reply: Reply) => void;
  readonly linksChanged: () => void;
  /** The link to `node` has closed, so pending requests to it will get no answer. */
  readonly lost: (node: NodeId) => void;
  /** Whether `node` was removed too long ago to come back (RULES C8). */
  readonly isRetired: (node: NodeId) => boolean;
  /** The authenticated peer `by` says that this node may no longer return (close code 4410). */
  readonly retired: (by: NodeId) => void;
  /** Ends this node, since an older process runs under its id (RULES D4). */
  readonly failed: (reason: string) => void;
};

export type Reply = (message: PeerMessage) => void;
