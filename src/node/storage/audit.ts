/**
 * Checks records on disk for the scrub: each row's checksum and place, and whether the Merkle tree
 * matches the rows. A lost row leaves its hash in the tree, so this finds losses that no checksum
 * shows.
 *
 *   leaf as the tree has it  =  XOR of its rows, buffered ones in place of those they replace
 */
import { partitionId } from '../../core/base/ids.ts';
import type { Key, PartitionId } from '../../core/base/ids.ts';
import { LEAVES, NO_HASH, leafOf } from '../../core/merkle/merkle.ts';
import type { LogCheck } from '../../ports/storage.ts';
import type { Forest } from './forest.ts';
import type { RowParts } from './leaf-rows.ts';
import {
  eachEntry,
  hashOfRow,
  isRecordKey,
  isWhole,
  keyOfRecordKey,
  leafRange,
  partitionRange,
  placeOf,
  positionOfRecordKey,
  recordKey,
  workOf,
} from './stored.ts';
import type { Bounds } from './stored.ts';

type AuditParts = RowParts & { readonly forest: Forest };

/** What was found in some leaves of a partition. */
export type Findings = {
  /** The leaf to go on with; LEAVES if the partition is done. */
  readonly next: number;
  readonly rows: number;
  /** The same, but large rows count as several. */
  readonly work: number;
  /** Keys whose row fails its checksum. */
  readonly damaged: readonly Key[];
  /** Names of rows where no read would find them. */
  readonly misplaced: readonly Uint8Array[];
  /** Leaves whose hash in the tree does not match their rows. */
  readonly miscounted: readonly { readonly leaf: number; readonly held: bigint }[];
};

/** Rows read at a time: values may be large. */
const PAGE = 64;

/** The hash that a leaf should have; unknown if one of its rows is damaged. */
type Leaf = { held: bigint; isKnown: boolean };

export class Audit {
  readonly #parts: AuditParts;

  constructor(parts: AuditParts) {
    this.#parts = parts;
  }

  /**
   * Looks at the leaves of a partition from `leaf` on until it has done the work of so many rows.
   * `unfound`: a key that a read has just missed. Its row counts as lost, even if it is met here.
   */
  look(partition: PartitionId, leaf: number, workMax: number, unfound?: Key): Findings {
    const { storage, digest, ring, memtable } = this.#parts;
    const { partitions } = ring.inForce;
    const leaves = this.#changesIn(partition);
    const damaged: Key[] = [];
    const misplaced: Uint8Array[] = [];
    let rows = 0;
    let work = 0;
    let next = LEAVES;
    let last = leaf;
    const entries = eachEntry(storage, 'records', this.#from(partition, leaf), PAGE);
    for (const { key: name, value } of entries) {
      const at = leafOf(positionOfRecordKey(name), partitions);
      const inPlace = this.#isInPlace(name);
      // A damaged page can lead to sound rows of another place, which must not be removed.
      if (inPlace && (placeOf(name, partitions).partition !== partition || at < leaf)) continue;
      // Never stop within a leaf: its hash covers all its rows.
      if (inPlace && work >= workMax && at !== last) {
        next = at;
        break;
      }
      rows += 1;
      work += workOf(value);
      if (!inPlace) {
        misplaced.push(name);
        continue;
      }
      last = at;
      const key = keyOfRecordKey(name);
      if (key === unfound || memtable.record(key) !== undefined) continue;
      const hash = hashOfRow(digest, value, name);
      if (hash !== 'corrupt') countOf(leaves, at).held ^= hash;
      else {
        damaged.push(key);
        countOf(leaves, at).isKnown = false;
      }
    }
    const miscounted = this.#miscounted(partition, leaf, next, leaves);
    return { next, rows, work, damaged, misplaced, miscounted };
  }

  /** Looks at the next rows of the write log. */
  checkLog(rowsMax: number): LogCheck {
    const { storage, digest } = this.#parts;
    const isSound = (row: Uint8Array, name: Uint8Array): boolean => isWhole(digest, row, name);
    return storage.checkLog?.(rowsMax, isSound) ?? { rows: 0, damaged: 0, done: true };
  }

  /** Names of rows beyond the last partition. */
  beyond(limit: number): readonly Uint8Array[] {
    const { storage, ring } = this.#parts;
    const { from } = partitionRange(partitionId(ring.inForce.partitions));
    return from === undefined
      ? []
      : storage.range('records', { from, limit }).map(({ key }) => key);
  }

  /** Corrects a leaf of the tree, with the next commit. */
  recount(partition: PartitionId, leaf: number, heldNow: bigint): void {
    const { forest } = this.#parts;
    forest.replace(partition, leaf, forest.tree(partition).leafAt(leaf), heldNow);
  }

  /** Deletes a misplaced row. If that fails, the next round finds it again. */
  remove(name: Uint8Array): void {
    this.#parts.storage.commit([{ type: 'remove', table: 'records', key: name }], () => undefined);
  }

  /** What the tree counts for uncommitted changes, by leaf. */
  #changesIn(partition: PartitionId): Map<number, Leaf> {
    const leaves = new Map<number, Leaf>();
    for (const { place, row } of this.#parts.memtable.records().values()) {
      if (place.partition !== partition || row === 'removed') continue;
      countOf(leaves, place.leaf).held ^= row.hash;
    }
    return leaves;
  }

  #miscounted(
    partition: PartitionId,
    from: number,
    to: number,
    leaves: ReadonlyMap<number, Leaf>,
  ): Findings['miscounted'] {
    const tree = this.#parts.forest.tree(partition);
    const found: { leaf: number; held: bigint }[] = [];
    for (let leaf = from; leaf < to; leaf++) {
      const { held: there, isKnown } = leaves.get(leaf) ?? EMPTY_LEAF;
      if (isKnown && there !== tree.leafAt(leaf)) found.push({ leaf, held: there });
    }
    return found;
  }

  /** From a leaf to the end of its partition; from the first, misplaced rows before it, too. */
  #from(partition: PartitionId, leaf: number): Bounds {
    if (leaf === 0) return partitionRange(partition);
    return leafRange(partition, leaf, this.#parts.ring.inForce.partitions, LEAVES - leaf);
  }

  /** Compares a row's name with the one its key should have. */
  #isInPlace(name: Uint8Array): boolean {
    if (!isRecordKey(name)) return false;
    const key = keyOfRecordKey(name);
    const place = this.#parts.ring.placeOf(key);
    const should = recordKey(place.partition, place.position, key);
    return should.every((byte, i) => byte === name[i]);
  }
}

const EMPTY_LEAF: Readonly<Leaf> = { held: NO_HASH, isKnown: true };

const countOf = (leaves: Map<number, Leaf>, leaf: number): Leaf => {
  const found = leaves.get(leaf) ?? { ...EMPTY_LEAF };
  leaves.set(leaf, found);
  return found;
};
