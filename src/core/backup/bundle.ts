/**
 * How a backup holds a large collection (RULES L4): its record and all its segments are one entry.
 * Any other record is its own bundle.
 *
 *   255 │ length │ record │ length │ segment │ length │ segment │ …
 */
import { ByteReader } from '../base/byte-reader.ts';
import { ByteWriter } from '../base/byte-writer.ts';
import { typedStateOf } from '../datatypes/record-state.ts';
import { decodeRecord, isSegmentedForm } from '../record/record-bytes.ts';
import { segmentIdOf, segmentIdsIn } from '../record/segment-list.ts';
import type { SegmentId, SegmentsById } from '../record/segment-list.ts';

export type Bundle = { readonly record: Uint8Array; readonly segments: SegmentsById };

/** No record begins with this byte. */
export const BUNDLE_FORMAT = 255;

/** The segments that the record names and the bundle does not hold. */
export const lackingIn = ({ record, segments }: Bundle): readonly SegmentId[] =>
  isSegmentedForm(record)
    ? [...segmentIdsIn(decodeRecord(record))].filter((id) => !segments.has(id))
    : [];

/** The bundle must lack nothing. Segments that its record does not name are left out. */
export const encodeBundle = ({ record, segments }: Bundle): Uint8Array => {
  if (!isSegmentedForm(record)) return record;
  const named = [...segmentIdsIn(decodeRecord(record))].map((id) => segments.get(id)!);
  const writer = new ByteWriter();
  writer.byte(BUNDLE_FORMAT);
  for (const part of [record, ...named]) {
    writer.varint(part.length);
    writer.raw(part);
  }
  return writer.take();
};

/** Returns views of `bytes`. Throws RangeError if the record is malformed or lacks a segment. */
export const decodeBundle = (bytes: Uint8Array, md5: (bytes: Uint8Array) => Uint8Array): Bundle => {
  const segments = new Map<SegmentId, Uint8Array>();
  let record = bytes;
  if (bytes[0] === BUNDLE_FORMAT) {
    const reader = new ByteReader(bytes.subarray(1));
    record = reader.raw(reader.varint());
    while (!reader.atEnd) {
      const segment = reader.raw(reader.varint());
      segments.set(segmentIdOf(md5, segment), segment);
    }
  }
  if (lackingIn({ record, segments }).length > 0) throw new RangeError('a segment is missing');
  typedStateOf(decodeRecord(record), 0, (id) => segments.get(id));
  return { record, segments };
};
