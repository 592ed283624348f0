/** The random port on a real machine. Only `bytes` is unpredictable. */
import { randomFillSync } from 'node:crypto';
import type { Random } from '../ports/random.ts';

const INTEGER_BELOW_MAX = 2 ** 32;

/** A call into `node:crypto` costs microseconds whatever its length, so bytes are drawn ahead. */
const pool = new Uint8Array(4096);
let used = pool.length;

const bytes = (length: number): Uint8Array => {
  if (length > pool.length) return randomFillSync(new Uint8Array(length));
  if (used + length > pool.length) {
    randomFillSync(pool);
    used = 0;
  }
  return pool.slice(used, (used += length));
};

export const systemRandom: Random = {
  integer: (below) => {
    if (!Number.isInteger(below) || below < 1 || below > INTEGER_BELOW_MAX) {
      throw new RangeError(`expected a bound from 1 to 2^32, found ${below}`);
    }
    // For jitter and choices; secrets are drawn with `bytes`.
    return Math.floor(Math.random() * below);
  },
  fraction: () => Math.random(),
  bytes,
};
