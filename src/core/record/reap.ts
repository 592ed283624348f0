/**
 * What may be forgotten once every owner agrees (RULES A9): a record with nothing but deletes and
 * expired values, and the memory of overwritten puts in a living one. Pure; the reap actor finds
 * out whether the owners agree.
 *
 *   {a:4} [tombstone]                        reap     nothing
 *   {a:4, b:7, c:1} [a:4 cart], seen 30      prune    {a:4} [a:4 cart]
 */
import { expired } from './record.ts';
import type { RecordOfKey } from './record.ts';
import { NO_PUTS } from './seen-puts.ts';

/** Why a record is up for a reap round: `heavy` ones can be pruned. */
export type Excess = 'dead' | 'heavy';

/** Whether nothing in the record can be read at `nowMs` (wall clock) or later. */
export const isDead = ({ siblings }: RecordOfKey, nowMs: number): boolean =>
  siblings.every((sibling) => sibling.value === 'tombstone' || expired(sibling, nowMs));

/** The number of vector entries and seen put ids that no live dot needs. */
export const excessOf = (record: RecordOfKey): number =>
  record.seen.count + record.vector.filter((entry) => !isNeeded(record, entry.actor)).length;

export const excessKind = (
  record: RecordOfKey,
  nowMs: number,
  pruneAtLeast: number,
): Excess | undefined => {
  if (isDead(record, nowMs)) return 'dead';
  return excessOf(record) >= pruneAtLeast ? 'heavy' : undefined;
};

/** The record without what `excessOf` counts; equal records prune to equal records. */
export const pruned = (record: RecordOfKey): RecordOfKey => ({
  vector: record.vector.filter((entry) => isNeeded(record, entry.actor)),
  siblings: record.siblings,
  seen: NO_PUTS,
});

const isNeeded = ({ siblings }: RecordOfKey, actor: string): boolean =>
  siblings.some(({ dot }) => dot.actor === actor);
