/** Gathers the status of a node from its parts, and says in sentences what an operator should know. */
import { ageText } from '../core/base/age-text.ts';
import { pendingText } from '../core/ring/features.ts';
import type { NodeId } from '../core/base/ids.ts';
import type { Organs } from './organs.ts';
import type { Route } from './peers/peer-route.ts';
import { damageNote } from './scrub/disk-damage.ts';
import type { Awaited, NodeState, NodeStatus, Status } from './telemetry/status.ts';

/** Failure domain and share of a node. */
export type Place = { readonly zone?: string | undefined; readonly weight?: number | undefined };

type StatusParts = Organs & {
  readonly self: NodeId;
  readonly place: Place | undefined;
  readonly state: NodeState;
  /** Open connections of clients. */
  readonly sessions: number;
};

/** A healthy disk is done long before, even when it is busy. */
const SLOW_COMMIT_MS = 1000;

export const statusOf = (parts: StatusParts): Status => {
  const { self, state, ring, store, map, peers, nursery } = parts;
  const { members, n, partitions } = ring.inForce;
  const nodes = ring.nodes().map((id): NodeStatus => {
    const member = members.find((each) => each.id === id);
    const health = ring.healthOf(id);
    const asMember = id === self ? state : health === 'down' ? 'unknown' : 'serving';
    const asOwner = ring.isRemoved(id) ? 'removed' : 'leaving';
    return {
      id,
      state: member === undefined ? asOwner : asMember,
      health,
      zone: member?.zone ?? '',
      weight: member?.weight ?? 0,
      address: map.addressOf(id),
      partitions: ring.partitionsOf(id),
      hints: id === self ? store.hints.total : store.hints.countOf(id),
    };
  });
  const owners = Math.min(n, members.length);
  const incomplete = parts.completeness.missing().length;
  const moving = ring.moving().length;
  const waitsFor = parts.stalledMoves.awaited();
  const features = parts.features.report();
  const { aheadMs } = parts.clocks;
  const { waitsForMs } = parts.committer;
  const incidents = parts.incidents.counts;
  const scrub = parts.scrub.report();
  return {
    node: self,
    cluster: map.cluster,
    n,
    partitions,
    nodes,
    coordinators: nursery.alive,
    clients: parts.sessions,
    buffered: store.buffered,
    peerMailDropped: peers.dropped,
    incomplete,
    damaged: store.corruptFound,
    incidents,
    transfers: {
      arriving: ring.arriving().length,
      departing: parts.transfers.departing().length,
      moving,
      recordsGiven: parts.transfers.given,
      paused: parts.transfers.paused,
      waitsFor,
    },
    repair: parts.exchanges.reports(),
    rowCache: store.rowCache,
    scrub,
    readRepairs: parts.readRepairs.report(),
    reaping: parts.reaping.report(),
    admission: parts.admission.report(),
    shutOut: peers.isShutOut,
    features,
    notes: [
      peers.outdated !== undefined && `the others refuse ${self}: ${peers.outdated}`,
      map.twinAddress !== undefined &&
        `another node runs as ${self}, at ${map.twinAddress}: stop the newer one, and start it on an empty directory under another --id`,
      aheadMs !== 0 &&
        `the clock of ${self} is ${ageText(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead of' : 'behind'} most others: set it`,
      store.refusal === 'INSUFFICIENT_STORAGE' &&
        `the disk of ${self} is full: it takes no writes until there is room, only nodes with room do; ${
          store.refusalOf('delete')?.code === 'INSUFFICIENT_STORAGE'
            ? 'it is too full even for deletes: remove other files from the disk or enlarge it'
            : 'deletes go on, and make room'
        }`,
      damageNote(self, { readsFailed: incidents.readsFailed, damaged: store.corruptFound, scrub }),
      ...parts.incidents.notes(self),
      waitsForMs >= SLOW_COMMIT_MS &&
        `the disk of ${self} has not answered for ${ageText(waitsForMs)}: writes wait for it, and ${self} stops by itself if that goes on`,
      incomplete > 0 &&
        parts.witness.isBehind &&
        `the disk of ${self} was wiped or put back: peers remember more than is on it`,
      incomplete > 0 &&
        parts.completeness.isCopy &&
        `the data directory of ${self} is a copy: it may lack what was written since`,
      incomplete > 0 &&
        `${self} refills ${incomplete} partitions: until then only the other owners answer reads, and \`coterie repair status\` tells how far it is`,
      moving > 0 && `${moving} partitions are still moving`,
      parts.transfers.paused &&
        `${self} has paused its moves: go on with \`coterie transfers resume\``,
      ...features.pending.map(({ feature, behind }) => pendingText(feature, behind)),
      ...goingOf(parts),
      ...waitsFor.map(waitOf),
      ...peers.routes.map((route) => strangerOf(route, self)),
      owners < n && `replicas of each key: ${owners} of ${n}; nodes: ${members.length}`,
      !members.some(({ id }) => id === self) && farewellOf(parts),
    ].filter((note) => note !== false),
  };
};

/** A leaver owns its partitions until others can answer for them, and then gives away what it holds. */
const goingOf = ({ self, ring, peers }: StatusParts): readonly string[] => {
  const down = ring.inForce.members.flatMap(({ id }) => (ring.healthOf(id) === 'down' ? [id] : []));
  const until = down.length === 0 ? '' : `, perhaps until ${down.join(', ')} is back or removed`;
  return ring
    .leavers()
    .filter((node) => node !== self)
    .map((node) => {
      const owned = ring.partitionsOf(node);
      if (!peers.linked.includes(node)) {
        return `${node} was leaving and cannot be reached, it may hold something: ${adviceOn(node)}`;
      }
      return owned > 0
        ? `${node} is leaving: it serves on until others answer for its ${owned} partitions`
        : `${node} is leaving: it owns nothing any more, and hands over what it holds${until}`;
    });
};

/** Who answers at an address where a node of this cluster should be. */
const strangerOf = ({ address, otherCluster, isUnproved }: Route, self: NodeId): string | false => {
  if (isUnproved) {
    const advice = 'give all nodes the same cluster secret, and certificates of one CA';
    return `${address} and ${self} refuse each other: ${advice}`;
  }
  if (otherCluster === undefined) return false;
  const advice =
    'if that was founded by mistake, back it up, restore it here, and start its nodes on empty ' +
    'directories without --bootstrap';
  return `${address} is in another cluster, ${otherCluster}: ${advice}`;
};

/** Whoever only restarts is back by then, and nobody should be told to give it up. */
const RESTART_MS = 10_000;

const waitOf = ({ node, partitions, downForMs }: Awaited): string => {
  const waiting = `${partitions} partitions wait for ${node}, down for ${ageText(downForMs)}`;
  return downForMs < RESTART_MS ? waiting : `${waiting}: ${adviceOn(node)}`;
};

const adviceOn = (node: NodeId): string =>
  `start it again or, if it is dead for good, \`coterie node remove ${node}\`: what only it holds is lost then`;

/** Lets `node` in with the zone and weight it was started with. */
export const joinCommand = (node: NodeId, { zone, weight }: Place = {}): string =>
  `coterie node join ${node}` +
  (zone === undefined ? '' : ` --zone ${zone}`) +
  (weight === undefined ? '' : ` --weight ${weight}`);

/** What a node that is no member should say of itself. */
const farewellOf = ({ self, place, ring, store, transfers }: StatusParts): string => {
  const { retired } = ring.inForce;
  if (ring.hasLeft(self)) {
    return `${self} has left and holds nothing any more: stop it, and delete its directory`;
  }
  if (!retired.includes(self))
    return `${self} is no member yet: let it in with \`${joinCommand(self, place)}\` or \`node replace\``;
  const left = ring.partitionsOf(self) + transfers.departing().length;
  if (left + store.hints.total > 0) {
    return `${self} is a member no more: it still hands over ${left} partitions and ${store.hints.total} hints`;
  }
  return `${self} is a member no more and has handed over everything: it is about to say so`;
};
