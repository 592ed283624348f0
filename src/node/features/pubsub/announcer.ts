/** Tells the other nodes how many subscribers this one has for each topic (RULES P2). */
import type { NodeId, StartId } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import { ENTRY_STEPS } from '../../../core/base/slices.ts';
import type { Topic } from '../../../core/base/topics.ts';
import type { TopicCount, TopicsAck, TopicsAnnouncement } from '../../../wire/pubsub-messages.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import type { Recipients } from './recipients.ts';
import type { TopicTable } from './topic-table.ts';

export type AnnouncerDependencies = Pick<
  NodeBasics,
  'clock' | 'config' | 'send' | 'nextNumber' | 'turns'
> & {
  readonly start: StartId;
  readonly ring: RingView;
  readonly recipients: Recipients;
  readonly topics: TopicTable;
};

/** `version` identifies the topic's first unsent change. `told` is the count that the peer has. */
type Change = { readonly topic: Topic; readonly version: number; readonly told: number };

type Session = {
  readonly id: number;
  pages: number;
  /** The topics that this node had when the session began, and that are still to be sent. */
  readonly initial: Topic[];
  /** The topics whose counts are still to be sent, by `idOf`; oldest first. */
  readonly changed: Map<string, Change>;
  /** The page in flight. `version` identifies its oldest change. */
  unacked:
    { readonly page: TopicsAnnouncement; readonly version: number; sentAtMs: number } | undefined;
};

const PAGE_TOPICS_MAX = knob('announcer.pageTopics', 512, [1, 2]);
/** A page examines at most this many topics of `initial`, since some may have no subscribers. */
const PAGE_LOOKS_MAX = knob('announcer.pageLooks', 2048, [1, 3]);
/** Up to this many topics are announced even if the budget of the current turn is spent. */
const FEW_TOPICS_MAX = knob('announcer.fewTopics', 16, [0, 1]);

/** The version of the oldest change that is in no page yet. */
const unsentVersionOf = ({ pages, initial, changed }: Session): number =>
  pages === 0 || initial.length > 0 ? 0 : (changed.values().next().value?.version ?? Infinity);

const idOf = ({ kind, name }: Topic): string => `${kind} ${name}`;

export class Announcer {
  readonly #dependencies: AnnouncerDependencies;
  readonly #progressed: () => void;
  readonly #sessions = new Map<NodeId, Session>();
  #version = 0;
  #isDue = false;

  /** `progressed` is called whenever `ackedVersion` may have grown. */
  constructor(dependencies: AnnouncerDependencies, progressed: () => void) {
    this.#dependencies = dependencies;
    this.#progressed = progressed;
    dependencies.topics.observe((topic, told) => {
      const [id, change] = [idOf(topic), { topic, version: ++this.#version, told }];
      const count = dependencies.topics.countHere(topic.kind, topic.name);
      for (const { changed } of this.#sessions.values()) {
        const first = changed.get(id);
        if (first === undefined) changed.set(id, change);
        else if (first.told === count) changed.delete(id);
      }
      this.announceSoon();
    });
  }

  /** Counts the changes of this node's subscriptions. */
  get version(): number {
    return this.#version;
  }

  /** Up to this version, all nodes of the site that are not down have acknowledged the changes. */
  get ackedVersion(): number {
    const { recipients } = this.#dependencies;
    if (this.#version === 0) return 0;
    if (recipients.mayMissNodes()) return -1;
    let acked = this.#version;
    for (const [peer, session] of this.#sessions) {
      if (this.#dependencies.ring.otherSiteOf(peer) !== undefined) continue;
      acked = Math.min(acked, (session.unacked?.version ?? unsentVersionOf(session)) - 1);
    }
    return acked;
  }

  /** Sends each peer its next page, or resends the last. Silent until the first subscription. */
  announce(): void {
    const { recipients } = this.#dependencies;
    if (this.#version === 0) return;
    const peers = new Set(recipients.all().filter((node) => !recipients.isDown(node)));
    for (const peer of this.#sessions.keys()) if (!peers.has(peer)) this.#sessions.delete(peer);
    for (const peer of peers) this.#sendPage(peer, this.#sessions.get(peer) ?? this.#open(peer));
  }

  announceSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#dependencies.clock.endOfTurn(() => {
      this.#isDue = false;
      this.review();
    });
  }

  /** Call when the ring or the health of the peers may have changed. */
  readonly review = (): void => {
    this.announce();
    this.#progressed();
  };

  acked(peer: NodeId, ack: TopicsAck): void {
    const session = this.#sessions.get(peer);
    if (session?.id !== ack.session || session.unacked?.page.page !== ack.page) return;
    session.unacked = undefined;
    if (ack.isLost) this.close(peer);
    this.announceSoon();
  }

  /** The next announcement to `peer` begins a new session. */
  close(peer: NodeId): void {
    this.#sessions.delete(peer);
  }

  #open(peer: NodeId): Session {
    const { topics, nextNumber } = this.#dependencies;
    const initial = topics.own();
    const session = { id: nextNumber(), pages: 0, initial, changed: new Map(), unacked: undefined };
    this.#sessions.set(peer, session);
    return session;
  }

  #sendPage(peer: NodeId, session: Session): void {
    const { clock, config, send } = this.#dependencies;
    const unacked = (session.unacked ??= this.#nextPage(session));
    if (unacked === undefined || clock.monotonicMs() - unacked.sentAtMs < config.patienceMs) return;
    unacked.sentAtMs = clock.monotonicMs();
    send(peer, unacked.page);
  }

  #nextPage(session: Session): Session['unacked'] {
    const { start, topics, turns } = this.#dependencies;
    const { id, initial, changed } = session;
    const version = unsentVersionOf(session);
    if (version === Infinity) return undefined;
    if (turns.isSpent && initial.length + changed.size > FEW_TOPICS_MAX.value) {
      turns.later(this.review);
      return undefined;
    }
    const counts: TopicCount[] = [];
    const take = ({ kind, name }: Topic): TopicCount => {
      changed.delete(idOf({ kind, name }));
      return { kind, name, count: topics.countHere(kind, name) };
    };
    let looks = 0;
    while (
      initial.length > 0 &&
      counts.length < PAGE_TOPICS_MAX.value &&
      looks++ < PAGE_LOOKS_MAX.value
    ) {
      const count = take(initial.pop()!);
      if (count.count > 0) counts.push(count);
    }
    for (const { topic } of initial.length > 0 ? [] : changed.values()) {
      if (counts.length === PAGE_TOPICS_MAX.value) break;
      counts.push(take(topic));
    }
    turns.spend(Math.max(looks, counts.length) * ENTRY_STEPS);
    const page = {
      type: 'pubsub.topics',
      session: id,
      page: session.pages++,
      start,
      counts,
    } as const;
    return { page, version, sentAtMs: -Infinity };
  }
}
