/** What nodes ask each other before an expired typed key is deleted (RULES A18). */
import type { Key } from '../core/base/ids.ts';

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
};

export type ExpiryMessage = ExpiryQuestion | ExpiryAnswer;
