/** The quorums of an operation, and the reasons to refuse it before it is queued. */
import type { OperationCommand } from '../../wire/operation-messages.ts';
import type { FailedReply } from '../../wire/peer-messages.ts';
import type { Config } from '../config/config.ts';
import { defaultsOf } from '../coordinator/prefix-defaults.ts';
import type { PrefixDefaults } from '../coordinator/prefix-defaults.ts';
import { quorumRefusal, reachRefusal } from '../coordinator/refusals.ts';
import type { OtherSites } from '../coordinator/router.ts';
import type { RingView } from '../ring/ring-view.ts';

export type TermsDependencies = {
  readonly config: Config;
  readonly ring: RingView;
  readonly sites: OtherSites;
  readonly prefixDefaults: PrefixDefaults;
};

export type Quorums = Readonly<Record<'r' | 'w' | 'dw' | 'n', number>>;

export const quorumsOf = (
  { key, r, w, dw }: OperationCommand,
  { config, ring, prefixDefaults }: TermsDependencies,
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
  dependencies: TermsDependencies,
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
