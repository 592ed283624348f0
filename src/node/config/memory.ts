/**
 * How the setting `memory` is divided among a node's caches and buffers. They get about 60 %. The
 * rest is for Node.js, for the requests under way, and for garbage that is not collected yet.
 */
import type { Config } from './config.ts';

const MiB = 1024 * 1024;

/** With less, one client's largest transaction and reply would not fit beside the caches. */
export const MEMORY_BYTES_MIN: number = 384 * MiB;

/**
 * The limits that follow from `memory`: their part of it, and the most that is of any use. None of
 * them decides how large a command, a reply or a message may be.
 */
const SHARES: ReadonlyMap<string, readonly [part: number, bytesMax: number]> = new Map([
  ['replica.rowCacheBytes', [1 / 16, Infinity]],
  // Part of this and of the clients' memory is in the heap, whose limit does not grow beyond 4 GiB.
  ['collections.cacheBytes', [1 / 16, 1024 * MiB]],
  ['replica.bufferedBytesMax', [1 / 16, 256 * MiB]],
  // A start reads the whole log.
  ['replica.logBytes', [1 / 32, 40 * MiB]],
  ['allPeersBytesMax', [1 / 8, Infinity]],
  ['allClientsBytesMax', [1 / 4, 1024 * MiB]],
]);

export const SIZED_BY_MEMORY: readonly string[] = [...SHARES.keys()];

/** What `memoryBytes` gives the limit `name`, in whole MiB; undefined if it does not size it. */
export const shareOf = (name: string, memoryBytes: number): number | undefined => {
  const share = SHARES.get(name);
  if (share === undefined || memoryBytes === 0) return undefined;
  return Math.min(Math.floor((share[0] * memoryBytes) / MiB) * MiB, share[1]);
};

/** What all clients together may hold. It always has room for the most that one client may hold. */
export const allClientsBytesOf = ({
  allClientsBytesMax,
  clientBufferBytesMax,
}: Pick<Config, 'allClientsBytesMax' | 'clientBufferBytesMax'>): number =>
  allClientsBytesMax === 0
    ? 16 * clientBufferBytesMax
    : Math.max(allClientsBytesMax, 3 * clientBufferBytesMax);
