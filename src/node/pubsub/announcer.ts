/** Tells the other nodes how many subscribers this one has for each topic (RULES P2). */
import type { NodeId, StartId } from '../../core/base/ids.ts';
import type { Topic } from '../../core/base/topics.ts';
import type { TopicCount, TopicsAck, TopicsAnnouncement } from '../../wire/pubsub-messages.ts';
import type { NodeBasics } from '../capability/capability.ts';
import type { RingView } from '../ring/ring-view.ts';
import type { Recipients } from './recipients.ts';
import type { TopicTable } from './topic-table.ts';

export type AnnouncerDependencies = Pick<NodeBasics, 'clock' | 'config' | 'send' | 'nextNumber'> & {
  readonly start: StartId;
  readonly ring: RingView;
  readonly recipients: Recipients;
  readonly topics: TopicTable;
};

/** `version` is that of the topic's first change, and `told` the count that the peer has. */
type Change = { readonly topic: Topic; readonly version: number; readonly told: number };

type Session = {
  readonly id: number;
  pages: number;
  /** The topics whose counts are still to be sent, by `idOf`; oldest first. */
  readonly changed: Map<string, Change>;
  /** `version` is that of its oldest change. */
  unacked:
    { readonly page: TopicsAnnouncement; readonly version: number; sentAtMs: number } | undefined;
};

const PAGE_TOPICS_MAX = 512;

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
    if (recipients.inSite().some((peer) => recipients.isExpected(peer))) return -1;
    let acked = this.#version;
    for (const [peer, { unacked }] of this.#sessions) {
      if (unacked === undefined || this.#dependencies.ring.otherSiteOf(peer) !== undefined)
        continue;
      acked = Math.min(acked, unacked.version - 1);
    }
    return acked;
  }

  /** Sends each peer its next page, or the last one again. Silent until somebody has subscribed. */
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
  review(): void {
    this.announce();
    this.#progressed();
  }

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
    const changed = new Map(
      topics.own().map((topic) => [idOf(topic), { topic, version: 0, told: 0 }]),
    );
    const session = { id: nextNumber(), pages: 0, changed, unacked: undefined };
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
    const { start, topics } = this.#dependencies;
    const { id, changed } = session;
    if (changed.size === 0 && session.pages > 0) return undefined;
    const [oldest] = changed.values();
    const counts: TopicCount[] = [];
    for (const [topicId, { topic }] of changed) {
      const { kind, name } = topic;
      changed.delete(topicId);
      if (counts.push({ kind, name, count: topics.countHere(kind, name) }) === PAGE_TOPICS_MAX)
        break;
    }
    const page = {
      type: 'pubsub.topics',
      session: id,
      page: session.pages++,
      start,
      counts,
    } as const;
    return { page, version: oldest?.version ?? 0, sentAtMs: -Infinity };
  }
}
