/** Checks the rows of a page and puts them into the store (RULES C10). */
import { hasBytesAt } from '../../core/base/bytes.ts';
import type { PartitionId } from '../../core/base/ids.ts';
import { earliestExpiryIn, isSegmentedForm } from '../../core/record/record-bytes.ts';
import { partitionOf } from '../../core/ring/ring.ts';
import { positionOf } from '../../core/ring/position.ts';
import type { StorageEntry } from '../../ports/storage.ts';
import type { KeyedRecord, Round } from '../../wire/peer-messages.ts';
import type { DeskParts } from '../background/desk-parts.ts';
import type { PeerClocks } from '../peers/peer-clocks.ts';
import {
  POSITION_AT,
  decodeStored,
  isRecordKey,
  keyOfRecordKey,
  placeOf,
  recordBytesIn,
  withoutMe,
} from '../storage/stored.ts';

export type IntakeParts = Pick<DeskParts, 'digest' | 'replica' | 'ring' | 'store'> & {
  readonly clocks: Pick<PeerClocks, 'passedMs'>;
};

export type Intake = {
  /** False if some rows cannot be taken now, so that the page has to come again. */
  readonly isTaken: boolean;
  /** Rows that were left out because the source holds them under a damaged name. */
  readonly damaged: number;
  /** The rows that were merged, and not just written. */
  readonly merged?: readonly KeyedRecord[];
};

/**
 * Keeps the bytes of `rows`, and changes them. Call it within `store.change`, so that the cursor
 * can join the same commit.
 */
export const takeRows = (
  parts: IntakeParts,
  partition: PartitionId,
  rows: readonly StorageEntry[],
  round: Round,
): Intake => {
  const { digest, replica, ring, store } = parts;
  if (store.refusal !== undefined) return { isTaken: false, damaged: 0 };
  const passedMs = parts.clocks.passedMs();
  const sound = rows.filter(({ key }) => isNameIn(parts, partition, key));
  const damaged = rows.length - sound.length;
  const stored = store.storedAmong(sound.map(({ key }) => key));
  const entries: KeyedRecord[] = [];
  for (const [at, { key: name, value }] of sound.entries()) {
    const row = decodeStored(digest, value, name);
    // The source has checked that checksum, so the page was damaged on its way.
    if (row === 'corrupt') return { isTaken: false, damaged };
    const key = keyOfRecordKey(name);
    const record = recordBytesIn(value);
    const isHeld = stored[at] || store.isBuffered(key);
    if (isHeld || isSegmentedForm(record) || earliestExpiryIn(record) <= passedMs) {
      entries.push({ key, record });
      continue;
    }
    const place = placeOf(name, ring.inForce.partitions);
    // The source's actor must never assign a dot here (A4).
    store.put({ key, place, held: 'nothing' }, withoutMe(digest, row, name), 'placed');
  }
  const isTaken = entries.length === 0 || replica.takeAll({ entries, round });
  return { isTaken, damaged, merged: entries };
};

/** Whether this is the name in storage of a key of the partition. */
export const isNameIn = (
  { digest, ring }: Pick<DeskParts, 'digest' | 'ring'>,
  partition: PartitionId,
  name: Uint8Array,
): boolean => {
  if (!isRecordKey(name) || ((name[0]! << 8) | name[1]!) !== partition) return false;
  const position = positionOf(digest.md5, keyOfRecordKey(name));
  return (
    hasBytesAt(name, POSITION_AT, position, position.length) &&
    partitionOf(position, ring.inForce.partitions) === partition
  );
};
