/** What nodes ask each other before they delete an expired typed key (RULES A18) or a cached one (A28). */
import type { Key } from '../core/base/ids.ts';

/** The `expiredAt` of all entries of a question about an eviction. */
export const EVICTED = -1;

/** A typed key that expired at `expiredAt`, with the header of the sender's record. */
export type ExpiredEntry = {
  readonly key: Key;
  readonly header: Uint8Array;
  readonly expiredAt: number;
};

/** Asks whether the receiver knows of anything newer than these records. */
export type ExpiryQuestion = {
  readonly type: 'expiry.ask';
  readonly request: number;
  readonly history: Uint8Array;
  /** Whether only a complete owner may confirm. */
  readonly asOwner: boolean;
  readonly entries: readonly ExpiredEntry[];
};

/** The sender cannot judge the keys that are in neither list. */
export type ExpiryAnswer = {
  readonly type: 'expiry.answer';
  readonly request: number;
  readonly confirmed: readonly Key[];
  readonly objected: readonly Key[];
  /** Only about an eviction: the objected keys whose prefix lacks `evict`. */
  readonly uncached?: readonly Key[] | undefined;
};

export type ExpiryMessage = ExpiryQuestion | ExpiryAnswer;
