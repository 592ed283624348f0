/**
 * Builds the components that a request passes through, which the capabilities share.
 *
 *   clients ─▶ ClientPort ─▶ Router ─▶ Nursery (coordinators) ─▶ CoordinatorPorts ─▶ Peers ─▶ others
 *                                                                      └──▶ Replica ◀──┘
 */
import type { NodeId, StartId } from '../../core/base/ids.ts';
import { FEATURES, GROUPS, STREAMS } from '../../core/ring/features.ts';
import { digestOf } from '../../core/ring/gossip.ts';
import type { Book } from '../../core/ring/gossip.ts';
import type { Announcement, MembershipEvent } from '../../core/ring/members.ts';
import type { Random } from '../../ports/random.ts';
import type { Storage } from '../../ports/storage.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';
import { CatchUp } from '../repair/anti-entropy/catch-up.ts';
import { AdmissionDesk } from '../requests/background/admission-desk.ts';
import { Overload } from '../requests/background/overload.ts';
import type { MessageHandler, NodeBasics } from '../runtime/capability/capability.ts';
import { Stalls } from '../cluster/readiness/stalls.ts';
import { CoordinatorPorts } from '../requests/coordinator/coordinator-ports.ts';
import { ForwardedRequests } from '../requests/coordinator/forwarded-requests.ts';
import { Nursery } from '../requests/coordinator/nursery.ts';
import { ReadRepairs } from '../requests/coordinator/read-repairs.ts';
import { Router } from '../requests/coordinator/router.ts';
import { Ranges } from '../requests/coordinator/ranges.ts';
import { relayWrite } from '../features/sites/site-relays.ts';
import { SiteRequests } from '../features/sites/site-requests.ts';
import { AnnouncedFeatures } from '../cluster/membership/announced-features.ts';
import { ClusterFeatures } from '../cluster/membership/cluster-features.ts';
import { ClusterMap } from '../cluster/membership/cluster-map.ts';
import type { NodeParts } from './node-parts.ts';
import { Deadlines } from '../cluster/peers/deadlines.ts';
import { PeerClocks } from '../cluster/peers/peer-clocks.ts';
import { TRUSTING } from '../cluster/peers/peer-greeting.ts';
import { PEER_PROTOCOL } from '../cluster/peers/handshake.ts';
import { Peers } from '../cluster/peers/peers.ts';
import { Recipients } from '../features/pubsub/recipients.ts';
import { Mailboxes } from '../features/pubsub/mailboxes.ts';
import { TopicTable } from '../features/pubsub/topic-table.ts';
import { Phases } from '../runtime/ring/phases.ts';
import { BehindOwners } from '../requests/replica/behind-owners.ts';
import { Completeness } from '../requests/replica/completeness.ts';
import { ReapRounds } from '../requests/replica/reap-rounds.ts';
import { Replica } from '../requests/replica/replica.ts';
import { MovePause } from '../runtime/ring/move-pause.ts';
import type { RingView } from '../runtime/ring/ring-view.ts';
import { countingFailedReads } from '../repair/scrub/disk-damage.ts';
import { META } from '../storage/meta/meta-rows.ts';
import { PrefetchGate } from '../storage/store/prefetch-gate.ts';
import { RecordStore } from '../storage/store/record-store.ts';
import { Witness } from '../storage/meta/witness.ts';
import { Pulls } from '../repair/streaming/pulls.ts';
import { Rebuild } from '../repair/streaming/rebuild.ts';
import { Incidents } from '../runtime/telemetry/incidents.ts';
import { Meters } from '../runtime/telemetry/meters.ts';
import { showingKeys } from '../runtime/telemetry/shown-keys.ts';
import type { PrefixDefaults } from '../requests/coordinator/prefix-defaults.ts';
import { MemoryBudget } from '../requests/memory/memory-budget.ts';
import { StrongKeys } from '../runtime/ring/strong-keys.ts';
import { segmentsAhead } from '../repair/segments/carried-records.ts';
import { SegmentFetches } from '../repair/segments/segment-fetches.ts';
import { Stages } from '../runtime/turns/stages.ts';
import { Turns } from '../runtime/turns/turns.ts';

/** What only the node itself can do or tell. */
export type NodeHooks = Pick<
  NodeBasics,
  'tell' | 'events' | 'state' | 'isSilent' | 'status' | 'commands'
> & {
  readonly ringChanged: () => void;
  /** Called with the new announcement when peers know a higher incarnation than the stored one. */
  readonly outlived: (announcement: Announcement) => void;
  /** Persists a membership event of this node and spreads it; calls `inForce` once it is on disk. */
  readonly issue: (event: MembershipEvent, inForce?: () => void) => void;
  readonly saveBook: (book: Book, saved: () => void) => void;
  readonly receive: MessageHandler;
  readonly logLevelsChanged: () => void;
  /** A member says that this node was removed too long ago to come back. */
  readonly retired: (by: NodeId) => void;
  /** Stops the node for good. */
  readonly failed: (reason: string) => void;
};

export type Components = NodeBasics &
  NodeHooks & {
    readonly storage: Storage;
    readonly map: ClusterMap;
    readonly ring: RingView;
    readonly movePause: MovePause;
    readonly features: ClusterFeatures;
    readonly announced: AnnouncedFeatures;
    readonly peers: Peers;
    readonly clocks: PeerClocks;
    readonly deadlines: Deadlines;
    readonly stalls: Stalls;
    readonly budget: MemoryBudget;
    readonly phases: Phases;
    readonly witness: Witness;
    readonly store: RecordStore;
    readonly gate: PrefetchGate;
    readonly completeness: Completeness;
    readonly behind: BehindOwners;
    readonly catchUp: CatchUp;
    readonly rebuild: Rebuild;
    readonly pulls: Pulls;
    readonly segmentFetches: SegmentFetches;
    readonly rounds: ReapRounds;
    readonly replica: Replica;
    readonly admission: AdmissionDesk;
    readonly overload: Overload;
    readonly nursery: Nursery;
    readonly forwarded: ForwardedRequests;
    readonly coordinators: CoordinatorPorts;
    readonly readRepairs: ReadRepairs;
    readonly router: Router;
    readonly sites: SiteRequests;
    readonly ranges: Ranges;
    readonly recipients: Recipients;
    readonly topics: TopicTable;
    readonly mailboxes: Mailboxes;
    readonly start: StartId;
    readonly incarnation: number;
    readonly strongKeys: StrongKeys;
    readonly prefixDefaults: PrefixDefaults;
    readonly scripts: NodeParts['scripts'];
  };

/** One run of the node's process. */
export type Life = { readonly start: StartId; readonly incarnation: number };

export const composeComponents = (
  parts: NodeParts,
  { start, incarnation }: Life,
  hooks: NodeHooks,
): Components => {
  const { self, config, clock, random, digest, links, prefixDefaults = [] } = parts;
  const { tell, events } = hooks;
  const trace = showingKeys(parts.trace, parts.logKeys ?? 'escaped', digest);
  const incidents = parts.incidents ?? new Incidents(clock, trace);
  const storage = countingFailedReads(parts.storage, incidents);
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
  const strongKeys = new StrongKeys(ring);
  const movePause = new MovePause(ring);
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
    isInReach: (node) => peers.isInReach(node),
    probe: (node) => peers.probe(node),
    disconnect: (node, reason) => peers.refuseForFeature(node, reason),
    issue: hooks.issue,
    failed: hooks.failed,
  });
  const clocks = new PeerClocks(clock, () => ring.nodes().length < 2);
  const deadlines = new Deadlines(clock);
  const stalls = new Stalls({ config, clock, state: hooks.state, trace, tell, deadlines });
  const isFounding = incarnation === 1 && parts.founding !== undefined;
  const phases = new Phases(self, isFounding ? 'ready' : 'returning', (unready) => {
    ring.replaceUnready(unready);
    events.phaseChanged();
  });
  const stages = new Stages(clock, trace);
  const nursery = new Nursery({
    stages,
    self,
    clock,
    trace,
    aliveMax: config.coordinatorsMax,
    firstRequest: firstNumber(random),
    watch: parts.watch,
    host: parts.actorHost,
  });
  const inFlight = () => nursery.alive;
  const overload = new Overload(config);
  const admission = new AdmissionDesk({
    clock,
    limits: config.admission,
    floor: config.streams,
    overload,
    inFlight,
  });
  const rounds = new ReapRounds({
    storage,
    clock,
    upcomingRequest: () => nursery.upcoming,
    failed: hooks.failed,
    keepForgotten: (row) => store.change(() => store.putMeta(META.forgotten, row)),
  });
  const witness = new Witness({
    start,
    storage,
    trace,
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
    pruneAtLeast: config.reap.pruneAtLeast,
    hasSpans: () => features.enabled.includes(GROUPS),
    segments: {
      cacheBytes: config.collections.cacheBytes,
      endOfTurn: (task) => clock.endOfTurn(task),
      damaged: (key) => {
        if (hooks.state() !== 'stopped') replica.readDamaged(key);
      },
    },
    changed: events.recordChanged,
    expired: events.valuesExpired,
    tellBuffer: (type) => tell('writeBuffer', { type }),
  });
  const completeness: Completeness = new Completeness({
    self,
    start,
    storage,
    trace,
    ring,
    store,
    lost: (partitions) => {
      rebuild.restart(partitions);
      events.recordsLost(partitions);
      tell('antiEntropy', { type: 'exchange.wanted' });
    },
    distrusted: events.diskDistrusted,
    caughtUp: () => rebuild.reviewAll(),
  });
  const rebuild: Rebuild = new Rebuild({
    self,
    clock,
    admission,
    ring,
    store,
    completeness,
    defaultW: config.defaultW,
    movesArePaused: () => movePause.isPaused,
    streamsAreEnabled: () => features.enabled.includes(STREAMS),
    filled: (partitions) => map.stepIn(partitions),
  });
  const behind = new BehindOwners(clock);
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
    missed: events.recordMissed,
    hintRefused: (owner) => behind.hintRefused(owner),
    objectionTo: (key) => strongKeys.objectionTo(key),
    // The record of a strong key is published anew from its acceptor's row.
    isOnlyCopy: (key) =>
      ring.isSoleHolder(ring.placeOf(key).partition) && strongKeys.shardOf(key) === undefined,
    contextSecret: () => map.contextSecret(),
    limits: config.replica,
  });
  const peers: Peers = new Peers({
    self,
    stages,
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
      site: parts.place?.site,
      strongProposals: strongKeys.prefixes.proposals || undefined,
      readiness: phases.own,
      catchesUp: true,
    }),
    featureRefusal: (hello) => {
      announced.record(hello);
      phases.greeted(hello);
      return features.refusalOf(hello.node);
    },
    met: ({ node, strongProposals }) => {
      strongKeys.heard(node, strongProposals);
      deadlines.forget(node);
      witness.met(node);
      completeness.met(node);
      events.peerHeard(node);
    },
    answeredLate: events.peerHeard,
    idled: (node) => completeness.unlinked(node),
    firstWords: (node) => [rounds.firstWord, ...witness.greetingOf(node)],
    digests: () => [
      clocks.question(),
      { type: 'gossip.digest', digest: digestOf(map.book) },
      ...map.comparisons(),
    ],
    besides: (node, messages) => {
      // The first frame after a thaw must already say that this node is returning (RULES D3).
      stalls.look();
      const ages = witness.besides(node, messages);
      return phases.of(self) === 'ready' ? ages : [phases.own, ...ages];
    },
    receive: hooks.receive,
    linksChanged: events.linksChanged,
    lost: events.peerLost,
    isRetired: (node) => map.isRetired(node),
    retired: hooks.retired,
    failed: hooks.failed,
  });
  const send = (to: NodeId, message: PeerMessage): void => {
    const ahead = segmentsAhead(store, message);
    if (ahead !== undefined) peers.send(to, ahead);
    peers.send(to, parts.watch?.stamped(message, to) ?? message);
  };
  const readRepairs = new ReadRepairs(clock, config);
  const shared = {
    self,
    config,
    clock,
    stages,
    turns: new Turns(clock, config),
    budget: new MemoryBudget(clock, config),
    clocks,
    deadlines,
    stalls,
    trace,
    ring,
    store,
    completeness,
    rounds,
    replica,
    admission,
    overload,
    nursery,
    forwarded: new ForwardedRequests(deadlines),
    readRepairs,
    send,
  };
  const coordinators = new CoordinatorPorts({
    ...shared,
    minted: (request, put, minted) => {
      if (ring.inForce.otherSites.length === 0) return;
      relayWrite(shared, put, minted, rounds.ofRequest(request));
    },
    madeDurable: (key) => {
      for (const owner of ring.ownersOf(key)) {
        if (owner === self) continue;
        for (const message of witness.progressFor(owner)) peers.send(owner, message);
      }
    },
  });
  const sites = new SiteRequests(shared);
  const router = new Router({
    ...shared,
    sites,
    ports: coordinators,
    prefixDefaults,
    busyMs: parts.busyMs,
  });
  const ranges = new Ranges({ ...shared, coordinators, prefixDefaults });
  let lastNumber = firstNumber(random);
  const nextNumber = (): number => ++lastNumber;
  const recipients = new Recipients({ self, clock, config, state: hooks.state, map, peers, ring });
  return {
    ...hooks,
    ...shared,
    start,
    incarnation,
    phases,
    strongKeys,
    prefixDefaults,
    scripts: parts.scripts,
    random,
    digest,
    storage,
    meters,
    incidents,
    map,
    movePause,
    behind,
    catchUp: new CatchUp({
      ...shared,
      behind,
      digest,
      nextNumber,
      phases,
      rebuild,
      tell: (event) => tell('antiEntropy', event),
    }),
    rebuild,
    gate: new PrefetchGate({
      ...shared,
      storage,
      strongKeys,
      state: hooks.state,
      watch: parts.watch,
    }),
    segmentFetches: new SegmentFetches({ ...shared, peers, nextNumber, state: hooks.state }),
    pulls: new Pulls(() => tell('streams', { type: 'streams.wanted' })),
    features,
    announced,
    sites,
    peers,
    witness,
    coordinators,
    router,
    ranges,
    recipients,
    topics: new TopicTable({ config, ring, recipients }),
    mailboxes: new Mailboxes(shared),
    nextNumber,
    takesPart: () => hooks.state() !== 'joining' && !hooks.isSilent(),
  };
};

/**
 * Request and batch numbers start at random, so that an answer to a former life matches nothing.
 * They stay small enough for V8 to store without an object, and for a message to hold in five
 * bytes.
 */
const firstNumber = (random: Random): number => random.integer(2 ** 30);
