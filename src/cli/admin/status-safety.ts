/** Judges from the statuses of all nodes whether one more node may be stopped. */
import { majorityOf } from '../../core/strong/ballots.ts';
import type { Status } from '../../index.ts';
import { obstaclesAmong } from '../../node/clients/admin/safety.ts';
import { DEFAULT_CONFIG } from '../../node/runtime/config/config.ts';
import { answered, nodesIn } from './operator.ts';
import type { OfNode } from './operator.ts';

/** Why the site of the answering node cannot spare a node even when all is well, if so. */
export const whyNoneToSpare = (status: Status): string | undefined => {
  const { n, site, strong = [], quorums } = status;
  const { r, w } = quorums ?? { r: DEFAULT_CONFIG.defaultR, w: DEFAULT_CONFIG.defaultW };
  // A node that has just lost its disk does not know the members yet.
  if (status.nodes.find(({ id }) => id === status.node)?.state !== 'serving') return undefined;
  const members = nodesIn(status).filter(
    (node) => node.site === site && node.state !== 'leaving',
  ).length;
  const copies = Math.min(n, members);
  if (copies === 1)
    return members === 1 ? 'there is only one node' : 'each key has only one replica';
  if (strong.some((prefix) => prefix.site === site) && majorityOf(copies) === copies) {
    return 'strong keys need both of their 2 acceptors';
  }
  if (r >= copies) return `reads need all ${copies} replicas of a key (R = ${r})`;
  return Math.min(w, copies) >= members ? `writes need all ${members} nodes (W = ${w})` : undefined;
};

/** What has to pass before a node may be stopped, in words. The list is empty if that is safe now. */
export const obstaclesIn = (all: readonly OfNode<Status>[]): readonly string[] => [
  ...all.flatMap((each) =>
    'unreachable' in each ? [`${each.node} could not be asked: ${each.unreachable}`] : [],
  ),
  ...obstaclesAmong(answered(all)),
];

/** The nodes of an earlier release, which have strong keys but do not report their votes. */
export const withUnknownVotes = (statuses: readonly Status[]): readonly string[] =>
  statuses.flatMap(({ node, strong = [], votes }) => (strong.length > 0 && !votes ? [node] : []));

/** The nodes of an earlier release, which do not know whether they are behind. */
export const withUnknownCatchUp = (statuses: readonly Status[]): readonly string[] =>
  statuses.flatMap(({ node, behind }) => (behind === undefined ? [node] : []));

export const withFullDisks = (statuses: readonly Status[]): readonly string[] =>
  statuses.flatMap(({ node, diskFull }) => (diskFull === true ? [node] : []));
