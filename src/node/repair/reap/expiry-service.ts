/** The ports of the expiry actor: when and how fast this node sweeps, and which keys it deletes. */
import type { ExpiryPorts, ExpiryWork } from '../../../../actors/expiry.ts';
import type { Key, NodeId, PartitionId } from '../../../core/base/ids.ts';
import { removableSince } from '../../../core/datatypes/expired.ts';
import type { RecordOfKey } from '../../../core/record/record.ts';
import { STRONG_ACTOR } from '../../../core/strong/register.ts';
import type { DeadKeys } from './dead-keys.ts';
import type { DeleteBatch, DeleteBatchDependencies } from './delete-batch.ts';
import type { SharedHalf } from './shared-half.ts';

type Dependencies = DeleteBatchDependencies & {
  readonly keys: DeleteBatch;
  readonly half: SharedHalf;
  readonly deadKeys: DeadKeys;
};

type Sweep = {
  readonly freedBefore: number;
  /** A count of dead keys reads every tombstone, so a cache's frequent sweeps mostly skip it. */
  readonly skipsCount: boolean;
  /** The time spent reading. Pauses do not count, or a busy node would hardly ever sweep. */
  readMs: number;
  isThrough: boolean;
};

/** The pause after a sweep is this many times as long as its reads took, within limits. */
export const REST_FACTOR: number = 20;
/** The factor that applies instead while space is short, after a sweep that freed nothing. */
const FRUITLESS_REST_FACTOR = 4;
/** Space is short if it would not last for this many times the growth since the last sweep. */
const GROWTH_FACTOR = 4;
/** Expired values may displace about this share of `replica.evictBytes` before a sweep begins. */
const CACHE_GROWTH_SHARE = 1 / 100;
/** A renewal that was written just before the expiry has this long to reach other nodes. */
const GRACE_MS = 500;

export class ExpiryService implements ExpiryPorts {
  readonly #dependencies: Dependencies;
  #sweep: Sweep | undefined;
  /** Chosen at random after each start, so that frequent restarts cannot starve any partition. */
  #startsAt: number | undefined;
  #isHurried = false;
  #hurriesFromMs = 0;
  #countsFromMs = 0;
  #tookMs = 0;
  #stepBegunMs = 0;
  #grownBefore = 0;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** Speeds up the current or next sweep if space is short, and returns whether it did. */
  hurryIfShort(): boolean {
    const { clock, store } = this.#dependencies;
    const grownBytes = store.grownBytes - this.#grownBefore;
    // A full cache is always short of space, so it speeds up the sweep only after some growth
    // (A28).
    const mayDisplace = grownBytes >= CACHE_GROWTH_SHARE * store.cache.limitBytes;
    const roomBytes = Math.min(store.roomBytes, mayDisplace ? store.cache.roomBytes : Infinity);
    const isShort = roomBytes <= GROWTH_FACTOR * grownBytes;
    return (this.#isHurried ||= isShort && clock.monotonicMs() >= this.#hurriesFromMs);
  }

  /** The longer a sweep takes, the rarer it is, so that a large store is not read all the time. */
  restMs(): number {
    const { intervalMs, scanIntervalMs } = this.#dependencies.config.reap;
    return Math.min(scanIntervalMs, Math.max(intervalMs, REST_FACTOR * this.#tookMs));
  }

  /** A hurried sweep may take half of the node's time, regardless of client load. */
  paceMs(pauses: boolean): number {
    const { admission, half } = this.#dependencies;
    return admission.grantShortened('reap', (dueMs) => {
      const restMs = this.#isHurried ? half.restMs(this.#stepBegunMs, dueMs) : dueMs;
      return pauses ? restMs : 0;
    });
  }

  sweepOn(): ExpiryWork {
    const { clock, clocks, deadKeys, keys, random, store } = this.#dependencies;
    this.#beginStep();
    const sweep = (this.#sweep ??= this.#newSweep());
    if (!sweep.isThrough) {
      const passedMs = clocks.passedMs();
      const outcome = store.sweep.step({
        passedMs,
        startsAt: (this.#startsAt ??= random.fraction()),
        countsDead: deadKeys.isCounting && !sweep.skipsCount,
        foundTyped: (key, partition, record) => this.#found(key, partition, record, passedMs),
      });
      sweep.isThrough = outcome === 'rest';
    }
    sweep.readMs += clock.monotonicMs() - this.#stepBegunMs;
    if (!sweep.isThrough) return keys.isFull ? 'ask' : 'sweep';
    if (!keys.isEmpty) return 'ask';
    this.#end(sweep);
    return 'none';
  }

  ask(whom: 'others' | 'owners'): readonly NodeId[] {
    return this.#dependencies.keys.ask(whom);
  }

  removeSome(): ExpiryWork {
    const { keys } = this.#dependencies;
    this.#beginStep();
    keys.removeSome();
    return keys.isEmpty ? 'sweep' : 'remove';
  }

  /** Returns when the sweep is to look at the key again. */
  #found(key: Key, partition: PartitionId, record: RecordOfKey, passedMs: number): number {
    const { config, keys, store } = this.#dependencies;
    // A strong key is deleted by a round of its acceptors (S4).
    if (record.siblings.some(({ dot }) => dot.actor === STRONG_ACTOR)) return Infinity;
    const source = store.segments.sourceOf(key);
    const expiredAt = removableSince(record, passedMs, config.reap.expiredBytesMin, source);
    if (expiredAt === undefined) return Infinity;
    if (expiredAt + this.#delayMs(partition) <= passedMs)
      keys.add(key, partition, record, expiredAt);
    // Keep the key due, in case no node has deleted it by the next sweep.
    return expiredAt;
  }

  /**
   * Staggers the reachable owners by rank. Later owners must act too, since the first may lack the
   * key or have enough space itself.
   */
  #delayMs(partition: PartitionId): number {
    const { self, config, ring } = this.#dependencies;
    const rank = ring
      .sites()
      .toSorted((a, b) => (a.site.name < b.site.name ? -1 : 1))
      .flatMap(({ table }) => table[partition] ?? [])
      .filter((node) => ring.healthOf(node) !== 'down')
      .indexOf(self);
    if (rank < 0) return Infinity;
    return GRACE_MS + rank * (this.#isHurried ? GRACE_MS : 2 * config.reap.scanIntervalMs);
  }

  #beginStep(): void {
    const { admission, clock } = this.#dependencies;
    admission.begin('reap');
    this.#stepBegunMs = clock.monotonicMs();
  }

  #newSweep(): Sweep {
    const { clock, store } = this.#dependencies;
    const isForCache = this.hurryIfShort() && store.cache.limitBytes > 0;
    const skipsCount = isForCache && clock.monotonicMs() < this.#countsFromMs;
    this.#grownBefore = store.grownBytes;
    return { freedBefore: this.#freed, skipsCount, readMs: 0, isThrough: false };
  }

  #end({ readMs, freedBefore, skipsCount }: Sweep): void {
    const { clock, deadKeys, store } = this.#dependencies;
    const nowMs = clock.monotonicMs();
    this.#tookMs = readMs;
    const isFruitless = this.#isHurried && this.#freed === freedBefore;
    this.#hurriesFromMs = nowMs + (isFruitless ? FRUITLESS_REST_FACTOR * this.#tookMs : 0);
    this.#isHurried = false;
    this.#sweep = undefined;
    if (skipsCount) return;
    this.#countsFromMs = nowMs + this.restMs();
    deadKeys.counted(store.sweep.deadKeys);
  }

  /** The number of keys whose bytes this node has freed. */
  get #freed(): number {
    const { keys, store } = this.#dependencies;
    return keys.removed + store.sweep.dropped;
  }
}
