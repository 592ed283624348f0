/** The last step of every write at a replica. */
import type { NodeId } from '../../../core/base/ids.ts';
import { MissingSegment } from '../../../core/datatypes/segments/segment.ts';
import type { PeerClocks } from '../../cluster/peers/peer-clocks.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import type { Slot, StoredForm, StoredRecord } from '../../storage/rows/stored.ts';

type Dependencies = { readonly store: RecordStore; readonly clocks: Pick<PeerClocks, 'nowMs'> };

/** Buffers a record and the hints for `targets`, or nothing if a segment is missing (RULES L3). */
export const storeWithHints = (
  { store, clocks }: Dependencies,
  slot: Slot,
  stored: StoredRecord | StoredForm | 'the same',
  targets: readonly NodeId[],
): MissingSegment | undefined => {
  try {
    store.change(() => {
      if (stored !== 'the same') store.put(slot, stored);
      for (const target of targets) store.hints.keep(target, slot.key, clocks.nowMs());
    });
    return undefined;
  } catch (error) {
    if (error instanceof MissingSegment) return error;
    throw error;
  }
};
