/** What this node knows of the shards: their epochs, which it gossips, and who is in reach (RULES S2). */
import { fnv1a } from '../../core/base/fnv.ts';
import type { NodeId } from '../../core/base/ids.ts';
import { standingOf } from '../../core/strong/acceptor.ts';
import type { Standing } from '../../core/strong/acceptor.ts';
import { homeOfShard, partitionOfShard } from '../../core/strong/epochs.ts';
import type { Epoch, ShardId } from '../../core/strong/epochs.ts';
import type { ShardEpoch } from '../../wire/strong-forms.ts';
import type { StrongMessage } from '../../wire/strong-messages.ts';
import type { NodeBasics } from '../capability/capability.ts';
import type { Peers } from '../peers/peers.ts';
import type { RingView } from '../ring/ring-view.ts';
import type { StrongStore } from './strong-store.ts';

export type ShardsDependencies = Pick<NodeBasics, 'self' | 'send' | 'trace'> & {
  readonly ring: RingView;
  readonly peers: Pick<Peers, 'isInReach' | 'broadcast' | 'anyLinked'>;
  readonly rows: StrongStore;
};

type EpochGossip = Extract<StrongMessage, { readonly type: 'strong.digest' | 'strong.epochs' }>;

export class Shards {
  readonly #dependencies: ShardsDependencies;
  readonly #adopted: () => void;
  #digest: number | undefined;

  /** `adopted` is called when some shard has a new epoch. */
  constructor(dependencies: ShardsDependencies, adopted: () => void) {
    this.#dependencies = dependencies;
    this.#adopted = adopted;
  }

  epochOf(shard: ShardId): Epoch | undefined {
    return this.#dependencies.rows.epochs.get(shard);
  }

  /** How this node stands to the epoch `asked`, by default the latest that it knows. */
  standingIn(shard: ShardId, asked = this.epochOf(shard)?.number ?? 1): Standing {
    const { self, rows } = this.#dependencies;
    const own = { node: self, disk: rows.disk };
    return standingOf(own, this.epochOf(shard), rows.votes.get(shard), asked);
  }

  /** The health of a node that has gone from the ring is not judged, and it may still vote. */
  isInReach(node: NodeId): boolean {
    const { ring, peers } = this.#dependencies;
    return (
      ring.healthOf(node) !== 'down' || (peers.isInReach(node) && !ring.nodes().includes(node))
    );
  }

  /** The acceptors that are in reach, in their order. */
  inReach({ acceptors }: Epoch): readonly NodeId[] {
    const nodes: NodeId[] = [];
    for (const { node } of acceptors) if (this.isInReach(node)) nodes.push(node);
    return nodes;
  }

  /** Whom the ring wants as acceptors: the owners in the home site or, if that has gone, the first. */
  ownersOf(shard: ShardId): readonly NodeId[] {
    const { ring } = this.#dependencies;
    const home = homeOfShard(shard);
    const site =
      ring.sites().find((each) => each.site.id === home) ??
      ring.sites()[ring.inForce.isFirstSite ? 0 : 1]!;
    return site.table[partitionOfShard(shard)] ?? [];
  }

  /** Adopts epochs that were decided here, and tells all nodes. */
  announce(epochs: readonly ShardEpoch[]): void {
    if (!this.adopt(epochs)) return;
    this.#dependencies.peers.broadcast({ type: 'strong.epochs', epochs, wantsAll: false });
  }

  /** Whether any of them was new. From then on this node is sealed in the earlier ones (S6). */
  adopt(epochs: readonly ShardEpoch[]): boolean {
    const { rows, trace } = this.#dependencies;
    const news = epochs.filter(
      ({ shard, epoch }) => epoch.number > (this.epochOf(shard)?.number ?? 0),
    );
    if (news.length === 0) return false;
    for (const { shard, epoch } of news) rows.setEpoch(shard, epoch);
    trace.log('debug', 'strong.epochs', { shards: news.length });
    this.#digest = undefined;
    this.#adopted();
    return true;
  }

  /** Tells `node` the epoch of `shard`, if this node knows one. */
  tell(node: NodeId, shard: ShardId): void {
    const epoch = this.epochOf(shard);
    if (epoch === undefined) return;
    const epochs = [{ shard, epoch }];
    this.#dependencies.send(node, { type: 'strong.epochs', epochs, wantsAll: false });
  }

  /** Compares epochs with a random peer. */
  gossip(): void {
    const { peers, send } = this.#dependencies;
    const peer = peers.anyLinked;
    if (peer !== undefined) send(peer, { type: 'strong.digest', digest: this.#digestNow() });
  }

  hear(message: EpochGossip, reply: (message: EpochGossip) => void): void {
    const isDigest = message.type === 'strong.digest';
    if (!isDigest) this.adopt(message.epochs);
    if (isDigest ? message.digest === this.#digestNow() : !message.wantsAll) return;
    const epochs = [...this.#dependencies.rows.epochs].map(([shard, epoch]) => ({ shard, epoch }));
    reply({ type: 'strong.epochs', epochs, wantsAll: isDigest });
  }

  #digestNow(): number {
    return (this.#digest ??= [...this.#dependencies.rows.epochs].reduce(
      (sum, [shard, { number }]) => (sum + fnv1a(`${number} ${shard}`)) >>> 0,
      0,
    ));
  }
}
