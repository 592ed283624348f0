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

/** The siblings of `put`, the newest last, or the value of a typed key. */
export type ShownValue = { readonly type: 'siblings'; readonly siblings: PutValue[] } | TypedValue;

/** Undefined if the key is deleted or has expired. */
export const shownValueOf = (
  record: RecordOfKey,
  segments: Bundle['segments'],
  mode: Mint['mode'],
  nowMs: number,
): ShownValue | undefined => {
  const source: SegmentSource = (id) => segments.get(id);
  const dueOf = (expiresAt = Infinity): number => performance.now() + expiresAt - nowMs;
  const typedDueMs = (): number => dueOf(expiryOf(stateOf(record, nowMs, source)));
  const { values, content } = shownOf(record, mode, nowMs, source);
  if (content !== undefined) return { ...entriesOf(content), dueMs: typedDueMs() };
  if (values.length === 0) return undefined;
  const putOf = (value: Uint8Array) => record.siblings.find((sibling) => sibling.value === value);
  if (values.length === 1 && putOf(values[0]!) === undefined) {
    return { type: 'string', entries: [values], dueMs: typedDueMs() };
  }
  // A reader under last-write-wins must be shown the same sibling as before.
  const [newest] = shownOf(record, 'last-write-wins', nowMs, source).values;
  const isNewest = (value: Uint8Array): number =>
    Number(newest !== undefined && Buffer.compare(value, newest) === 0);
  const siblings = values
    .toSorted((a, b) => isNewest(a) - isNewest(b))
    .map((value) => {
      const put = putOf(value);
      return { value, dueMs: put === undefined ? typedDueMs() : dueOf(put.expiresAt) };
    });
  return { type: 'siblings', siblings };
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
