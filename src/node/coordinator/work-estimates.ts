/** Estimates, in steps, what the owners of a key do for a request of this node (RULES A23). */
import { ENTRY_STEPS } from '../../core/base/slices.ts';
import { valueBytesIn } from '../../core/record/record-bytes.ts';
import type { RecordOfKey } from '../../core/record/record.ts';

/** What it costs to read, decode and merge a row. */
export const ROW_STEPS: number = 5 * ENTRY_STEPS;
/** So many bytes of a record cost as much as one more row. */
export const BYTES_PER_ROW = 1024;
/** What it costs to decode a byte of a typed value. */
export const TYPED_BYTE_STEPS = 8;

/** It counts all siblings, also those that no reader is shown, but no segments. */
export const stepsOfRecord = (record: RecordOfKey): number =>
  ROW_STEPS * (record.siblings.length + valueBytesIn(record) / BYTES_PER_ROW);
