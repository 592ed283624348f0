/**
 * One page of a partition's keys, as one replica lists them and as several lists are joined. A
 * ring key is a key's position on the ring followed by the key, so ring keys sort like records.
 *
 *   replica 1   a  b  c →next c          replica 2   a  c  d  e →next e
 *   joined      a  b  c →next c          only as far as every replica has looked
 */
import { byteString } from '../base/ids.ts';

export type ListedKey = {
  readonly ringKey: Uint8Array;
  /** False if it was deleted or has expired, as far as that replica knows. */
  readonly live: boolean;
};

export type KeyPage = {
  /** Ascending by ring key. */
  readonly keys: readonly ListedKey[];
  /** The last ring key this page covers; absent if it reaches the end of the partition. */
  readonly next?: Uint8Array;
};

/** Lists a key if any replica has a value for it, so a recently deleted key may still show. */
export const joinPages = (pages: readonly KeyPage[]): KeyPage => {
  const ends = pages.map(({ next }) => next);
  const next = endOfPages(ends, isBefore);
  const live = new Map<string, ListedKey>();
  for (const { keys } of pages) {
    for (const key of keys) {
      if (!key.live || (next !== undefined && isBefore(next, key.ringKey))) continue;
      live.set(byteString(key.ringKey), key);
    }
  }
  const keys = [...live.values()].sort((a, b) => compareBytes(a.ringKey, b.ringKey));
  return next === undefined ? { keys } : { keys, next };
};

/** How far every replica has looked: the first of their ends. Undefined stands for the very end. */
export const endOfPages = <End>(
  ends: readonly (End | undefined)[],
  comesBefore: (a: End, b: End) => boolean,
): End | undefined =>
  ends.reduce(
    (a, b) => (a === undefined || (b !== undefined && comesBefore(b, a)) ? b : a),
    undefined,
  );

/** Byte order, as storage sorts. */
export const compareBytes = (a: Uint8Array, b: Uint8Array): number => {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) if (a[i] !== b[i]) return a[i]! - b[i]!;
  return a.length - b.length;
};

const isBefore = (a: Uint8Array, b: Uint8Array): boolean => compareBytes(a, b) < 0;
