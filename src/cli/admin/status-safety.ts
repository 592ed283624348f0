/** Judges from the statuses of all nodes whether one more node may be stopped. */
import { majorityOf } from '../../core/strong/ballots.ts';
import type { Status } from '../../index.ts';
import { DEFAULT_CONFIG } from '../../node/config/config.ts';
import { counted } from '../shared/counted.ts';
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
  if (copies === 1) return members === 1 ? 'there is only one' : 'each key has only one copy';
  if (strong.some((prefix) => prefix.site === site) && majorityOf(copies) === copies) {
    return 'strong keys need both of their 2 acceptors';
  }
  if (r >= copies) return `reads need all ${copies} copies of a key (R = ${r})`;
  return Math.min(w, copies) >= members ? `writes need all ${members} nodes (W = ${w})` : undefined;
};

/** What has to pass before a node may be stopped, in words. The list is empty if that is safe now. */
export const obstaclesIn = (all: readonly OfNode<Status>[]): readonly string[] => {
  const statuses = answered(all);
  const obstacles = all.flatMap((each) =>
    'unreachable' in each ? [`${each.node} could not be asked: ${each.unreachable}`] : [],
  );
  obstacles.push(...statuses.flatMap(obstaclesAt));
  if (obstacles.length > 0) return [...new Set(obstacles)];
  // A node that has missed a change finds nothing wrong with itself.
  const views = statuses.map((status) =>
    nodesIn(status)
      .map(({ id }) => id)
      .toSorted()
      .join(),
  );
  if (new Set(views).size !== 1) return ['the nodes do not agree on the members yet'];
  const digests = new Set(statuses.flatMap(({ votes }) => votes?.digest ?? []));
  return digests.size > 1 ? ['the nodes do not agree on the acceptors of strong keys yet'] : [];
};

const obstaclesAt = (status: Status): readonly string[] => {
  const { node, nodes, incomplete, transfers, votes, tlsRefusals = [] } = status;
  const { state = 'no member', hints = 0 } = nodes.find(({ id }) => id === node) ?? {};
  const { missing = 0, moving = 0 } = votes ?? {};
  const down = nodesIn(status).filter(({ health }) => health === 'down');
  const refused = (id: string): string | false => {
    const refusal = tlsRefusals.find((each) => each.node === id);
    return refusal !== undefined && `TLS refuses connections to ${id} (${refusal.reason})`;
  };
  return [
    state !== 'serving' && `${node} is ${state}`,
    refused(node),
    ...down.map(({ id }) => refused(id) || `${id} is down for some nodes`),
    incomplete > 0 && `${node} is rebuilding ${counted(incomplete, 'partition')}`,
    missing > 0 && `${node} has no vote on the strong keys of ${counted(missing, 'partition')}`,
    transfers.moving + transfers.departing + moving > 0 && 'partitions are moving',
    hints > 0 && `${node} has ${counted(hints, 'hint')} to deliver`,
  ].filter((obstacle) => obstacle !== false);
};

/** The nodes of an earlier release, which have strong keys but do not report their votes. */
export const withUnknownVotes = (statuses: readonly Status[]): readonly string[] =>
  statuses.flatMap(({ node, strong = [], votes }) => (strong.length > 0 && !votes ? [node] : []));
