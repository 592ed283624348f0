/** What a record of a backup shows now, in the form in which `--overwrite` writes it anew. */
import type { Bundle } from '../../core/backup/bundle.ts';
import { bytesOfString } from '../../core/base/ids.ts';
import { expiryOf } from '../../core/datatypes/content.ts';
import { textOfFloat } from '../../core/datatypes/floats.ts';
import { bytesOfInteger, isInRange } from '../../core/datatypes/integers.ts';
import { shownOf, stateOf } from '../../core/datatypes/record-state.ts';
import type { Shown } from '../../core/datatypes/record-state.ts';
import type { SegmentSource } from '../../core/datatypes/segments/segment.ts';
import type { Mint, RecordOfKey } from '../../core/record/record.ts';
import type { TypedValue } from '../import/write-key.ts';

/** `dueMs` is by `performance.now()`, and Infinity for a value that never expires. */
export type PutValue = { readonly value: Uint8Array; readonly dueMs: number };

/** The newest comes first. A delete hides those after it from a reader under last-write-wins. */
export type Siblings = readonly (PutValue | 'delete')[];

/** The siblings of `put`, or the value of a typed key. */
export type ShownValue = { readonly type: 'siblings'; readonly siblings: Siblings } | TypedValue;

/** Undefined if the key is deleted or has expired. */
export const shownValueOf = (
  record: RecordOfKey,
  segments: Bundle['segments'],
  mode: Mint['mode'],
  nowMs: number,
): ShownValue | undefined => {
  const source: SegmentSource = (id) => segments.get(id);
  const originMs = nowMs - performance.now();
  const dueOf = (expiresAt = Infinity): number => expiresAt - originMs;
  const typedDueMs = (): number => dueOf(expiryOf(stateOf(record, nowMs, source)));
  const { values, content } = shownOf(record, mode, nowMs, source);
  if (content !== undefined) return { ...entriesOf(content), dueMs: typedDueMs() };
  if (values.length === 0) return undefined;
  const putOf = (value: Uint8Array) => record.siblings.find((sibling) => sibling.value === value);
  if (values.length === 1 && putOf(values[0]!) === undefined) {
    return { type: 'string', entries: [values], dueMs: typedDueMs() };
  }
  const siblings = values.map((value) => {
    const put = putOf(value);
    return { value, dueMs: put === undefined ? typedDueMs() : dueOf(put.expiresAt) };
  });
  const [shown] = shownOf(record, 'last-write-wins', nowMs, source).values;
  const newest = shown && siblings.find(({ value }) => putOf(value) === putOf(shown));
  return { type: 'siblings', siblings: newestFirst(siblings, newest) };
};

/** A reader under last-write-wins is shown `newest` or nothing, and must never get another (A8). */
const newestFirst = (siblings: readonly PutValue[], newest: PutValue | undefined): Siblings => {
  if (newest === undefined) return ['delete', ...siblings];
  const older = siblings.filter((each) => each !== newest);
  // If it expires before an older one is written, that put drops it (A2).
  const isOutlived = older.some(({ dueMs }) => dueMs > newest.dueMs);
  return isOutlived ? [newest, 'delete', ...older] : [newest, ...older];
};

const entriesOf = (content: NonNullable<Shown['content']>): Omit<TypedValue, 'dueMs'> => {
  switch (content.type) {
    case 'counter': {
      // Merged increments can add up to more than an increment accepts.
      const type = isInRange(content.value) ? 'counter' : 'string';
      return { type, entries: [[bytesOfInteger(content.value)]] };
    }
    case 'map':
      return { type: 'hash', entries: content.fields };
    case 'set':
      return { type: 'set', entries: content.members.map((member) => [member]) };
    case 'list':
      return { type: 'list', entries: content.elements.map((element) => [element]) };
    case 'sorted-set': {
      const entries = content.scores.map(([member, score]) => [
        bytesOfString(textOfFloat(score)),
        member,
      ]);
      return { type: 'zset', entries };
    }
  }
};
