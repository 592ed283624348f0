/**
 * Streams that bring a complete partition up to date with a co-owner (RULES C11, E4). Unlike those of
 * a rebuild they keep no cursor and are tried once: whoever asked for one that fails asks again.
 */
import type { NodeId, PartitionId } from '../../../core/base/ids.ts';

export type Pull = {
  readonly partition: PartitionId;
  readonly source: NodeId;
  /** Asked when its turn has come. */
  readonly isWanted?: () => boolean;
  /** All that the source held when the stream began is durable here. */
  readonly done?: (tally: StreamTally) => void;
  /** Called last, also if the pull has failed or was dropped. */
  readonly ended?: () => void;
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

  get areWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  add(pulls: readonly Pull[]): void {
    for (const pull of pulls) {
      const name = `${pull.partition} ${pull.source}`;
      // A pull whose end somebody awaits is not replaced by one that nobody does.
      if (pull.done !== undefined || !this.#waiting.has(name)) this.#waiting.set(name, pull);
    }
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
      pull.ended?.();
    }
    return undefined;
  }

  dropAll(): void {
    const dropped = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const pull of dropped) pull.ended?.();
  }
}
