/** What a replica gives a write: its dot, or first the state that it is computed from (RULES L7). */
import type { Minted } from '../../../actors/put.ts';
import type { State } from '../../core/datatypes/state.ts';
import type { StateWrite } from '../../core/datatypes/typed-writes.ts';
import { merge, sameRecord } from '../../core/record/record.ts';
import type { RecordLimits, RecordOfKey } from '../../core/record/record.ts';
import type { StoredRecord } from '../storage/stored.ts';
import type { MintRefusal } from './mint-refusals.ts';

export type MintReply = ({ readonly type: 'minted' } & Minted) | MintRefusal;

export type MintedBatch = {
  /** For each put that was taken, in order: the context for its client, or why it is refused. */
  readonly outcomes: readonly (Uint8Array | MintRefusal)[];
  /** The record with all of them, and the last context; undefined if every one is refused. */
  readonly minted: Extract<MintReply, { readonly type: 'minted' }> | undefined;
};

export type OpenState = {
  readonly record: RecordOfKey;
  readonly state: State;
  readonly write: StateWrite;
  /** Whether the record has content that has expired, and that no write has removed. */
  readonly holdsExpired: boolean;
  /**
   * Call in any later turn, before `mintNext`. Returns whether a next state may still build on this
   * one. Records that have arrived meanwhile then stay beside it, as concurrent writes.
   */
  readonly reopen: () => boolean;
  /** Whether this node's disk has all of the record. */
  readonly isOnDisk: () => boolean;
  /** Instead of `mintNext`: the record as it is, to be replicated once more. */
  readonly mintSame: () => MintReply;
  /** Buffers the next state as one write. Call it before anything else writes the key. */
  readonly mintNext: (state: State) => MintReply;
};

/**
 * Whether all that has happened between `then` and `now` is that records have arrived. No two writes
 * may go on from the same one (T4), and what was purged must not be written again (A9).
 */
export const hasOnlyGained = (
  then: StoredRecord,
  now: StoredRecord,
  limits: RecordLimits,
): boolean =>
  now.me?.actor === then.me?.actor &&
  now.me?.n === then.me?.n &&
  sameRecord(merge(now.record, then.record, limits), now.record);
