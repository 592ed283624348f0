/** The keys and values of the benchmark, and whether a directory holds them. */
import { createHash } from 'node:crypto';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import type { Key } from '../../src/core/base/ids.ts';
import { rowKey } from '../../src/core/base/row-keys.ts';
import { positionOf } from '../../src/core/ring/position.ts';
import { partitionOf } from '../../src/core/ring/ring.ts';
import { decodeStored, eachEntry, keyOfRecordKey } from '../../src/node/storage/rows/stored.ts';
import { keyOf } from '../cluster/jobs.ts';
import { reading } from '../moves/stored-rows.ts';

export const VALUE_BYTES_MIN = 4;
/** All keys begin with this, unless they are rows of a group. */
export const PREFIX = 'user';
const GROUP = 'readings';
const NOISE_BYTES = 2 ** 24;
/** A prime, so that values begin at all places of the noise. */
const STRIDE = 1_000_003;

/** `group`: all keys are rows of one group. */
export type Kind = 'plain' | 'group' | 'strong';

/** Every index has a key and a value, also those beyond `keys`. */
export class Data {
  readonly keys: number;
  readonly valueBytes: number;
  readonly kind: Kind;
  readonly #noise: Buffer;

  constructor(keys: number, valueBytes: number, kind: Kind) {
    this.keys = keys;
    this.valueBytes = valueBytes;
    this.kind = kind;
    this.#noise = createHash('shake128', { outputLength: NOISE_BYTES + valueBytes }).digest();
  }

  /** The key as a client names it. */
  nameAt(index: number): string | [group: string, sort: string] {
    return this.kind === 'group' ? [GROUP, String(index).padStart(9, '0')] : keyOf(index);
  }

  keyAt(index: number): Key {
    const name = this.nameAt(index);
    return typeof name === 'string' ? keyOfText(name) : rowKey(keyOfText(name[0]), name[1]);
  }

  /** The index, and then bytes that cannot be compressed. */
  valueAt(index: number): Buffer {
    const from = (index * STRIDE) % NOISE_BYTES;
    const value = Buffer.from(this.#noise.subarray(from, from + this.valueBytes));
    value.writeUInt32BE(index);
    return value;
  }

  /** How many of the keys lie in the partitions that are marked in `isOwned`. */
  countIn(isOwned: readonly boolean[]): number {
    let count = 0;
    for (let index = 0; index < this.keys; index++) {
      const position = positionOf(nodeDigest.md5, this.keyAt(index));
      if (isOwned[partitionOf(position, isOwned.length)]) count += 1;
    }
    return count;
  }

  /** Counts the keys that the directory of a stopped node holds, intact and with their values. */
  heldIn(dir: string): Promise<number> {
    return reading(dir, (storage) => {
      let count = 0;
      for (const { key, value: bytes } of eachEntry(storage, 'records', {})) {
        const row = decodeStored(nodeDigest, bytes, key);
        const value = row === 'corrupt' ? undefined : row.record.siblings[0]?.value;
        if (typeof value !== 'object' || value.length !== this.valueBytes) continue;
        const index = new DataView(value.buffer, value.byteOffset).getUint32(0);
        if (keyOfRecordKey(key) === this.keyAt(index) && this.valueAt(index).equals(value)) count++;
      }
      return count;
    });
  }
}
