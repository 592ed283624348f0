/** The line that `coterie export` prints for a record. recovery.md documents its fields. */
import { nodeDigest } from '../../adapters/node-digest.ts';
import type { BackupRow } from '../../core/backup/backup.ts';
import { decodeBundle } from '../../core/backup/bundle.ts';
import { databaseOf } from '../../core/base/databases.ts';
import { bytesOfString } from '../../core/base/ids.ts';
import { groupOf, isRowKey, sortOf } from '../../core/base/row-keys.ts';
import { shownOf, shownUntil } from '../../core/datatypes/record-state.ts';
import { decodeRecord } from '../../core/record/record-bytes.ts';
import type { SegmentId } from '../../core/record/segment-list.ts';
import { collectionAsJson } from '../data/content-text.ts';
import { base64, printable, utf8Of } from '../shared/terminal.ts';

/** JSON allows these in a string, but some readers of lines split at them. */
const LINE_SEPARATORS = /[\u2028\u2029]/g;

/** Undefined if the key is deleted or has expired. Throws RangeError if the record is malformed. */
export const exportLineOf = (row: BackupRow, nowMs: number): string | undefined => {
  const value = valueAsJson(row.record, nowMs);
  if (value === undefined) return undefined;
  const name = nameAsJson('key', groupOf(row.key));
  const sort = isRowKey(row.key) ? nameAsJson('sort', sortOf(row.key)) : undefined;
  const json = JSON.stringify(Object.assign(name, sort, { db: databaseOf(row.key) }, value));
  const escaped = (each: string): string => `\\u${each.charCodeAt(0).toString(16)}`;
  return `${printable(json).replace(LINE_SEPARATORS, escaped)}\n`;
};

const nameAsJson = (field: 'key' | 'sort', name: string): object => {
  const bytes = bytesOfString(name);
  const text = utf8Of(bytes);
  if (text !== undefined) return { [field]: text };
  return { [field]: base64(bytes), [`${field}Encoding`]: 'base64' };
};

const valueAsJson = (bytes: Uint8Array, nowMs: number): object | undefined => {
  const bundle = decodeBundle(bytes, nodeDigest.md5);
  const record = decodeRecord(bundle.record);
  const source = (id: SegmentId): Uint8Array | undefined => bundle.segments.get(id);
  const { values, content } = shownOf(record, 'causal', nowMs, source);
  if (content === undefined && values.length === 0) return undefined;
  const expiresAtMs = shownUntil(record, 'causal', nowMs, source);
  if (content !== undefined && content.type !== 'counter') {
    return { type: content.type, ...collectionAsJson(content), expiresAtMs };
  }
  // A store without siblings takes the first value, so that is the one which GET shows.
  const [newest] =
    record.siblings.length > 1 ? shownOf(record, 'last-write-wins', nowMs, source).values : values;
  const at = newest ? values.findIndex((value) => Buffer.compare(value, newest) === 0) : 0;
  const ordered = at > 0 ? [newest!, ...values.toSpliced(at, 1)] : values;
  const texts = ordered.map(utf8Of);
  const isText = texts.every((text) => text !== undefined);
  return {
    type: content?.type ?? 'string',
    values: isText ? texts : ordered.map(base64),
    encoding: isText ? undefined : 'base64',
    expiresAtMs,
    newestDeleted: newest === undefined ? true : undefined,
  };
};
