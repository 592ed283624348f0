/**
 * Builds the organs of a node and wires them to each other. Where they need the node itself they
 * call its `OrganHooks`.
 *
 *   clients ─▶ ClientPort ─▶ Router ─▶ Nursery (coordinators) ─▶ CoordinatorPorts ─▶ Peers ─▶ others
 *                                                                      └──▶ Replica ◀──┘
 */
import type { Tell } from '../../actors/node.ts';
import { FEATURES } from '../core/ring/features.ts';
import { digestOf } from '../core/ring/gossip.ts';
import type { StartId } from '../core/base/ids.ts';
import type { NodeId } from '../core/base/ids.ts';
import type { Announcement, MembershipEvent } from '../core/ring/members.ts';
import type { Random } from '../ports/random.ts';
import type { PeerMessage } from '../wire/peer-messages.ts';
import { AdmissionDesk } from './background/admission-desk.ts';
import { AnnouncedFeatures } from './membership/announced-features.ts';
import { ClusterFeatures } from './membership/cluster-features.ts';
import { ClusterMap } from './membership/cluster-map.ts';
import { Committer } from './storage/committer.ts';
import { Completeness } from './replica/completeness.ts';
import type { DeskParts } from './background/desk-parts.ts';
import { ExchangeDesk } from './anti-entropy/exchange-desk.ts';
import { HandoffDesk } from './handoff/handoff-desk.ts';
import type { NodeParts } from './node-parts.ts';
import { countingFailedReads } from './scrub/disk-damage.ts';
import { Incidents } from './telemetry/incidents.ts';
import { Meters } from './telemetry/meters.ts';
import { showingKeys } from './telemetry/shown-keys.ts';
import { CoordinatorPorts } from './coordinator/coordinator-ports.ts';
import { Nursery } from './coordinator/nursery.ts';
import { TRUSTING } from './peers/peer-greeting.ts';
import { PeerClocks } from './peers/peer-clocks.ts';
import { PEER_PROTOCOL, Peers } from './peers/peers.ts';
import type { Reply } from './peers/peers.ts';
import { ReadRepairs } from './coordinator/read-repairs.ts';
import { ReapDesk } from './reap/reap-desk.ts';
import { ReapWatch } from './reap/reap-watch.ts';
import { META } from './storage/meta-rows.ts';
import { RecordStore } from './storage/record-store.ts';
import { Replica } from './replica/replica.ts';
import type { RingView } from './ring/ring-view.ts';
import { ReturnWindows } from './membership/return-windows.ts';
import { ReapRounds } from './replica/reap-rounds.ts';
import { AdminRelay } from './admin/admin-relay.ts';
import { Router } from './coordinator/router.ts';
import { Scans } from './coordinator/scans.ts';
import { ScrubDesk } from './scrub/scrub-desk.ts';
import { TransferDesk } from './transfer/transfer-desk.ts';
import { StalledMoves } from './transfer/stalled-moves.ts';
import { Witness } from './storage/witness.ts';

export type Organs = {
  readonly meters: Meters;
  readonly incidents: Incidents;
  readonly map: ClusterMap;
  readonly features: ClusterFeatures;
  readonly ring: RingView;
  readonly witness: Witness;
  readonly store: RecordStore;
  readonly committer: Committer;
  readonly completeness: Completeness;
  readonly replica: Replica;
  readonly nursery: Nursery;
  readonly admission: AdmissionDesk;
  readonly peers: Peers;
  readonly clocks: PeerClocks;
  readonly returnWindows: ReturnWindows;
  readonly router: Router;
  readonly coordinators: CoordinatorPorts;
  readonly readRepairs: ReadRepairs;
  readonly scans: Scans;
  readonly handoff: HandoffDesk;
  readonly exchanges: ExchangeDesk;
  readonly transfers: TransferDesk;
  readonly stalledMoves: StalledMoves;
  readonly scrub: ScrubDesk;
  readonly rounds: ReapRounds;
  readonly reaping: ReapDesk;
  readonly relay: AdminRelay;
};

export type OrganHooks = {
  /** Hands an event to a long-lived actor. */
  readonly tell: Tell;
  readonly ringChanged: () => void;
  /** Peers know of a later life of this node than its directory does; this is its new announcement. */
  readonly outlived: (announcement: Announcement) => void;
  /** Persists a membership event of this node, and spreads it. */
  readonly issue: (event: MembershipEvent) => void;
  /** The next round of gossip is due. */
  readonly gossip: () => void;
  readonly receive: (from: NodeId, message: PeerMessage, reply: Reply) => void;
  /** A member says that this node was removed too long ago to come back. */
  readonly retired: (by: NodeId) => void;
  readonly failed: (reason: string) => void;
};

/** One run of the node's process. */
export type Life = { readonly start: StartId; readonly incarnation: number };

export const composeOrgans = (parts: NodeParts, life: Life, hooks: OrganHooks): Organs => {
  const { self, config, clock, random, digest, links } = parts;
  const trace = showingKeys(parts.trace, parts.logKeys ?? 'escaped', digest);
  const incidents = parts.incidents ?? new Incidents(clock, trace);
  const storage = countingFailedReads(parts.storage, incidents);
  const { tell } = hooks;
  const { start, incarnation } = life;
  const meters = new Meters();
  const map = new ClusterMap({
    self,
    start,
    storage,
    digest,
    clock,
    trace,
    founding: parts.founding,
    announcement: { node: self, incarnation, address: parts.advertise },
    outlived: hooks.outlived,
    ignored: (what) => meters.ignored(what),
    changed: hooks.ringChanged,
    broadcast: (message) => peers.broadcast(message),
    failed: (reason) => hooks.failed(`commit failed: ${reason}`),
  });
  const { ring } = map;
  const support = parts.featureSupport ?? { features: FEATURES, holdsFeatures: false };
  const announced = new AnnouncedFeatures(storage, hooks.failed);
  const features: ClusterFeatures = new ClusterFeatures({
    self,
    support,
    announced,
    clock,
    trace,
    map,
    linked: () => peers.linked,
    disconnect: (node, reason) => peers.refuseForFeature(node, reason),
    issue: hooks.issue,
    failed: hooks.failed,
  });
  const clocks = new PeerClocks(clock, () => ring.nodes().length < 2);
  const nursery = new Nursery({
    clock,
    trace,
    aliveMax: config.coordinatorsMax,
    firstRequest: firstNumber(random),
    watch: parts.watch,
    host: parts.actorHost,
  });
  const inFlight = () => nursery.alive;
  const admission = new AdmissionDesk({ clock, limits: config.admission, inFlight });
  const rounds = new ReapRounds({
    storage,
    clock,
    upcomingRequest: () => nursery.upcoming,
    failed: hooks.failed,
    keepForgotten: (row) => store.change(() => store.putMeta(META.forgotten, row)),
  });
  const reapWatch = new ReapWatch({
    ...{ clock, clocks, ring, store: () => store, limits: config.reap },
    restMs: config.replica.retryHorizonMs + config.replica.writtenAtAheadMs,
  });
  const witness = new Witness({
    ...{ start, storage, trace },
    behind: () => completeness.forgetAll(),
    wantsCommit: () => store.wantCommit(),
  });
  const store: RecordStore = new RecordStore({
    witness,
    storage,
    digest,
    trace,
    ring,
    passedMs: () => clocks.passedMs(),
    limits: config.replica,
    changed: (key, place) => reapWatch.changed(key, place),
    tellBuffer: (type) => tell('writeBuffer', { type }),
  });
  const completeness: Completeness = new Completeness({
    self,
    storage,
    trace,
    ring,
    store,
    defaultW: config.defaultW,
    movesArePaused: () => transfers.paused,
    filled: (partitions) => map.stepIn(partitions),
    lost: () => tell('antiEntropy', { type: 'exchange.wanted' }),
  });
  const replica = new Replica({
    self,
    start,
    store,
    completeness,
    rounds,
    clock,
    clocks,
    digest,
    trace,
    ring,
    missed: (key) => scrub.checkMiss(key),
    contextSecret: () => map.contextSecret(),
    limits: config.replica,
  });
  const peers: Peers = new Peers({
    self,
    links,
    clock,
    random,
    trace,
    digest,
    config,
    trust: parts.peerTrust ?? TRUSTING,
    hello: () => ({
      type: 'hello',
      protocol: PEER_PROTOCOL,
      cluster: map.cluster,
      node: self,
      start,
      ...support,
    }),
    featureRefusal: (hello) => {
      announced.record(hello);
      return features.refusalOf(hello.node);
    },
    met: (node) => {
      witness.met(node);
      completeness.met(node);
    },
    firstWords: (node) => [rounds.firstWord, ...witness.greetingOf(node)],
    digests: () => [
      clocks.question(),
      { type: 'gossip.digest', digest: digestOf(map.book) },
      map.registers.comparison(),
    ],
    besides: (node, messages) => witness.besides(node, messages),
    receive: hooks.receive,
    linksChanged: () => {
      tell('failureDetector', { type: 'links.changed' });
      features.update();
    },
    lost: (node) => {
      nursery.deliverToAll({ type: 'replica.lost', node });
      exchanges.lost(node);
      handoff.lost(node);
      relay.lost(node);
    },
    isRetired: (node) => map.isRetired(node),
    retired: hooks.retired,
  });
  const send = (to: NodeId, message: PeerMessage): void =>
    peers.send(to, parts.watch?.stamped(message) ?? message);
  const { prefixDefaults = [] } = parts;
  const readRepairs = new ReadRepairs(clock, config);
  const coordinators = new CoordinatorPorts({
    ...{ self, replica, store, nursery, rounds, readRepairs, send },
    madeDurable: (key) => {
      for (const owner of ring.ownersOf(key)) {
        if (owner === self) continue;
        for (const word of witness.progressFor(owner)) peers.send(owner, word);
      }
    },
  });
  const requests = { self, clock, config, ring, nursery };
  const router = new Router({
    ...{ ...requests, replica, store, ports: coordinators, admission, prefixDefaults },
    busyMs: parts.busyMs,
  });
  const scans = new Scans({
    ...{ ...requests, clocks, trace, store, completeness, send },
    readingModeOf: (key) => router.readingModeOf(key),
  });
  let lastNumber = firstNumber(random);
  const desk: DeskParts = {
    ...{ self, clock, digest, config, ring, store, replica, completeness, rounds, admission },
    nextNumber: () => ++lastNumber,
  };
  const handoff = new HandoffDesk({ ...desk, send, tell: (event) => tell('handoff', event) });
  const exchanges = new ExchangeDesk({
    ...{ ...desk, random, send },
    movesArePaused: () => transfers.paused,
    suspect: (partition, leaves) => scrub.suspect(partition, leaves),
    tell: (event) => tell('antiEntropy', event),
    tellExchange: (event) => tell('exchange', event),
  });
  const transfers: TransferDesk = new TransferDesk({
    ...{ ...desk, send, gossip: hooks.gossip },
    tell: (event) => tell('transfer', event),
  });
  const scrub: ScrubDesk = new ScrubDesk({
    ...{ ...desk, clocks, random, trace },
    tell: (event) => tell('scrub', event),
  });
  const reaping = new ReapDesk({
    ...{ ...desk, send, trace, watch: reapWatch, map },
    tell: (event) => tell('reap', event),
  });
  const relay: AdminRelay = new AdminRelay({
    self,
    clock,
    config,
    send,
    nextNumber: () => ++lastNumber,
    isInReach: (node) => peers.signsOf([node])[0]!.linked,
  });
  return {
    relay,
    ...{ map, ring, clocks, witness, store, completeness, replica, nursery, admission, rounds },
    ...{ peers, router, coordinators, readRepairs, scans, handoff, exchanges },
    ...{ transfers, scrub, reaping, meters },
    incidents,
    features,
    committer: new Committer({ ...{ store, clock, random, config, tell }, failed: hooks.failed }),
    stalledMoves: new StalledMoves({ self, clock, ring, completeness, transfers }),
    returnWindows: new ReturnWindows({ self, clock, storage, map, config, failed: hooks.failed }),
  };
};

/**
 * Request and batch numbers start at random, so that an answer to a former life matches nothing.
 * They stay small enough for V8 to store without an object, and for a message to hold in five
 * bytes.
 */
const firstNumber = (random: Random): number => random.integer(2 ** 30);
