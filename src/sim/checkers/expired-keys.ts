/** Judges the expiries of typed keys, and the removal of expired ones (RULES A18, T5). */
import { contentTypeOf, expiryOf } from '../../core/datatypes/content.ts';
import { removableSince } from '../../core/datatypes/expired.ts';
import { stateOf } from '../../core/datatypes/record-state.ts';
import { isDeleted } from '../../core/datatypes/typed-writes.ts';
import { EMPTY_RECORD } from '../../core/record/record.ts';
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

/** Call when `host` has stored a record of `key`. Throws InvariantBroken. */
export const checkMergedExpiry = ({ id, node, clock }: Host, { name }: TypedKey): void => {
  const record = node?.recordOf(keyOfLabel(name)) ?? EMPTY_RECORD;
  const undeleted = record.siblings.filter((it) => it.value !== 'tombstone' && !isDeleted(it));
  if (record.siblings.length < 2 || undeleted.some((it) => it.expiresAt === undefined)) return;
  const state = stateOf(record, clock.wallMs(), node!.segmentsOf(keyOfLabel(name)));
  demand(
    expiryOf(state) !== Infinity || contentTypeOf(state, clock.wallMs()) === 'none',
    'expiries survive a merge',
    name,
    () => `the ${record.siblings.length} siblings at ${id} merge into a key that never expires`,
  );
};

/** Whether no owner holds content of `key` that has expired by `wallMs`. */
export const isSwept = (world: World, { name }: TypedKey, wallMs: number): boolean =>
  livingOwners(world, name).every(
    ({ node }) =>
      removableSince(node!.recordOf(keyOfLabel(name)) ?? EMPTY_RECORD, wallMs, 0) === undefined,
  );
