/** Judges the expiries of typed keys, and the removal of expired ones (RULES A18, T5). */
import { contentTypeOf, expiryOf } from '../../core/datatypes/content.ts';
import { removableSince } from '../../core/datatypes/expired.ts';
import { stateOf } from '../../core/datatypes/record-state.ts';
import { orMissing } from '../../core/datatypes/segments/segment.ts';
import type { SegmentSource } from '../../core/datatypes/segments/segment.ts';
import { isDeleted } from '../../core/datatypes/typed-writes.ts';
import { EMPTY_RECORD, UNLIMITED, merge } from '../../core/record/record.ts';
import type { RecordOfKey } from '../../core/record/record.ts';
import { demand } from '../runtime/invariants.ts';
import type { History } from '../world/history.ts';
import { keyOfLabel } from '../world/key-labels.ts';
import type { Host, World } from '../world/world.ts';
import { livingOwners } from './checks.ts';
import type { Change, TypedKey } from './typed-keys.ts';

/** Call when a sweep deletes `key`, if no fault moves clocks. Throws InvariantBroken. */
export const checkRemoval = ({ name, changes }: TypedKey, w: number, history: History): void => {
  const mayUndo = (other: Change, renewal: Change): boolean =>
    ['expire', 'delete', 'set'].includes(other.kind) &&
    other.outcome !== 'refused' &&
    other.beginByMs >= renewal.startedMs;
  const renewal = changes.find(
    (it) =>
      it.kind === 'touch' &&
      (it.saw?.added.length ?? 0) > 0 &&
      it.durable.length >= w &&
      !history.isForgiven({ ...it, acks: it.durable }) &&
      !changes.some((other) => mayUndo(other, it)),
  );
  demand(renewal === undefined, 'renewed keys stay', name, () => `#${renewal?.id} renewed it`);
};

/** Merges any two records that a key has had, since a hint or a repair could bring them together. */
export class MergedExpiries {
  /** By the name of the key, and then by the put ids of the siblings. */
  readonly #records = new Map<string, Map<string, RecordOfKey>>();

  /** Call when `host` has stored a record of the key `name`. Throws InvariantBroken. */
  stored({ node, clock }: Host, name: string): void {
    const key = keyOfLabel(name);
    const record = node?.recordOf(key) ?? EMPTY_RECORD;
    const records = this.#records.get(name) ?? new Map([['', EMPTY_RECORD]]);
    const id = record.siblings.map(({ putId }) => putId).join();
    if (records.has(id)) return;
    for (const earlier of records.values()) {
      const merged = merge(earlier, record, UNLIMITED);
      // The segments of an earlier record may be gone.
      const isLost = orMissing(() => losesExpiry(merged, clock.wallMs(), node!.segmentsOf(key)));
      const what = (): string => `${merged.siblings.length} siblings that expire never would`;
      demand(isLost !== true, 'expiries survive a merge', name, what);
    }
    this.#records.set(name, records.set(id, record));
  }
}

const losesExpiry = (record: RecordOfKey, nowMs: number, source: SegmentSource): boolean => {
  const undeleted = record.siblings.filter((it) => it.value !== 'tombstone' && !isDeleted(it));
  if (record.siblings.length < 2 || undeleted.some((it) => it.expiresAt === undefined))
    return false;
  const state = stateOf(record, nowMs, source);
  return expiryOf(state) === Infinity && contentTypeOf(state, nowMs) !== 'none';
};

/** Whether no owner holds content of `key` that has expired by `wallMs`. */
export const isSwept = (world: World, { name }: TypedKey, wallMs: number): boolean =>
  livingOwners(world, name).every(
    ({ node }) =>
      removableSince(node!.recordOf(keyOfLabel(name)) ?? EMPTY_RECORD, wallMs, 0) === undefined,
  );
