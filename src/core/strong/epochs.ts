/** Shards, and the epochs that say who votes on their keys (RULES S2). */
import { partitionId } from '../base/ids.ts';
import type { NodeId, PartitionId } from '../base/ids.ts';
import { isSiteId } from '../ring/sites.ts';

/** The strong keys of one partition that have one home site: `12 eu`. */
export type ShardId = `${number} ${string}`;

/** `disk` is a random name, which a data directory changes whenever it may have lost a vote. */
export type Acceptor = { readonly node: NodeId; readonly disk: string };

export type Epoch = {
  /** One more than the epoch before, except after a recovery. The first is 1. */
  readonly number: number;
  /** In the order in which they propose. */
  readonly acceptors: readonly Acceptor[];
  /** Whose rows the acceptors copy before they vote: the acceptors of the epoch before. */
  readonly sources: readonly Acceptor[];
  /** An operator has forced it, and `sources` are those that were left (S8). */
  readonly isRecovery: boolean;
  /** Of a recovery: all new versions are above it. */
  readonly versionFloor?: number | undefined;
};

export const shardId = (partition: PartitionId, home: string): ShardId => `${partition} ${home}`;

export const partitionOfShard = (shard: ShardId): PartitionId =>
  partitionId(Number.parseInt(shard, 10));

export const homeOfShard = (shard: ShardId): string => shard.slice(shard.indexOf(' ') + 1);

export const isShardId = (text: unknown): text is ShardId =>
  typeof text === 'string' && /^\d{1,5} /.test(text) && isSiteId(homeOfShard(text as ShardId));

export const isAmong = (acceptors: readonly Acceptor[], { node, disk }: Acceptor): boolean =>
  acceptors.some((each) => each.node === node && each.disk === disk);

export const firstEpoch = (acceptors: readonly Acceptor[]): Epoch => ({
  number: 1,
  acceptors,
  sources: [],
  isRecovery: false,
});

export const successorOf = (epoch: Epoch, acceptors: readonly Acceptor[]): Epoch => ({
  number: epoch.number + 1,
  acceptors,
  sources: epoch.acceptors,
  isRecovery: false,
});

/** What is known of a node that the ring wants as an acceptor. */
export type Candidate = {
  readonly node: NodeId;
  /** As the node has told it over a link that still holds. */
  readonly disk: string | undefined;
  readonly isRemoved: boolean;
};

/**
 * The acceptors that should follow those of `epoch`; undefined if they stay. A node that is out of
 * reach keeps its place but gets no new one, and a majority of the next acceptors is in reach.
 */
export const nextAcceptors = (
  epoch: Epoch,
  owners: readonly Candidate[],
): readonly Acceptor[] | undefined => {
  const next: Acceptor[] = [];
  for (const { node, disk, isRemoved } of owners) {
    const named = disk ?? epoch.acceptors.find((each) => each.node === node)?.disk;
    if (named !== undefined) next.push({ node, disk: named });
    else if (!isRemoved) return undefined;
  }
  const inReach = owners.filter(({ disk }) => disk !== undefined).length;
  const isSame =
    next.length === epoch.acceptors.length && next.every((each) => isAmong(epoch.acceptors, each));
  return isSame || 2 * inReach <= next.length ? undefined : next;
};
