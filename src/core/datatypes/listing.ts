/** A listing is a long result whose items are decoded only as they are sent (RULES L6). */
import { bytesOfString } from '../base/ids.ts';
import type { Result } from './results.ts';

export type ListResult = Extract<Result, { readonly items: unknown }>;

export class Listing {
  readonly type: ListResult['type'];
  readonly count: number;
  /** The items have about this size in total. */
  readonly bytes: number;
  /** The listing keeps this much memory from being freed. */
  readonly heldBytes: number;
  /** Gives the same items at each call. */
  readonly each: () => Iterable<Result>;

  constructor({ type, count, bytes, heldBytes, each }: Omit<Listing, 'items'>) {
    this.type = type;
    this.count = count;
    this.bytes = bytes;
    this.heldBytes = heldBytes;
    this.each = each;
  }

  /** Decodes all items at once, for a script or a client in this process. */
  get items(): readonly Result[] {
    return [...this.each()];
  }
}

/** A name takes this much memory besides its bytes. */
export const NAME_BYTES = 64;

/** Returns a listing of `count` byte strings, which have `bytes` together. */
export const listingOfNames = (
  type: Listing['type'],
  names: Iterable<string>,
  count: number,
  bytes: number,
): Listing => {
  function* each(): Generator<Result> {
    for (const name of names) yield bytesOfString(name);
  }
  return new Listing({ type, count, bytes, heldBytes: bytes + NAME_BYTES * count, each });
};

export const isList = (result: Result): result is ListResult =>
  typeof result === 'object' && result !== null && 'items' in result;

export const countOfItems = (list: ListResult): number =>
  list instanceof Listing ? list.count : list.items.length;

export const eachItemOf = (list: ListResult): Iterable<Result> =>
  list instanceof Listing ? list.each() : list.items;

/** Returns whether a list of `count` items is too long to be encoded or decoded at once. */
export const isLong = (count: number): boolean => count > 1024;
