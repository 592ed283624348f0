/** What this node knows of the shards: their epochs, which it gossips, and who is in reach (RULES S2). */
import { fnv1a } from '../../../core/base/fnv.ts';
import { partitionId } from '../../../core/base/ids.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import { standingOf } from '../../../core/strong/acceptor.ts';
import type { Standing } from '../../../core/strong/acceptor.ts';
import { homeOfShard, partitionOfShard, shardId } from '../../../core/strong/epochs.ts';
import type { Epoch, ShardId } from '../../../core/strong/epochs.ts';
import type { ShardEpoch } from '../../../wire/strong-forms.ts';
import { SUCCESSOR } from '../../../wire/strong-messages.ts';
import type { StrongMessage } from '../../../wire/strong-messages.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { Peers } from '../../cluster/peers/peers.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import type { StrongKeys } from '../../runtime/ring/strong-keys.ts';
import type { StoredRow, StrongStore } from './strong-store.ts';

export type ShardsDependencies = Pick<NodeBasics, 'self' | 'send' | 'trace'> & {
  readonly ring: RingView;
  readonly strongKeys: StrongKeys;
  readonly peers: Pick<Peers, 'isInReach' | 'broadcast' | 'anyLinked'>;
  readonly rows: StrongStore;
};

/** `adopted`: some shard has a new epoch. `renamed`: this node's disk has a new name. */
export type ShardListeners = Readonly<Record<'adopted' | 'renamed', () => void>>;

type EpochGossip = Extract<StrongMessage, { readonly type: 'strong.digest' | 'strong.epochs' }>;

export class Shards {
  readonly #dependencies: ShardsDependencies;
  readonly #listeners: ShardListeners;
  #digest: number | undefined;

  constructor(dependencies: ShardsDependencies, listeners: ShardListeners) {
    this.#dependencies = dependencies;
    this.#listeners = listeners;
  }

  get epochs(): readonly ShardEpoch[] {
    return [...this.#dependencies.rows.epochs].map(([shard, epoch]) => ({ shard, epoch }));
  }

  /** Equal on nodes that know the same epochs. */
  get digest(): number {
    return (this.#digest ??= [...this.#dependencies.rows.epochs].reduce(
      (sum, [shard, { number }]) => (sum + fnv1a(`${number} ${shard}`)) >>> 0,
      0,
    ));
  }

  /**
   * The shards without a known epoch that get no first one by themselves: they have had one, or a
   * removed node that may return could know of one.
   */
  get unknown(): readonly ShardId[] {
    const { ring, rows, strongKeys } = this.#dependencies;
    const { declared, founded } = strongKeys.prefixes;
    const mayReturn = ring.inForce.removed.some(({ how }) => how === 'may-return');
    const homes = mayReturn ? declared.map(({ home }) => home) : founded;
    return this.#shardsOf(homes).filter((shard) => !rows.epochs.has(shard));
  }

  /** The shards that this node owns, and in which it cannot vote yet. */
  get withoutVote(): readonly ShardId[] {
    const { self, strongKeys } = this.#dependencies;
    return this.#shardsOf(strongKeys.prefixes.declared.map(({ home }) => home)).filter(
      (shard) =>
        this.ownersOf(shard).includes(self) &&
        (this.epochOf(shard) === undefined || this.standingIn(shard) !== 'voting'),
    );
  }

  /** The shards that still have an acceptor which is no longer among their owners. */
  get moving(): readonly ShardId[] {
    return this.epochs.flatMap(({ shard, epoch }) => {
      const owners = this.ownersOf(shard);
      return epoch.acceptors.every(({ node }) => owners.includes(node)) ? [] : [shard];
    });
  }

  #shardsOf(homes: Iterable<string>): readonly ShardId[] {
    const { table } = this.#dependencies.ring.inForce;
    return [...new Set(homes)].flatMap((home) =>
      table.map((_, at) => shardId(partitionId(at), home)),
    );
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

  /**
   * The acceptors that are in reach, in their order. Those that have gone from the ring come last:
   * nobody notices that one of them is dead until its link closes.
   */
  inReach({ acceptors }: Epoch): readonly NodeId[] {
    const inRing = this.#dependencies.ring.nodes();
    const [first, last]: [NodeId[], NodeId[]] = [[], []];
    for (const { node } of acceptors) {
      if (this.isInReach(node)) (inRing.includes(node) ? first : last).push(node);
    }
    return last.length === 0 ? first : [...first, ...last];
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

  /** S2: this disk may lack something that it has voted for, and votes again only in new epochs. */
  giveUpVotes(): void {
    const { peers, rows } = this.#dependencies;
    if (!rows.rename()) return;
    this.#listeners.renamed();
    peers.broadcast({ type: 'strong.renamed' });
  }

  /** Gives up the votes if one of these rows has a damaged name, since any key may then lack its row. */
  giveUpIfMisnamed(shard: ShardId, stored: readonly StoredRow[]): boolean {
    const { ring, trace } = this.#dependencies;
    const isMisnamed = ({ key, row }: StoredRow): boolean =>
      key === undefined ||
      (row === 'damaged' &&
        key !== SUCCESSOR &&
        ring.placeOf(key).partition !== partitionOfShard(shard));
    if (!stored.some(isMisnamed)) return false;
    trace.log('error', 'strong.damaged', { shard, row: 'name' });
    this.giveUpVotes();
    return true;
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
    this.#listeners.adopted();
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
    if (peer !== undefined) send(peer, { type: 'strong.digest', digest: this.digest });
  }

  hear(message: EpochGossip, reply: (message: EpochGossip) => void): void {
    const isDigest = message.type === 'strong.digest';
    if (!isDigest) this.adopt(message.epochs);
    if (isDigest ? message.digest === this.digest : !message.wantsAll) return;
    reply({ type: 'strong.epochs', epochs: this.epochs, wantsAll: isDigest });
  }
}
