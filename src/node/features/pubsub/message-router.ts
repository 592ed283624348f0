/** Delivers messages to local subscribers, and to other nodes with subscribers (RULES P3). */
import { compacted } from '../../../core/base/bytes.ts';
import type { NodeId, StartId } from '../../../core/base/ids.ts';
import { isSentinelEvent } from '../../../core/base/sentinel-events.ts';
import { BYTES_PER_STEP, ENTRY_STEPS, eachOf } from '../../../core/base/slices.ts';
import type { Slices } from '../../../core/base/slices.ts';
import type { Message } from '../../../core/base/topics.ts';
import { Line } from '../../../core/collections/line.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Published } from '../../../wire/pubsub-messages.ts';
import type { Phases } from '../../runtime/ring/phases.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import type { SiteRing } from '../../runtime/ring/rings.ts';
import type { Turns } from '../../runtime/turns/turns.ts';
import type { LinkBudgets } from './link-budgets.ts';
import type { Mailboxes } from './mailboxes.ts';
import type { Recipients } from './recipients.ts';
import type { TopicEntry, TopicTable } from './topic-table.ts';

export type MessageRouterDependencies = {
  readonly self: NodeId;
  readonly start: StartId;
  readonly clock: Clock;
  readonly ring: RingView;
  readonly phases: Pick<Phases, 'of' | 'isAside'>;
  readonly recipients: Recipients;
  readonly topics: TopicTable;
  readonly mailboxes: Mailboxes;
  readonly turns: Turns;
  readonly isSentinel: boolean;
};

export type Route = {
  readonly message: Message;
  readonly entries: readonly TopicEntry[];
  /** The other nodes that get the message, in all sites. */
  readonly peers: readonly NodeId[];
  /** The number of subscribers in this site. */
  readonly subscribers: number;
};

/** A message from a peer. `done` is called when it has been delivered. */
type Arrival = {
  readonly work: Slices<void>;
  readonly done: (() => void)[];
  before: Arrival | undefined;
  after: Arrival | undefined;
};

/** What it costs to put a message into one mailbox. */
const MAILBOX_STEPS = 10;
/** The time in which all peers hear of a start or a join, and announce their topics. */
const JOIN_MS = 2000;
/** Duplicates are detected for this long. No message is assumed to stay in flight any longer. */
const REMEMBER_MS = 600_000;

export class MessageRouter {
  deliveries = 0;
  readonly #dependencies: MessageRouterDependencies;
  readonly #budgets: LinkBudgets;
  /** The last sequence number from each incarnation of a peer, in this period and the last. */
  #heard = new Map<StartId, number>();
  #heardBefore = new Map<StartId, number>();
  readonly #arrivals = new Line<Arrival>();
  #periodBeganMs = -Infinity;
  #sequence = 0;
  /**
   * When this node started, or was last seen outside the ring, by the settling clock. A founder that
   * has lost its disk is ready at once (D3), but knows no topics yet.
   */
  #unlistedAtMs = 0;

  constructor(dependencies: MessageRouterDependencies, budgets: LinkBudgets) {
    this.#dependencies = dependencies;
    this.#budgets = budgets;
  }

  /** Call on each tick of the failure detector. */
  review(): void {
    const { clock, recipients, ring } = this.#dependencies;
    if (!ring.isListed()) this.#unlistedAtMs = recipients.settling.nowMs();
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#periodBeganMs < REMEMBER_MS) return;
    this.#periodBeganMs = nowMs;
    this.#heardBefore = this.#heard;
    this.#heard = new Map();
  }

  /** False while a route could miss a node of this site. */
  canRoute(): boolean {
    return !this.#dependencies.recipients.mayMissNodes() || this.#knowsTopics();
  }

  *routeOf(message: Message): Slices<Route> {
    const { recipients, topics } = this.#dependencies;
    const entries = yield* topics.matching(message);
    const peers = new Set(this.#knowsTopics() ? undefined : recipients.inSite());
    let subscribers = 0;
    yield* eachOf(entries, (entry) => {
      for (const peer of entry.peers.keys()) peers.add(peer);
      subscribers += topics.countInSite(entry.kind, entry.name);
    });
    return { message, entries, peers: [...peers], subscribers };
  }

  /**
   * Whether the route's links within this site are below their budgets. A publisher does
   * not wait for links to other sites.
   */
  hasRoom({ peers }: Route): boolean {
    const { ring, recipients } = this.#dependencies;
    const isAwaited = (peer: NodeId): boolean =>
      !this.#budgets.hasRoom(peer) && recipients.healthOf(peer) === 'healthy';
    return !peers.some((peer) => isAwaited(peer) && ring.otherSiteOf(peer) === undefined);
  }

  send({ message, entries, peers }: Route): void {
    const { start, ring } = this.#dependencies;
    const sequence = ++this.#sequence;
    const published: Published = { type: 'pubsub.message', start, sequence, message, onward: [] };
    for (const peer of peers) {
      if (ring.otherSiteOf(peer) === undefined) this.#budgets.send(peer, published);
    }
    for (const site of ring.inForce.otherSites) {
      const there = peers.filter((peer) => ring.otherSiteOf(peer) === site);
      if (there.length === 0) continue;
      const relay = this.#relayIn(site) ?? there[0]!;
      this.#budgets.send(relay, { ...published, onward: there.filter((peer) => peer !== relay) });
    }
    this.#dependencies.turns.spend((peers.length * message.payload.length) / BYTES_PER_STEP);
    this.#deliver(message, entries);
  }

  receive(published: Published): void {
    const { start, sequence, message, onward } = published;
    if (sequence <= (this.#heard.get(start) ?? this.#heardBefore.get(start) ?? 0)) return;
    this.#heard.set(start, sequence);
    for (const peer of onward) this.#budgets.send(peer, { ...published, onward: [] });
    // A node without `redisSentinel` lets its clients publish these.
    if (this.#dependencies.isSentinel && isSentinelEvent(message.kind, message.channel)) return;
    const work = this.#deliverToMatching(message);
    this.#arrivals.add({ work, done: [], before: undefined, after: undefined });
    if (this.#arrivals.size === 1) this.#deliverArrivals();
  }

  /** Calls `done` when the messages that have come from peers so far are in their mailboxes. */
  afterArrivals(done: () => void): void {
    const { last } = this.#arrivals;
    if (last === undefined) done();
    else last.done.push(done);
  }

  #knowsTopics(): boolean {
    const { self, phases, recipients } = this.#dependencies;
    const isCurrent = phases.of(self) === 'ready' || phases.isAside(self);
    return isCurrent && recipients.settling.nowMs() - this.#unlistedAtMs > JOIN_MS;
  }

  readonly #deliverArrivals = (): void => {
    const { mailboxes, turns } = this.#dependencies;
    for (let first = this.#arrivals.first; first !== undefined; first = this.#arrivals.first) {
      if (mailboxes.holdBack(this.#deliverArrivals)) return;
      const next = first.work.next();
      if (next.done === true) {
        this.#arrivals.delete(first);
        for (const done of first.done) done();
      } else turns.spend(next.value);
    }
  };

  *#deliverToMatching(message: Message): Slices<void> {
    this.#deliver(message, yield* this.#dependencies.topics.matching(message));
  }

  /** Chooses a site's relay. Each node starts at a different member, to spread the load. */
  #relayIn({ members }: SiteRing): NodeId | undefined {
    const { self, ring } = this.#dependencies;
    const first = ring.nodesOfSite().indexOf(self);
    for (let step = 0; step < members.length; step++) {
      const { id } = members.at((first + step) % members.length)!;
      if (ring.healthOf(id) !== 'down') return id;
    }
    return undefined;
  }

  /** Delivery runs in one piece, since subscriptions are limited and each gets only a reference. */
  #deliver({ kind, channel, payload }: Message, entries: readonly TopicEntry[]): void {
    const message = { kind, channel, payload: compacted(payload) };
    const before = this.deliveries;
    for (const topic of entries) {
      const delivery = { topic, message, encoded: [], mailboxes: 0 };
      this.deliveries += topic.subscribers.size;
      for (const subscriber of topic.subscribers) subscriber.deliver(delivery);
    }
    this.#dependencies.turns.spend(ENTRY_STEPS + (this.deliveries - before) * MAILBOX_STEPS);
  }
}
