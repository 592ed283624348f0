/**
 * What storage and replication know of a large collection (RULES L3): the value of its typed
 * sibling begins with the list of the segments that belong to it.
 *
 *   format 2 │ bytes of all segments │ count │ ids │ the rest of the state
 *
 * A sorted set or a list always has this form, with a count of 0 while it is small (L5).
 */
import { ByteReader } from '../base/byte-reader.ts';
import type { ByteWriter } from '../base/byte-writer.ts';
import { byteString } from '../base/ids.ts';
import type { RecordOfKey, Sibling } from './record.ts';

/** The MD5 of a segment, as a byte string. */
export type SegmentId = string;

export type SegmentsById = ReadonlyMap<SegmentId, Uint8Array>;

export const SEGMENTED_STATE = 2;
export const SEGMENT_ID_BYTES = 16;

export const segmentIdOf = (md5: (bytes: Uint8Array) => Uint8Array, bytes: Uint8Array): SegmentId =>
  byteString(md5(bytes));

export const hasSegments = ({ isTyped, value }: Sibling): boolean =>
  isTyped === true && value[0] === SEGMENTED_STATE;

export const writeSegmentList = (
  out: ByteWriter,
  ids: readonly SegmentId[],
  bytes: number,
): void => {
  out.byte(SEGMENTED_STATE);
  out.varint(bytes);
  out.varint(ids.length);
  for (const id of ids) out.byteString(id);
};

/** Reads what follows the format. */
export const readSegmentList = (from: ByteReader): SegmentId[] => {
  from.skipVarint();
  const ids: SegmentId[] = [];
  for (let left = from.varint(); left > 0; left--) ids.push(from.byteString(SEGMENT_ID_BYTES));
  return ids;
};

const listsIn = ({ siblings }: Pick<RecordOfKey, 'siblings'>): ByteReader[] =>
  siblings
    .filter(hasSegments)
    .map(({ value }) => new ByteReader((value as Uint8Array).subarray(1)));

export const segmentIdsIn = (record: Pick<RecordOfKey, 'siblings'>): ReadonlySet<SegmentId> => {
  const ids = new Set<SegmentId>();
  for (const list of listsIn(record)) for (const id of readSegmentList(list)) ids.add(id);
  return ids;
};

/** A segment that several siblings share counts for each of them. */
export const segmentBytesIn = (record: Pick<RecordOfKey, 'siblings'>): number =>
  listsIn(record).reduce((sum, list) => sum + list.varint(), 0);
