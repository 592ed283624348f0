/** The messages that carry the segments of large collections (RULES L4), with their binary forms. */
import type { Key } from '../core/base/ids.ts';
import { SEGMENT_ID_BYTES } from '../core/record/segment-list.ts';
import type { SegmentId } from '../core/record/segment-list.ts';
import { bytes, key, list, uint } from './binary.ts';
import type { Form, Shapes } from './binary.ts';

export type SegmentsQuestion = {
  readonly type: 'segments.ask';
  readonly request: number;
  readonly key: Key;
  readonly ids: readonly SegmentId[];
};

/** Some of the segments that were asked for; none if the sender has none of them. */
export type Segments = {
  readonly type: 'segments';
  /** 0 if nobody asked, and a write that names them follows. */
  readonly request: number;
  readonly key: Key;
  readonly segments: readonly Uint8Array[];
};

export type SegmentMessage = SegmentsQuestion | Segments;

const segmentId: Form<SegmentId> = {
  write: (writer, id) => writer.byteString(id),
  read: (reader) => reader.byteString(SEGMENT_ID_BYTES),
};

export const SEGMENT_SHAPES: Shapes<SegmentMessage> = {
  'segments.ask': { request: uint, key, ids: list(segmentId) },
  segments: { request: uint, key, segments: list(bytes) },
};
