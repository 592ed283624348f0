/**
 * Streams that bring a complete partition up to date with another site (RULES E4). Unlike those of a
 * rebuild they keep no cursor and are tried once: whoever asked for one that fails asks again.
 */
import type { NodeId, PartitionId } from '../../core/base/ids.ts';

export type Pull = {
  readonly partition: PartitionId;
  readonly source: NodeId;
  /** Asked when its turn has come. */
  readonly isWanted?: () => boolean;
  /** All that the source held when the stream began is durable here. */
  readonly done?: (tally: StreamTally) => void;
};

export type StreamTally = {
  /** By the monotonic clock. */
  readonly begunAtMs: number;
  rows: number;
  /** Pages in which the source had nothing that this node lacked. */
  emptyPages: number;
};

export class Pulls {
  readonly #wanted: () => void;
  /** Oldest first, and one for each partition and source. */
  readonly #waiting = new Map<string, Pull>();

  constructor(wanted: () => void) {
    this.#wanted = wanted;
  }

  add(pulls: readonly Pull[]): void {
    for (const pull of pulls) this.#waiting.set(`${pull.partition} ${pull.source}`, pull);
    if (pulls.length > 0) this.#wanted();
  }

  /** Takes the oldest whose partition has no open stream, and drops those that cannot succeed. */
  next(
    isOpen: (partition: PartitionId) => boolean,
    isFutile: (pull: Pull) => boolean,
  ): Pull | undefined {
    for (const [name, pull] of this.#waiting) {
      if (isOpen(pull.partition)) continue;
      this.#waiting.delete(name);
      if (!isFutile(pull) && pull.isWanted?.() !== false) return pull;
    }
    return undefined;
  }
}
