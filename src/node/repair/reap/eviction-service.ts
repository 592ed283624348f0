/**
 * The ports of the eviction actor (RULES A28). Records are stored in hash order, so cursors that
 * cycle through them read a random sample. The oldest keys of each sample are deleted.
 */
import type { ExpiryPorts, ExpiryWork } from '../../../../actors/expiry.ts';
import type { Key, NodeId, PartitionId } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import { evictableBytesIn, lastWriteOf } from '../../../core/datatypes/evicted.ts';
import { valueBytesIn } from '../../../core/record/record-bytes.ts';
import type { RecordOfKey } from '../../../core/record/record.ts';
import { DATATYPES } from '../../../core/ring/features.ts';
import { EVICTED } from '../../../wire/expiry-messages.ts';
import { isCached } from '../../requests/coordinator/prefix-defaults.ts';
import { keyOfRingKey } from '../../storage/rows/stored.ts';
import type { DeleteBatch, DeleteBatchDependencies } from './delete-batch.ts';
import { isOrderedElsewhere } from './eviction-terms.ts';
import type { EvictionTermsDependencies } from './eviction-terms.ts';
import { REST_FACTOR } from './expiry-service.ts';
import type { SharedHalf } from './shared-half.ts';

export type EvictionDependencies = DeleteBatchDependencies &
  EvictionTermsDependencies & { readonly features: { readonly enabled: readonly string[] } };

type Dependencies = EvictionDependencies & {
  readonly keys: DeleteBatch;
  readonly half: SharedHalf;
};

type Sampled = {
  readonly key: Key;
  readonly partition: PartitionId;
  readonly record: RecordOfKey;
  readonly writtenMs: number;
};

type Cursor = { readonly partition: PartitionId; readonly after?: Uint8Array };

const SAMPLE_KEYS = knob('eviction.sampleKeys', 64, [2, 8]);
/** A sample is held in memory, so it also ends at this size. */
const SAMPLE_BYTES = knob('eviction.sampleBytes', 8 * 2 ** 20, [1, 2000]);
/** The share of a sample that is evicted. A larger share saves reads, but evicts newer keys. */
const EVICTED_SHARE = { usual: 1 / 4, pressed: 1 / 2 } as const;
/**
 * Partitions are read round-robin in pages of this size, so that the keys of a sample do not all
 * have the same applier (the node that orders a key's operations).
 */
const PAGE_ROWS = knob('eviction.pageRows', 16, [1, 3]);
/** A step reads this many pages, unless it has taken STEP_MS before. */
const STEP_PAGES = knob('eviction.stepPages', 256, [4, 16]);
const STEP_MS = 10;
/** Eviction rests once it has read for this long without evicting a key. */
const FRUITLESS_MS_MAX = 250;
/** A node with a cache checks its used size this often. */
const POLL_MS = 100;

export class EvictionService implements ExpiryPorts {
  readonly #dependencies: Dependencies;
  /** All cached keys begin with this, so other rows need not be decoded. */
  readonly #prefix: Key;
  #sample: Sampled[] = [];
  #sampleBytes = 0;
  /** The unfinished partitions of this lap (a pass over all owned partitions), next first. */
  #cursors: Cursor[] = [];
  /** The eviction count at the start of this lap, and at the last reset of `#fruitlessMs`. */
  #evictedBefore = { lap: -1, step: 0 };
  #fruitlessMs = 0;
  /**
   * Doubles with each consecutive pause. It starts low, since another owner may just have evicted
   * the same keys.
   */
  #restFactor = 1;
  #restsUntilMs = -Infinity;
  /** Undefined after a poll that found nothing to do, which is not charged as background work. */
  #stepBegunMs: number | undefined;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
    const prefixes = dependencies.prefixDefaults.flatMap((it) => (it.evicts ? [it.prefix] : []));
    this.#prefix = commonStartOf(prefixes);
  }

  restMs(): number {
    const { config, store } = this.#dependencies;
    return store.cache.limitBytes > 0 ? POLL_MS : config.reap.scanIntervalMs;
  }

  paceMs(pauses: boolean): number {
    const { admission, half } = this.#dependencies;
    const begunMs = this.#stepBegunMs;
    if (begunMs === undefined) return 0;
    return admission.grantShortened('reap', (dueMs) => {
      const restMs = half.restMs(begunMs, dueMs);
      return pauses ? restMs : 0;
    });
  }

  sweepOn(): ExpiryWork {
    const { clock, keys, store } = this.#dependencies;
    this.#stepBegunMs = undefined;
    store.cache.fitLog();
    // Another owner may have freed the space, so do not count this node's reads as fruitless.
    if (!store.cache.isAt('evicts')) [this.#evictedBefore.lap, this.#fruitlessMs] = [-1, 0];
    if (!this.#isWanted || this.#restsIfFruitless()) return keys.isEmpty ? 'none' : 'ask';
    const begunMs = this.#beginStep();
    if (this.#cursors.length === 0) this.#beginLap();
    const tookMs = (): number => clock.monotonicMs() - begunMs;
    for (let pages = 0; pages < STEP_PAGES.value && this.#cursors.length > 0; pages++) {
      this.#readPage(this.#cursors.shift()!);
      if (this.#sample.length >= SAMPLE_KEYS.value || this.#sampleBytes >= SAMPLE_BYTES.value)
        this.#choose();
      if (keys.isFull || tookMs() >= STEP_MS) break;
    }
    this.#fruitlessMs += tookMs();
    const isDue = this.#cursors.length === 0 || this.#fruitlessMs >= FRUITLESS_MS_MAX;
    // A slow disk may not yield a whole sample in that time.
    if (isDue) this.#choose();
    return keys.isFull || (isDue && !keys.isEmpty) ? 'ask' : 'sweep';
  }

  /**
   * Only owners are asked, since a cached key may vanish at any time, unlike a renewed key (A18).
   */
  ask(whom: 'others' | 'owners'): readonly NodeId[] {
    return whom === 'owners' ? this.#dependencies.keys.ask(whom) : [];
  }

  removeSome(): ExpiryWork {
    const { keys } = this.#dependencies;
    this.#beginStep();
    keys.removeSome();
    return keys.isEmpty ? 'sweep' : 'remove';
  }

  get #isWanted(): boolean {
    const { clock, features, state, store } = this.#dependencies;
    return (
      store.cache.isAt('evicts') &&
      !store.cache.isLogShrinking &&
      clock.monotonicMs() >= this.#restsUntilMs &&
      state() === 'serving' &&
      features.enabled.includes(DATATYPES)
    );
  }

  /**
   * Pauses eviction if its reads free nothing, as when other data fills the node or no owner
   * confirms. Otherwise the store would be scanned constantly.
   */
  #restsIfFruitless(): boolean {
    const { clock, keys } = this.#dependencies;
    const before = this.#evictedBefore;
    if (keys.removed > before.step)
      [before.step, this.#fruitlessMs, this.#restFactor] = [keys.removed, 0, 1];
    const isLapInVain = this.#cursors.length === 0 && keys.removed === before.lap;
    if (!isLapInVain && this.#fruitlessMs < FRUITLESS_MS_MAX) return false;
    const restMs = this.#restFactor * Math.min(this.#fruitlessMs, FRUITLESS_MS_MAX);
    this.#restFactor = Math.min(2 * this.#restFactor, REST_FACTOR);
    this.#restsUntilMs = clock.monotonicMs() + restMs;
    this.#fruitlessMs = 0;
    if (isLapInVain) before.lap = -1;
    return true;
  }

  /** Each lap starts at random, so that the owners of a key rarely choose it at the same time. */
  #beginLap(): void {
    const { keys, random, ring } = this.#dependencies;
    const owned = [...ring.owned()].map((partition) => ({ partition }));
    this.#cursors = [...owned.splice(Math.floor(random.fraction() * owned.length)), ...owned];
    this.#evictedBefore.lap = keys.removed;
  }

  #readPage({ partition, after }: Cursor): void {
    const { config, prefixDefaults, store, strongKeys } = this.#dependencies;
    const { entries, next } = store.recordsFrom(partition, after, PAGE_ROWS.value, this.#prefix);
    if (next !== undefined) this.#cursors.push({ partition, after: next });
    // Evicting a smaller value frees nothing, since its tombstone is about this large.
    const bytesMin = Math.max(1, config.reap.expiredBytesMin);
    for (const { ringKey, record } of entries) {
      if (record === 'corrupt' || evictableBytesIn(record) < bytesMin) continue;
      const key = keyOfRingKey(ringKey);
      if (!isCached(prefixDefaults, key) || strongKeys.shardOf(key) !== undefined) continue;
      this.#sample.push({ key, partition, record, writtenMs: lastWriteOf(record) });
      this.#sampleBytes += valueBytesIn(record);
    }
  }

  /** Adds the oldest sampled keys to the batch, which later spares any that have changed since. */
  #choose(): void {
    const dependencies = this.#dependencies;
    const { keys, store } = dependencies;
    const sample = this.#sample.splice(0).sort((a, b) => a.writtenMs - b.writtenMs);
    this.#sampleBytes = 0;
    const isPressed = store.cache.isAt('evictsWhatItCan');
    let left = Math.ceil(sample.length * EVICTED_SHARE[isPressed ? 'pressed' : 'usual']);
    for (const { key, partition, record } of sample) {
      if (left === 0) return;
      if (isPressed && isOrderedElsewhere(dependencies, key, record)) continue;
      keys.add(key, partition, record, EVICTED);
      left -= 1;
    }
  }

  #beginStep(): number {
    const { admission, clock } = this.#dependencies;
    admission.begin('reap');
    return (this.#stepBegunMs = clock.monotonicMs());
  }
}

const commonStartOf = ([first = '', ...others]: readonly string[]): Key => {
  let start = first;
  while (others.some((each) => !each.startsWith(start))) start = start.slice(0, -1);
  return start as Key;
};
