/** Reads the segments of the large collections in a page of a backup (RULES L4). */
import { nodeDigest } from '../../adapters/node-digest.ts';
import { itemOfKey } from '../../client/calls/inputs.ts';
import type { Client } from '../../client/index.ts';
import type { BackupRow } from '../../core/backup/backup.ts';
import { lackingIn } from '../../core/backup/bundle.ts';
import { bytesOfString } from '../../core/base/ids.ts';
import { segmentIdOf } from '../../core/record/segment-list.ts';
import type { SegmentId } from '../../core/record/segment-list.ts';
import { ask } from '../admin/operator.ts';

/** Adds to `segments` what `rows` lack. Returns false if the node has one of them no more. */
export const readSegments = async (
  client: Client,
  rows: readonly BackupRow[],
  segments: Map<SegmentId, Uint8Array>,
): Promise<boolean> => {
  for (const { key, record } of rows) {
    for (let ids = lackingIn({ record, segments }); ids.length > 0;) {
      const args = { key: itemOfKey(key), ids: ids.map(bytesOfString) };
      const piece = await ask<{ readonly segments: Uint8Array[] }>(client, 'backup.segments', args);
      for (const each of piece.segments) segments.set(segmentIdOf(nodeDigest.md5, each), each);
      if (!ids.some((id) => segments.has(id))) return false;
      ids = ids.filter((id) => !segments.has(id));
    }
  }
  return true;
};
