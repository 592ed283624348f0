/**
 * Fills the partitions of a node that is new or has lost data (RULES C3 to C5, C7). It says which
 * partitions need a snapshot from which peer, and moves no records itself: whoever does begins a
 * `Snapshot` here and reports to it.
 */
import type { NodeId, PartitionId } from '../../core/base/ids.ts';
import type { Completeness } from '../replica/completeness.ts';
import type { RingView } from '../ring/ring-view.ts';
import type { RecordStore } from '../storage/record-store.ts';
import { Snapshot } from './snapshot.ts';
import type { SourcePartition } from './snapshot.ts';

export type RebuildDependencies = {
  readonly self: NodeId;
  readonly ring: RingView;
  readonly store: RecordStore;
  readonly completeness: Completeness;
  /** Whether an operator has paused moves (`coterie transfers pause`). */
  readonly movesArePaused: () => boolean;
};

export class Rebuild {
  readonly #dependencies: RebuildDependencies;

  constructor(dependencies: RebuildDependencies) {
    this.#dependencies = dependencies;
  }

  /** Whether this node needs everything that other owners hold of the partition. */
  isFilling(partition: PartitionId): boolean {
    return this.#dependencies.completeness.isFilling(partition);
  }

  /** Whether a snapshot from `peer` could help to complete any partition now. */
  wants(peer: NodeId): boolean {
    return this.#dependencies.completeness.wants(peer);
  }

  /** Whether a snapshot of what `peer` holds of a partition is still to be taken. */
  lacks(partition: PartitionId, peer: NodeId): boolean {
    return this.#dependencies.completeness.lacks(partition, peer);
  }

  /** Begins a snapshot from `peer`, if one is wanted. */
  beginSnapshot(peer: NodeId): Snapshot | undefined {
    if (!this.wants(peer)) return undefined;
    return new Snapshot(this.#dependencies, (partitions, peerIsComplete) =>
      this.#dependencies.completeness.recordSnapshots(partitions, peer, peerIsComplete),
    );
  }

  /**
   * Whether records of the partition must not travel between this node and `peer` for now. Paused
   * moves hold back a pending replica, but not an owner that has lost data (C7).
   */
  isPaused(partition: PartitionId, peer: NodeId): boolean {
    const { completeness, movesArePaused, ring, self } = this.#dependencies;
    const isMove = ring.newcomersOf(partition).some((node) => node === self || node === peer);
    const isLost = ring.isOwner(partition) && !completeness.isComplete(partition);
    return isMove && movesArePaused() && !isLost;
  }

  /** Whether a peer is filling the partition and will fetch what it lacks from this complete node. */
  isLeftToPeer({ partition, complete }: SourcePartition): boolean {
    return !complete && this.#dependencies.completeness.isComplete(partition);
  }
}
