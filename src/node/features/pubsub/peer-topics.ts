/** Enters the announcements of other nodes into the topic table, and removes outdated ones (RULES P2). */
import type { NodeId } from '../../../core/base/ids.ts';
import { ENTRY_STEPS } from '../../../core/base/slices.ts';
import type { TopicsAnnouncement } from '../../../wire/pubsub-messages.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { Peers } from '../../cluster/peers/peers.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import type { TopicTable } from './topic-table.ts';

export type PeerTopicsDependencies = Pick<NodeBasics, 'send' | 'turns'> & {
  readonly peers: Pick<Peers, 'startOf'>;
  readonly ring: RingView;
  readonly topics: TopicTable;
};

export class PeerTopics {
  readonly #dependencies: PeerTopicsDependencies;
  readonly #lastPages = new Map<NodeId, Pick<TopicsAnnouncement, 'start' | 'session' | 'page'>>();

  constructor(dependencies: PeerTopicsDependencies) {
    this.#dependencies = dependencies;
  }

  take(peer: NodeId, { start, session, page, counts }: TopicsAnnouncement): void {
    const { peers, topics, send, turns } = this.#dependencies;
    const last = this.#lastPages.get(peer);
    if (start !== peers.startOf(peer) || (last?.start === start && session < last.session)) return;
    const expected = last?.session === session ? last.page + 1 : 0;
    if (page === expected) {
      if (page === 0) this.#forget(peer);
      for (const count of counts) topics.setCount(peer, count);
      turns.spend(counts.length * ENTRY_STEPS);
      this.#lastPages.set(peer, { start, session, page });
    }
    send(peer, { type: 'pubsub.ack', session, page, isLost: page > expected });
  }

  /** Forgets the peers that have restarted, or are removed and gone. */
  review(): void {
    const { peers, ring } = this.#dependencies;
    for (const [peer, last] of this.#lastPages) {
      const start = peers.startOf(peer);
      if (start === undefined ? ring.isRemoved(peer) : start !== last.start) this.#forget(peer);
    }
  }

  #forget(peer: NodeId): void {
    if (this.#lastPages.delete(peer)) this.#dependencies.topics.forget(peer);
  }
}
