/**
 * The Merkle tree of one partition (paper § 4.7): 32 branches of 32 leaves over the partition's
 * slice of the ring. A leaf is the XOR of the hashes of its records, so a change costs three XORs
 * and never reads the neighbouring records. A record's hash covers its key, so two changes cancel
 * out only if 64-bit hashes collide.
 *
 *            root                 8 bytes: equal roots, equal partitions
 *      ┌──────┼──────┐
 *   branch  branch  branch        32 × 8 bytes
 *   ┌─┼─┐
 *  leaf leaf …                    32 × 8 bytes, each over 1/1,024 of the partition's keys
 */
import { ByteWriter } from '../base/byte-writer.ts';
import { kept, uint32At } from '../base/bytes.ts';
import type { PartitionId } from '../base/ids.ts';

export const BRANCHES = 32;
export const LEAVES_PER_BRANCH = 32;
export const LEAVES = BRANCHES * LEAVES_PER_BRANCH;
const HASH_BYTES = 8;
const BRANCH_BYTES = LEAVES_PER_BRANCH * HASH_BYTES;
const ROOT_AT = LEAVES + BRANCHES;

/** The hash of an empty leaf, and of an absent record. */
export const NO_HASH = 0n;

export class MerkleTree {
  /**
   * Leaves, branches, root, big-endian as they are stored. One array: each further one is another
   * wait for memory with every put.
   */
  readonly #bytes = new Uint8Array((ROOT_AT + 1) * HASH_BYTES);
  readonly #hashes = new DataView(this.#bytes.buffer);

  get root(): bigint {
    return this.#hashAt(ROOT_AT);
  }

  /** Replaces a record's hash in `leaf`; NO_HASH, before or after, means no record. */
  replace(leaf: number, before: bigint, after: bigint): void {
    CHANGE.setBigUint64(0, before ^ after);
    this.#change(leaf);
    this.#change(LEAVES + branchOf(leaf));
    this.#change(ROOT_AT);
  }

  branches(): readonly bigint[] {
    return decodeHashes(this.#bytes.subarray(LEAVES * HASH_BYTES, ROOT_AT * HASH_BYTES));
  }

  leafAt(leaf: number): bigint {
    return this.#hashAt(leaf);
  }

  /** The first half of a leaf's hash, which needs no bigint. */
  shortHashAt(leaf: number): number {
    return this.#hashes.getUint32(leaf * HASH_BYTES);
  }

  /** Writes the eight bytes of a leaf's hash. */
  writeLeaf(writer: ByteWriter, leaf: number): void {
    writer.raw(this.#bytes, leaf * HASH_BYTES, (leaf + 1) * HASH_BYTES);
  }

  /** All leaves, for `decodeLeaves`. */
  encodeLeaves(): Uint8Array {
    return kept(this.#bytes, 0, LEAVES * HASH_BYTES);
  }

  leavesOf(branch: number): readonly bigint[] {
    return decodeHashes(this.encodeBranch(branch));
  }

  /** The leaves of one branch as stored: 32 big-endian integers of 8 bytes. */
  encodeBranch(branch: number): Uint8Array {
    return kept(this.#bytes, branch * BRANCH_BYTES, (branch + 1) * BRANCH_BYTES);
  }

  /** Throws RangeError on bytes that `encodeBranch` did not make. */
  decodeBranch(branch: number, bytes: Uint8Array): void {
    if (bytes.length !== BRANCH_BYTES || branch >= BRANCHES) {
      throw new RangeError(`a branch is ${BRANCH_BYTES} bytes, found ${bytes.length}`);
    }
    decodeHashes(bytes).forEach((hash, i) => {
      const leaf = branch * LEAVES_PER_BRANCH + i;
      this.replace(leaf, this.leafAt(leaf), hash);
    });
  }

  #hashAt(index: number): bigint {
    return this.#hashes.getBigUint64(index * HASH_BYTES);
  }

  /** XORs CHANGE into a hash, in halves: each bigint is an object. */
  #change(index: number): void {
    const hashes = this.#hashes;
    const at = index * HASH_BYTES;
    hashes.setInt32(at, hashes.getInt32(at) ^ CHANGE.getInt32(0));
    hashes.setInt32(at + 4, hashes.getInt32(at + 4) ^ CHANGE.getInt32(4));
  }
}

const CHANGE = new DataView(new ArrayBuffer(HASH_BYTES));

export const branchOf = (leaf: number): number => Math.floor(leaf / LEAVES_PER_BRANCH);

/** The leaf of the 16-byte position at `at`: the ten bits after those that select the partition. */
export const leafOf = (bytes: Uint8Array, partitions: number, at = 0): number =>
  Math.floor((uint32At(bytes, at) * partitions) / 2 ** 22) % LEAVES;

/** The first position of a leaf, as its leading four bytes; the last leaf ends at 2³². */
export const leafStart = (partition: PartitionId, leaf: number, partitions: number): number =>
  (partition * LEAVES + leaf) * (2 ** 22 / partitions);

export const encodeHashes = (hashes: ArrayLike<bigint>): Uint8Array => {
  const writer = new ByteWriter();
  for (let i = 0; i < hashes.length; i++) writer.uint64(hashes[i]!);
  return writer.take();
};

/** Throws RangeError unless `bytes` are whole hashes. */
export const decodeHashes = (bytes: Uint8Array): readonly bigint[] => {
  if (bytes.length % 8 !== 0) throw new RangeError(`${bytes.length} bytes are not whole hashes`);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return Array.from({ length: bytes.length / 8 }, (_, i) => view.getBigUint64(i * 8));
};

/** Throws RangeError unless `bytes` are the hashes of all leaves of a tree. */
export const decodeLeaves = (bytes: Uint8Array): readonly bigint[] => {
  if (bytes.length === LEAVES * HASH_BYTES) return decodeHashes(bytes);
  throw new RangeError(`${bytes.length} bytes are not the leaves of a tree`);
};

/** The indexes at which two lists of equal length differ. */
export const differences = (ours: readonly bigint[], theirs: readonly bigint[]): number[] =>
  ours.flatMap((hash, i) => (hash === theirs[i] ? [] : [i]));
