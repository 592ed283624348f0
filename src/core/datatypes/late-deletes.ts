/** Keeps a late copy of a plain delete from removing what was written after the first (RULES T6). */
import { knob } from '../base/knobs.ts';
import { BLIND, mayForgetSince } from '../record/record.ts';
import type { CausalContext, RecordLimits, RecordOfKey } from '../record/record.ts';
import { latestSeen } from '../record/seen-puts.ts';

/** By how much a delete's `writtenAt` may be ahead of the node that began the key again, ms. */
const SKEW_MS = knob('deletes.skewMs', 1000, [0]);

/**
 * Returns a time: the delete spares the typed siblings whose key was begun after it. That is
 * Infinity unless the record may have forgotten the put id of an earlier copy.
 */
export const sparedAfterMs = (
  record: RecordOfKey,
  context: CausalContext,
  writtenAt: number,
  limits: RecordLimits,
): number => {
  const { vector, seen, shown } = context;
  // The context of a blind put does not tell when that put was written.
  if (context === BLIND || (vector.length === 0 && shown.length > 0)) return Infinity;
  const seenMs = Math.max(latestSeen(seen), ...vector.map(({ time }) => time));
  // A5: no copy's dot is earlier than this, whatever the clocks say.
  const earliestMs = Math.max(seenMs + 1, writtenAt);
  if (!mayForgetSince(record, earliestMs, limits)) return Infinity;
  return Math.max(seenMs, writtenAt - SKEW_MS.value);
};
