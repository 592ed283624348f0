/** Who subscribes to what: the subscribers at this node, and how many each other node has announced. */
import type { NodeId } from '../../core/base/ids.ts';
import { byKind } from '../../core/base/topics.ts';
import type { Message, Subscriber, Topic, TopicKind } from '../../core/base/topics.ts';
import { Glob } from '../../core/datatypes/commands/glob.ts';
import type { TopicCount } from '../../wire/pubsub-messages.ts';
import type { RingView } from '../ring/ring-view.ts';

export type TopicEntry = Topic & {
  readonly subscribers: Set<Subscriber>;
  readonly peers: Map<NodeId, number>;
  glob?: Glob;
};

export class TopicTable {
  readonly #ring: RingView;
  readonly #entries = byKind(() => new Map<string, TopicEntry>());
  /** The entries that have subscribers at this node. */
  readonly #own = byKind(() => new Set<TopicEntry>());
  #subscriptions = 0;
  #changed: (topic: Topic) => void = () => undefined;

  constructor(ring: RingView) {
    this.#ring = ring;
  }

  /** At this node: one for each subscriber of each topic. */
  get subscriptions(): number {
    return this.#subscriptions;
  }

  get ownPatterns(): number {
    return this.#own.pattern.size;
  }

  own(): readonly TopicEntry[] {
    return Object.values(this.#own).flatMap((entries) => [...entries]);
  }

  /** `changed` hears of each topic that gains or loses a subscriber at this node. */
  observe(changed: (topic: Topic) => void): void {
    this.#changed = changed;
  }

  add(subscriber: Subscriber, kind: TopicKind, name: string): void {
    const entry = this.#entryOf(kind, name);
    if (entry.subscribers.has(subscriber)) return;
    entry.subscribers.add(subscriber);
    this.#own[kind].add(entry);
    this.#subscriptions += 1;
    this.#changed(entry);
  }

  delete(subscriber: Subscriber, kind: TopicKind, name: string): void {
    const entry = this.#entries[kind].get(name);
    if (entry?.subscribers.delete(subscriber) !== true) return;
    if (entry.subscribers.size === 0) this.#own[kind].delete(entry);
    this.#subscriptions -= 1;
    this.#dropIfUnused(entry);
    this.#changed(entry);
  }

  setCount(peer: NodeId, { kind, name, count }: TopicCount): void {
    const entry = this.#entryOf(kind, name);
    if (count > 0) entry.peers.set(peer, count);
    else entry.peers.delete(peer);
    this.#dropIfUnused(entry);
  }

  forget(peer: NodeId): void {
    for (const entries of Object.values(this.#entries)) {
      for (const entry of entries.values()) if (entry.peers.delete(peer)) this.#dropIfUnused(entry);
    }
  }

  /** The topics that `message` belongs to: its channel first, then patterns. */
  matching({ kind, channel }: Message): readonly TopicEntry[] {
    const exact = this.#entries[kind].get(channel);
    const found = exact === undefined ? [] : [exact];
    if (kind === 'shard') return found;
    for (const entry of this.#entries.pattern.values()) {
      if ((entry.glob ??= new Glob(entry.name)).matches(channel)) found.push(entry);
    }
    return found;
  }

  countHere(kind: TopicKind, name: string): number {
    return this.#entries[kind].get(name)?.subscribers.size ?? 0;
  }

  /** The subscribers at the nodes of this site that are not down. */
  countInSite(kind: TopicKind, name: string): number {
    const ring = this.#ring;
    let sum = this.countHere(kind, name);
    for (const [peer, count] of this.#entries[kind].get(name)?.peers ?? []) {
      if (!ring.isKnownDown(peer) && ring.otherSiteOf(peer) === undefined) sum += count;
    }
    return sum;
  }

  namesInSite(kind: TopicKind): readonly string[] {
    return [...this.#entries[kind].keys()].filter((name) => this.countInSite(kind, name) > 0);
  }

  #entryOf(kind: TopicKind, name: string): TopicEntry {
    const entries = this.#entries[kind];
    if (!entries.has(name))
      entries.set(name, { kind, name, subscribers: new Set(), peers: new Map() });
    return entries.get(name)!;
  }

  #dropIfUnused({ kind, name, subscribers, peers }: TopicEntry): void {
    if (subscribers.size + peers.size === 0) this.#entries[kind].delete(name);
  }
}
