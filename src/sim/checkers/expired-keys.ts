/** Judges the removal of expired typed keys (RULES A18). */
import { removableSince } from '../../core/datatypes/expired.ts';
import { EMPTY_RECORD } from '../../core/record/record.ts';
import { demand } from '../runtime/invariants.ts';
import type { History } from '../world/history.ts';
import { keyOfLabel } from '../world/key-labels.ts';
import type { World } from '../world/world.ts';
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

/** Whether no owner holds content of `key` that has expired by `wallMs`. */
export const isSwept = (world: World, { name }: TypedKey, wallMs: number): boolean =>
  livingOwners(world, name).every(
    ({ node }) =>
      removableSince(node!.recordOf(keyOfLabel(name)) ?? EMPTY_RECORD, wallMs, 0) === undefined,
  );
