/**
 * One snapshot that this node takes of a source (RULES C3, C4): everything that the source held of
 * some partitions at one moment. How the records get here is the caller's business. The snapshot
 * decides whether they count, and they do not if
 *
 *   - the two nodes saw the partition's ring differently when the snapshot began,
 *   - this node has seen another ring for the partition since,
 *   - this node has lost records since, or
 *   - the caller has skipped records.
 */
import type { PartitionId } from '../../../core/base/ids.ts';
import { decodeHashes, encodeHashes } from '../../../core/merkle/merkle.ts';
import type { Completeness } from '../../requests/replica/completeness.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';

export type SnapshotDependencies = {
  readonly ring: Pick<RingView, 'seenAs'>;
  readonly store: Pick<RecordStore, 'whenAllDurable'>;
  readonly completeness: Pick<Completeness, 'losses'>;
};

/** A partition that a source holds, and whether the source has every record of it (C7). */
export type SourcePartition = { readonly partition: PartitionId; readonly complete: boolean };

/** Receives the partitions of which a snapshot counts. */
export type SnapshotCounted = (
  partitions: readonly PartitionId[],
  sourceIsComplete: (partition: PartitionId) => boolean,
) => void;

export class Snapshot {
  readonly #dependencies: SnapshotDependencies;
  readonly #counted: SnapshotCounted;
  readonly #lossesAtStart: number;
  /** The digest of each partition's ring, where both nodes had the same at the start. */
  readonly #agreedViews = new Map<PartitionId, bigint>();
  readonly #sourceIsComplete = new Map<PartitionId, boolean>();
  #hasSkipped = false;

  /** Create the snapshot before asking the source, so that a data loss in between voids it. */
  constructor(dependencies: SnapshotDependencies, counted: SnapshotCounted) {
    this.#dependencies = dependencies;
    this.#counted = counted;
    this.#lossesAtStart = dependencies.completeness.losses;
  }

  /** The source has said which partitions it holds, with their `encodeViews`. */
  offered(partitions: readonly SourcePartition[], views: Uint8Array | undefined): void {
    const theirs = views && decodeHashes(views);
    for (const [i, { partition, complete }] of partitions.entries()) {
      const ours = this.#dependencies.ring.seenAs(partition);
      if (theirs?.[i] === ours) this.#agreedViews.set(partition, ours);
      this.#sourceIsComplete.set(partition, complete);
    }
  }

  /** The source has lost records of this partition since it offered it. */
  sourceIncomplete(partition: PartitionId): void {
    this.#sourceIsComplete.set(partition, false);
  }

  /** The caller has left records out, so no partition that is received from now on counts (A14). */
  skipped(): void {
    this.#hasSkipped = true;
  }

  /**
   * Reports that all offered records of these partitions have arrived, though they may only be
   * buffered. `counts` is called for each partition just before its snapshot is accepted.
   */
  received(partitions: readonly PartitionId[], counts?: (partition: PartitionId) => void): void {
    if (this.#hasSkipped) return;
    const { completeness, ring, store } = this.#dependencies;
    store.whenAllDurable(() => {
      if (completeness.losses !== this.#lossesAtStart) return;
      const agreed = partitions.filter((each) => this.#agreedViews.get(each) === ring.seenAs(each));
      for (const partition of agreed) counts?.(partition);
      this.#counted(agreed, (each) => this.#sourceIsComplete.get(each) ?? false);
    });
  }
}

/** How a source sees the ring of each partition that it offers, in their order. */
export const encodeViews = (
  ring: SnapshotDependencies['ring'],
  partitions: readonly SourcePartition[],
): Uint8Array => encodeHashes(partitions.map(({ partition }) => ring.seenAs(partition)));
