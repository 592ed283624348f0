/** The quorums of an operation, and the reasons to refuse it (RULES T1). */
import type { OperationCommand } from '../../../wire/operation-messages.ts';
import type { FailedReply } from '../../../wire/peer-messages.ts';
import { defaultsOf } from '../../requests/coordinator/prefix-defaults.ts';
import { quorumRefusal, reachRefusal } from '../../requests/coordinator/refusals.ts';
import type { Dependencies } from './dependencies.ts';

export type Quorums = Readonly<Record<'r' | 'w' | 'dw' | 'n', number>>;

export const quorumsOf = (
  { key, r, w, dw }: OperationCommand,
  { config, ring, prefixDefaults }: Dependencies,
): Quorums => {
  const n = ring.ownersOf(key).length;
  const defaults = defaultsOf(prefixDefaults, key);
  return {
    r: r ?? Math.min(defaults.r ?? config.defaultR, n),
    w: w ?? Math.min(defaults.w ?? config.defaultW, n),
    dw: dw ?? Math.min(defaults.dw ?? config.defaultDw, n),
    n,
  };
};

export const writeRefusal = (
  operation: OperationCommand,
  dependencies: Dependencies,
): FailedReply | undefined => {
  const { ring, sites } = dependencies;
  const { partition } = ring.placeOf(operation.key);
  const quorums = quorumsOf(operation, dependencies);
  const inReach = ring.readersIn(partition, 'anyone');
  return (
    quorumRefusal(quorums, quorums.n, false) ??
    reachRefusal(ring.ownersIn(partition), inReach, Math.max(quorums.w, quorums.dw)) ??
    sites.refusalOf(operation)
  );
};
