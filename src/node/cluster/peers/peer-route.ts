/** An address to keep connected, of a seed or a member, and why it leads to no link. */
import type { NodeId } from '../../../core/base/ids.ts';
import type { Timer } from '../../../ports/clock.ts';
import type { Connection } from '../../../ports/links.ts';
import type { Trace } from '../../../ports/trace.ts';

export type Route = {
  readonly address: string;
  node: NodeId | undefined;
  attempts: number;
  state: 'idle' | 'dialling' | 'linked' | 'own';
  timer: Timer | undefined;
  /** The connection that was dialled last, until it closes. */
  connection?: Connection | undefined;
  /** Why the last dial failed, as the system says it. */
  failure: string | undefined;
  /** How often in a row it failed for that reason. */
  failures: number;
  /** The cluster of the node found there, if it is not ours. */
  otherCluster: string | undefined;
  /** Whether a node answers there that does not accept our proof, or we not its. */
  isUnproved: boolean;
  /** Whether this node advertises the address, and dials it to try the certificate there. */
  isAdvertised?: boolean;
  /** Why TLS refused the last dial, if it did. */
  tlsRefusal?: string | undefined;
  /** The node found there and why it was refused, if its release is too old. */
  outdated?: { readonly node: NodeId; readonly reason: string } | undefined;
};

export const routeTo = (address: string, node: NodeId | undefined): Route => ({
  ...{ address, node, attempts: 0, state: 'idle', timer: undefined },
  ...{ failure: undefined, failures: 0, otherCluster: undefined, isUnproved: false },
});

/** The dial has passed the handshakes of TLS and WebSocket. */
export const dialOpened = (route: Route): void => {
  if (route.tlsRefusal !== undefined) route.failure = route.tlsRefusal = undefined;
  if (route.isAdvertised === true) route.state = 'own';
};

/** The dial led to `node`, of our cluster. */
export const dialLed = (route: Route, node: NodeId): void => {
  Object.assign(route, routeTo(route.address, node), { state: 'linked', outdated: undefined });
};

/** About three seconds of dials: nodes that start together find each other sooner. */
const FAILURES_TOLD = 8;

/** Logs each lasting reason once, since a dead node is dialled for ever. */
export const dialFailed = (route: Route, reason: string, trace: Trace, by?: 'TLS'): void => {
  route.tlsRefusal = by && reason;
  route.outdated = undefined;
  if (route.failure !== reason) {
    const found = { otherCluster: undefined, isUnproved: false };
    Object.assign(route, { failure: reason, failures: 0, ...found });
  }
  if (++route.failures !== (by === undefined ? FAILURES_TOLD : 1)) return;
  const { address: remote, node: peer } = route;
  trace.log(by === undefined ? 'info' : 'warn', 'peer.unreachable', {
    ...(peer === undefined ? {} : { peer }),
    remote,
    ...(by === undefined ? {} : { refusedBy: by }),
    reason,
  });
};
