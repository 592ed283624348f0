/**
 * Keeps for each Merkle leaf the earliest times when one of its records needs work (RULES A21). The
 * times may be too early, and so the index only says which leaves are worth reading.
 *
 * A partition's times are saved now and then, each with a part of its leaf's hash. A leaf whose
 * hash differs at the start is due at once. That covers a crash, damage, and writes by an older
 * build.
 *
 *   meta   "due" │ partition (2)   →   pruneAtLeast (4) │ entries │ CRC-32 (4)
 *   an entry per leaf with records:   leaf (2) │ hash (4) │ expiry (4) │ excess (4), in seconds
 */
import type { PartitionId } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import { LEAVES } from '../../../core/merkle/merkle.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { Storage, StorageOp } from '../../../ports/storage.ts';
import type { Forest } from './forest.ts';
import type { LeafId } from './leaf-counts.ts';
import { META } from '../meta/meta-rows.ts';

/**
 * At `expiry` the sweep has a value to drop (A15, A18). At `excess` a record can be purged or
 * pruned (A9).
 */
export type Due = 'expiry' | 'excess';

export type DueIndexDependencies = {
  readonly storage: Pick<Storage, 'get'>;
  readonly digest: Pick<Digest, 'crc32'>;
  readonly forest: Forest;
  readonly pruneAtLeast: number;
};

/** Each array has one due time for each leaf, in whole seconds. */
type Times = Readonly<Record<Due, Uint32Array>>;

/** A reading collects the earliest due times of the rows read or written during a leaf's scan. */
type Reading = LeafId & Record<Due, number>;

const NEVER = 0xffff_ffff;
const ENTRY_BYTES = 14;
/**
 * Each change of a leaf allows this many bytes of the index to be saved. A lower number leaves more
 * to read after a crash.
 */
const SAVED_BYTES_PER_CHANGE = 128;
/** Saving a row costs a whole page besides its bytes. */
const PAGE_BYTES = knob('due.savedPageBytes', 4096, [128]);

export class DueIndex {
  readonly #dependencies: DueIndexDependencies;
  readonly #times = new Map<PartitionId, Times>();
  /** One leaf at a time can be read for each kind of due time. */
  readonly #readings: Record<Due, Reading | undefined> = { expiry: undefined, excess: undefined };
  /** These partitions have changed since they were saved, oldest first. */
  readonly #unsaved = new Set<PartitionId>();
  #creditBytes = -PAGE_BYTES.value;

  constructor(dependencies: DueIndexDependencies) {
    this.#dependencies = dependencies;
    for (const partition of dependencies.forest.partitions()) this.#load(partition);
  }

  /** Returns whether the next commit would save some times. */
  get hasToSave(): boolean {
    return this.#creditBytes >= 0 && this.#unsaved.size > 0;
  }

  /** Call for each record that is stored or removed. */
  changed(partition: PartitionId): void {
    this.#unsaved.add(partition);
    this.#creditBytes += SAVED_BYTES_PER_CHANGE;
  }

  /** Says that a record in this leaf needs work from `atMs` on. */
  add(due: Due, { partition, leaf }: LeafId, atMs: number): void {
    if (atMs === Infinity) return;
    const seconds = secondsOf(atMs);
    const times = this.#timesOf(partition)[due];
    times[leaf] = Math.min(times[leaf]!, seconds);
    for (const reading of [this.#readings.expiry, this.#readings.excess]) {
      if (reading?.leaf === leaf && reading.partition === partition)
        reading[due] = Math.min(reading[due], seconds);
    }
  }

  /** Returns the first leaf from `from` on that is due at `passedMs` for one of `dues`. */
  nextDue(
    dues: readonly Due[],
    partition: PartitionId,
    from: number,
    passedMs: number,
  ): number | undefined {
    const times = this.#times.get(partition);
    if (times === undefined) return undefined;
    const [passed, one, other] = [secondsOf(passedMs), times[dues[0]!], times[dues.at(-1)!]];
    for (let leaf = from; leaf < LEAVES; leaf++) {
      if (one[leaf]! <= passed || other[leaf]! <= passed) return leaf;
    }
    return undefined;
  }

  /** Begins a leaf's scan. The caller must `add` each row's times of `excess` and of `due`. */
  beginReading(due: Due, { partition, leaf }: LeafId): void {
    this.#readings[due] = { partition, leaf, expiry: NEVER, excess: NEVER };
  }

  /** Replaces the leaf's due times with the earliest ones that were added since `beginReading`. */
  endReading(due: Due): void {
    const reading = this.#readings[due]!;
    this.#readings[due] = undefined;
    const { partition, leaf } = reading;
    const times = this.#timesOf(partition);
    for (const each of new Set([due, 'excess'] as const)) {
      if (times[each][leaf] !== reading[each]) this.changed(partition);
      times[each][leaf] = reading[each];
    }
  }

  /** Lets the next commit save everything. */
  saveAll(): void {
    this.#creditBytes = Infinity;
  }

  /** Returns the writes that save the index. Their commit must have all record changes so far. */
  takeOps(): readonly StorageOp[] {
    const ops: StorageOp[] = [];
    for (const partition of this.#unsaved) {
      if (this.#creditBytes < 0) return ops;
      this.#unsaved.delete(partition);
      const value = this.#encoded(partition);
      this.#creditBytes -= PAGE_BYTES.value + value.length;
      ops.push({ type: 'put', table: 'meta', key: rowName(partition), value });
    }
    this.#creditBytes = Math.min(this.#creditBytes, 0);
    return ops;
  }

  #timesOf(partition: PartitionId): Times {
    let times = this.#times.get(partition);
    if (times === undefined) this.#times.set(partition, (times = neverDue()));
    return times;
  }

  #encoded(partition: PartitionId): Uint8Array {
    const { digest, forest, pruneAtLeast } = this.#dependencies;
    const tree = forest.tree(partition);
    const times = this.#times.get(partition);
    SCRATCH.setUint32(0, pruneAtLeast);
    let at = 4;
    for (let leaf = 0; leaf < LEAVES; leaf++) {
      const hash = tree.shortHashAt(leaf);
      if (hash === 0) continue;
      SCRATCH.setUint16(at, leaf);
      SCRATCH.setUint32(at + 2, hash);
      SCRATCH.setUint32(at + 6, times?.expiry[leaf] ?? NEVER);
      SCRATCH.setUint32(at + 10, times?.excess[leaf] ?? NEVER);
      at += ENTRY_BYTES;
    }
    SCRATCH.setUint32(at, digest.crc32(new Uint8Array(SCRATCH.buffer, 0, at)));
    return new Uint8Array(SCRATCH.buffer.slice(0, at + 4));
  }

  #load(partition: PartitionId): void {
    const tree = this.#dependencies.forest.tree(partition);
    const { expiry, excess } = this.#timesOf(partition);
    for (let leaf = 0; leaf < LEAVES; leaf++) {
      if (tree.shortHashAt(leaf) !== 0) expiry[leaf] = excess[leaf] = 0;
    }
    const saved = this.#saved(partition);
    if (saved === undefined) return;
    for (let at = 4; at + ENTRY_BYTES < saved.byteLength; at += ENTRY_BYTES) {
      const leaf = saved.getUint16(at);
      const isSame = tree.shortHashAt(leaf) === saved.getUint32(at + 2);
      expiry[leaf] = isSame ? saved.getUint32(at + 6) : 0;
      excess[leaf] = isSame ? saved.getUint32(at + 10) : 0;
    }
  }

  /** Returns the saved row, unless it is missing, damaged or made with another `pruneAtLeast`. */
  #saved(partition: PartitionId): DataView | undefined {
    const { storage, digest, pruneAtLeast } = this.#dependencies;
    const row = storage.get('meta', rowName(partition));
    if (row === undefined || row.length < 8) return undefined;
    const view = new DataView(row.buffer, row.byteOffset, row.length);
    const isSound = view.getUint32(row.length - 4) === digest.crc32(row.subarray(0, -4)) >>> 0;
    return isSound && view.getUint32(0) === pruneAtLeast ? view : undefined;
  }
}

const SCRATCH = new DataView(new ArrayBuffer(8 + LEAVES * ENTRY_BYTES));

const secondsOf = (ms: number): number => Math.min(NEVER - 1, Math.max(0, Math.floor(ms / 1000)));

const neverDue = (): Times => ({
  expiry: new Uint32Array(LEAVES).fill(NEVER),
  excess: new Uint32Array(LEAVES).fill(NEVER),
});

const rowName = (partition: PartitionId): Uint8Array =>
  Uint8Array.of(...META.due, partition >> 8, partition & 0xff);
