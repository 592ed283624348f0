/**
 * Divides the setting `memory` among a node's caches and buffers, which get about 60 %. The rest is
 * for Node.js, for the requests under way, and for garbage that is not collected yet.
 */
import type { Config } from './config.ts';

const MiB = 1024 * 1024;

/** With less, one client's largest transaction and reply would not fit beside the caches. */
export const MEMORY_BYTES_MIN: number = 384 * MiB;

/**
 * Each of these limits gets a part of `memory`, up to the most that is useful. None of them decides
 * how large a command, a reply or a message may be.
 */
const SHARES: ReadonlyMap<string, readonly [part: number, bytesMax: number]> = new Map([
  ['replica.rowCacheBytes', [1 / 16, Infinity]],
  // This cache and the clients' memory are partly in the heap, whose limit stops at 4 GiB.
  ['collections.cacheBytes', [1 / 16, 1024 * MiB]],
  ['replica.bufferedBytesMax', [1 / 16, 256 * MiB]],
  // The log stays small, since a node reads all of it when it starts.
  ['replica.logBytes', [1 / 32, 40 * MiB]],
  ['allPeersBytesMax', [1 / 8, Infinity]],
  ['allClientsBytesMax', [1 / 4, 1024 * MiB]],
]);

export const SIZED_BY_MEMORY: readonly string[] = [...SHARES.keys()];

/** Returns the share of the limit `name`, rounded down to MiB, or undefined if it has none. */
export const shareOf = (name: string, memoryBytes: number): number | undefined => {
  const share = SHARES.get(name);
  if (share === undefined || memoryBytes === 0) return undefined;
  return Math.min(Math.floor((share[0] * memoryBytes) / MiB) * MiB, share[1]);
};

/** Returns the memory limit of all clients together, which always covers one client's maximum. */
export const allClientsBytesOf = ({
  allClientsBytesMax,
  clientBufferBytesMax,
}: Pick<Config, 'allClientsBytesMax' | 'clientBufferBytesMax'>): number =>
  allClientsBytesMax === 0
    ? 16 * clientBufferBytesMax
    : Math.max(allClientsBytesMax, 3 * clientBufferBytesMax);
