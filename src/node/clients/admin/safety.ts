/** Finds, in the statuses of all nodes, what makes it unsafe to stop one of them. */
import { counted } from '../../../core/base/counted.ts';
import type { BehindReport, Status } from '../../runtime/telemetry/status.ts';

/**
 * Returns a description of each obstacle, or an empty list if a node may be stopped now. If only the
 * node `stopped` is to be stopped, the hints for it are no obstacle.
 */
export const obstaclesAmong = (
  statuses: readonly Status[],
  stopped?: string,
): readonly string[] => {
  const obstacles = [
    ...statuses.flatMap((status) => obstaclesAt(status, stopped)),
    ...nodesBehind(statuses),
  ];
  if (obstacles.length > 0) return [...new Set(obstacles)];
  // A node that has missed a change reports no obstacle, so compare the nodes' views.
  const views = statuses.map((status) =>
    nodesIn(status)
      .map(({ id }) => id)
      .toSorted()
      .join(),
  );
  if (new Set(views).size !== 1) return ['the nodes do not agree on the members yet'];
  const digests = new Set(statuses.flatMap(({ votes }) => votes.digest ?? []));
  return digests.size > 1 ? ['the nodes do not agree on the acceptors of strong keys yet'] : [];
};

const obstaclesAt = (status: Status, stopped: string | undefined): readonly string[] => {
  const { node, nodes, incomplete, transfers, votes, tlsRefusals } = status;
  const { state = 'not a member', hints: kept = 0 } = nodes.find(({ id }) => id === node) ?? {};
  const hints = kept - (nodes.find(({ id }) => id === stopped && id !== node)?.hints ?? 0);
  const { missing, moving } = votes;
  const down = nodesIn(status).filter(({ health }) => health === 'down');
  const refused = (id: string): string | false => {
    const refusal = tlsRefusals.find((each) => each.node === id);
    return refusal !== undefined && `TLS refuses connections to ${id} (${refusal.reason})`;
  };
  return [
    state !== 'serving' && `${node} is ${state}`,
    refused(node),
    ...down.map(({ id }) => refused(id) || `${id} is down or unreachable`),
    incomplete > 0 && `${node} is rebuilding ${counted(incomplete, 'partition')}`,
    missing > 0 && `${node} cannot vote yet on the strong keys of ${counted(missing, 'partition')}`,
    transfers.moving + transfers.departing + moving > 0 && 'partitions are moving',
    hints > 0 && `${node} has ${counted(hints, 'hint')} to deliver`,
  ].filter((obstacle) => obstacle !== false);
};

/** A node whose disk is full cannot catch up, so it is not waited for (RULES C11). */
const nodesBehind = (statuses: readonly Status[]): readonly string[] => {
  const full = new Set(statuses.flatMap(({ node, diskFull }) => (diskFull ? [node] : [])));
  const reports = statuses.flatMap(({ behind }) => behind);
  const nodes = new Set(reports.map(({ node }) => node).filter((node) => !full.has(node)));
  return [...nodes].map((node) => {
    const about = reports.filter((each) => each.node === node);
    return `${node} has yet to catch up${sourcesText(about)}`;
  });
};

const SOURCES_NAMED = 3;

const sourcesText = (reports: readonly BehindReport[]): string => {
  if (reports.some(({ hasMissedWrites }) => hasMissedWrites)) return ' on writes that it missed';
  const sources = [...new Set(reports.flatMap((each) => each.sources))].toSorted();
  return ` with ${sources.length > SOURCES_NAMED ? `${sources.length} nodes` : sources.join(', ')}`;
};

const nodesIn = ({ nodes }: Status): Status['nodes'] =>
  nodes.filter(({ state }) => state !== 'removed');
