/**
 * Decides which nodes a round must hear before it builds on a key that looks expired (RULES T1).
 */
import type { NodeId } from '../../../core/base/ids.ts';
import { isReadOnly } from '../../../core/datatypes/operation.ts';
import { isPlainSet } from '../../../core/datatypes/stamped-set.ts';
import type { Dependencies } from './dependencies.ts';
import { quorumsOf } from './operation-terms.ts';
import type { Waiting } from './round.ts';

/** Returns the other nodes that a write would go to: reachable owners, and fallbacks. */
export const renewalHoldersOf = (
  round: readonly Waiting[],
  dependencies: Dependencies,
): readonly NodeId[] => {
  if (round.every((it) => isPlainSet(it.operation) || isReadOnly(it.operation))) return [];
  const { self, ring } = dependencies;
  const { operation } = round[0]!;
  const { r, w, n } = quorumsOf(operation, dependencies);
  const usualW = quorumsOf({ ...operation, w: undefined }, dependencies).w;
  // Without fallbacks, every read quorum has an owner that acknowledged the renewal.
  if (ring.nodesOfSite().length <= n && r + Math.min(w, usualW) > n) return [];
  const { slots } = ring.writePlanIn(ring.placeOf(operation.key).partition);
  return slots.flatMap(({ asked }) => asked).filter((node) => node !== self);
};
