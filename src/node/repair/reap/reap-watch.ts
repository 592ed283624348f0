/**
 * Knows what this node can testify in a reap round (RULES A9): that a record has not changed since
 * before the round, nor for as long as a retry may take; or, if it is no owner, that it has held no
 * copy since. A slow walk over the due leaves (A21) of the partitions that it leads finds the
 * records that can be forgotten.
 */
import type { Key, PartitionId } from '../../../core/base/ids.ts';
import { fingerprintOf, needsPacking } from '../../../core/base/row-keys.ts';
import { excessKind } from '../../../core/record/reap.ts';
import type { Excess } from '../../../core/record/reap.ts';
import { RecentChanges } from '../../../core/collections/recent.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Config } from '../../runtime/config/config.ts';
import type { PeerClocks } from '../../cluster/peers/peer-clocks.ts';
import type { DueRows } from '../../storage/indexes/due-rows.ts';
import type { Place, Slot } from '../../storage/rows/stored.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import { KEY_AT, POSITION_AT } from '../../storage/rows/stored.ts';

export type ReapWatchParts = {
  readonly clock: Clock;
  readonly clocks: Pick<PeerClocks, 'passedMs'>;
  readonly ring: RingView;
  readonly store: () => RecordStore;
  readonly limits: Pick<Config['reap'], 'pruneAtLeast' | 'candidatesMax'>;
  /** How long a record must not have changed, until no retry of its puts can come (A9), ms. */
  readonly restMs: number;
};

/** A record that can be forgotten, or a living one that can be pruned. */
export type Rested = { readonly slot: Slot; readonly excess: Excess; readonly hash: bigint };

type Walk = { readonly rows: DueRows; hasFilledQueue?: true };

/** Shared, since nobody keeps it. */
const ROW_HASH = new Uint8Array(KEY_AT);

export class ReapWatch {
  readonly #parts: ReapWatchParts;
  readonly #recent: RecentChanges;
  /** Records that the walk found ready, in partitions that this node leads. */
  readonly #candidates = new Map<Key, PartitionId>();
  /** Records that changed too recently, in the walk under way and in the last one. */
  #young = 0;
  #youngBefore = 0;
  #walk: Walk | undefined;
  #walkBeganAtMs = -Infinity;

  constructor(parts: ReapWatchParts) {
    this.#parts = parts;
    this.#recent = new RecentChanges(parts.restMs, parts.clock.monotonicMs());
  }

  /** Records that wait to be forgotten, including those that changed too recently. */
  get waiting(): number {
    return this.#candidates.size + Math.max(this.#young, this.#youngBefore);
  }

  /** Keys that were ready when the walk saw them, with their partitions. */
  candidates(): Iterable<readonly [Key, PartitionId]> {
    return this.#candidates;
  }

  /** To be called with every change of a record. */
  changed(key: Key, place: Place): void {
    this.#candidates.delete(key);
    this.#recent.add(this.#hashed(key, place), POSITION_AT, this.#parts.clock.monotonicMs());
  }

  /**
   * Drops a candidate that another owner does not agree to forget yet: its clock may be behind,
   * say. The next walk finds it again.
   */
  postpone(key: Key): void {
    if (this.#candidates.delete(key)) this.#young += 1;
  }

  /** The record of `key` if it can be forgotten: unchanged since `sinceMs`, and for `restMs`. */
  rested(key: Key, sinceMs: number): Rested | undefined {
    const { clock, clocks, limits, restMs, store } = this.#parts;
    const slot = store().open(key);
    if (slot.held === 'nothing' || slot.held === 'corrupt') return undefined;
    const excess = excessKind(slot.held.record, clocks.passedMs(), limits.pruneAtLeast);
    if (excess === undefined) return undefined;
    const longAgoMs = Math.min(sinceMs, clock.monotonicMs() - restMs);
    if (this.#recent.changedSince(this.#hashed(key, slot.place), POSITION_AT, longAgoMs))
      return undefined;
    return { slot, excess, hash: store().hashOf(slot) };
  }

  /** Whether no copy of `key` was here since `sinceMs`: the testimony of a node that is no owner. */
  hadNothingOf(key: Key, sinceMs: number): boolean {
    const { place, held } = this.#parts.store().open(key);
    return (
      held === 'nothing' &&
      !this.#recent.changedSince(this.#hashed(key, place), POSITION_AT, sinceMs)
    );
  }

  /** Looks at more rows; false once the walk is done or has found enough for now. */
  step(): boolean {
    const { candidatesMax } = this.#parts.limits;
    if (this.#candidates.size >= candidatesMax) this.#dropForeign();
    if (this.#candidates.size >= candidatesMax) {
      if (this.#walk !== undefined) this.#walk.hasFilledQueue = true;
      return false;
    }
    const { clocks, ring } = this.#parts;
    const { rows } = (this.#walk ??= this.#newWalk());
    if (rows.isDone) {
      this.#youngBefore = this.#young;
      this.#young = 0;
      this.#walk = undefined;
      return false;
    }
    rows.step({
      passedMs: clocks.passedMs(),
      wants: (partition) => ring.leads(partition),
      visit: (key, { partition }, record) => {
        if (this.#isExcess(record)) this.#look(key, partition);
      },
    });
    return true;
  }

  /** Whether the walk stopped in the middle because it had found enough. */
  get isHeldUp(): boolean {
    return this.#walk !== undefined;
  }

  /** Whether no walk is under way, and the last one began before `atMs`. */
  needsWalkAfter(atMs: number): boolean {
    return this.#walk === undefined && this.#walkBeganAtMs < atMs;
  }

  /** Whether a full queue has held the walk up, and has room again. */
  get canRefill(): boolean {
    const { candidatesMax } = this.#parts.limits;
    return this.#walk?.hasFilledQueue === true && this.#candidates.size < candidatesMax;
  }

  get queued(): number {
    return this.#candidates.size;
  }

  isCandidate(key: Key): boolean {
    return this.#candidates.has(key);
  }

  /** Bytes with a hash of the key at POSITION_AT. The rows of a group all have one position. */
  #hashed(key: Key, { name }: Place): Uint8Array {
    if (!needsPacking(key)) return name;
    ROW_HASH.set(fingerprintOf(key), POSITION_AT);
    return ROW_HASH;
  }

  #newWalk(): Walk {
    this.#candidates.clear();
    const { clock, ring, store } = this.#parts;
    this.#walkBeganAtMs = clock.monotonicMs();
    const partitions = ring.owned().filter((each) => ring.leads(each));
    return { rows: store().dueRows(['excess'], partitions) };
  }

  /** Drops candidates that others lead after a change of the membership. */
  #dropForeign(): void {
    for (const [key, partition] of this.#candidates) {
      if (!this.#parts.ring.leads(partition)) this.#candidates.delete(key);
    }
  }

  #look(key: Key, partition: PartitionId): void {
    if (this.rested(key, Infinity) === undefined) this.#young += 1;
    else this.#candidates.set(key, partition);
  }

  #isExcess(record: Parameters<typeof excessKind>[0]): boolean {
    const { clocks, limits } = this.#parts;
    return excessKind(record, clocks.passedMs(), limits.pruneAtLeast) !== undefined;
  }
}
