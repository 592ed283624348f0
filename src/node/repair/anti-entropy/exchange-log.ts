/**
 * Remembers the exchanges with each co-owner since the start: counts for operators, and differences
 * that were seen once, for the next exchange to confirm.
 */
import type { Key, NodeId, PartitionId } from '../../../core/base/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { ExchangeReport } from '../../runtime/telemetry/status.ts';

/** A first look at a difference: the hashes of both sides, and when they were seen. */
export type Look = {
  readonly partition: PartitionId;
  readonly ours: bigint | undefined;
  readonly theirs: bigint | undefined;
  readonly atMs: number;
};

export type Tally = {
  exchanges: number;
  abandoned: number;
  pulled: number;
  pushed: number;
  pulledBytes: number;
  pushedBytes: number;
  /** When the newest exchange began, by the monotonic clock. */
  begunAtMs: number;
  equalAtMs: number | undefined;
  looks: Map<Key, Look>;
  /** Whether `looks` had too little room, and no exchange has covered everything since. */
  hasOverflowed: boolean;
};

export class ExchangeLog {
  readonly #clock: Clock;
  readonly #tallies = new Map<NodeId, Tally>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  of(peer: NodeId): Tally {
    const tally = this.#tallies.get(peer) ?? {
      exchanges: 0,
      abandoned: 0,
      pulled: 0,
      pushed: 0,
      pulledBytes: 0,
      pushedBytes: 0,
      begunAtMs: -Infinity,
      equalAtMs: undefined,
      looks: new Map(),
      hasOverflowed: false,
    };
    this.#tallies.set(peer, tally);
    return tally;
  }

  reports(): readonly ExchangeReport[] {
    const nowMs = this.#clock.monotonicMs();
    return [...this.#tallies].map(([peer, tally]) => {
      const { exchanges, abandoned, pulled, pushed, pulledBytes, pushedBytes, equalAtMs } = tally;
      const equalSinceMs = equalAtMs === undefined ? undefined : nowMs - equalAtMs;
      const pending = tally.looks.size;
      const moved = { pulled, pushed, pulledBytes, pushedBytes };
      return { peer, exchanges, abandoned, equalSinceMs, ...moved, pending };
    });
  }
}
