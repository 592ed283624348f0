/** Compares what the nodes think of each other: only its two ends know that a link is cut. */
import type { NodeStatus, Status } from '../../index.ts';

export type NodeSeenByAll = NodeStatus & {
  /** The nodes that answered, and do not find this one healthy. */
  readonly notHealthyFor: readonly string[];
};

/** The nodes of `status`. One that is healthy there, but not in all of `views`, is `suspect`. */
export const seenByAll = (status: Status, views: readonly Status[]): readonly NodeSeenByAll[] =>
  status.nodes.map((node) => {
    const doubts = ({ nodes }: Status): boolean =>
      nodes.some(({ id, health }) => id === node.id && health !== 'healthy');
    const notHealthyFor = [...new Set(views.filter(doubts).map((view) => view.node))].sort();
    const isDisputed = node.health === 'healthy' && notHealthyFor.length > 0;
    return { ...node, health: isDisputed ? 'suspect' : node.health, notHealthyFor };
  });

/** A split of a large cluster cuts thousands of links. */
const LINK_NOTES_MAX = 20;

/**
 * A note for each pair of nodes that both answered, and of which one finds the other down. If it
 * finds a whole site down, the note is about the two sites. Nodes report a refusal by TLS themselves.
 */
export const cutLinkNotes = (views: readonly Status[]): readonly string[] => {
  const running = new Set(views.map(({ node }) => node));
  const refuses = (from: string, to: string): boolean =>
    views.some(
      ({ node, tlsRefusals = [] }) => node === from && tlsRefusals.some((each) => each.node === to),
    );
  const pairs = views.flatMap(({ node, site: own, nodes }) => {
    const reached = new Set(
      nodes.filter(({ health }) => health !== 'down').map(({ site }) => site),
    );
    return nodes
      .filter(
        ({ id, health, state }) => running.has(id) && health === 'down' && state !== 'removed',
      )
      .filter(({ id }) => !refuses(node, id) && !refuses(id, node))
      .map(({ id, site }) =>
        reached.has(site)
          ? [node, id].sort().join(' and ')
          : `the sites ${[own, site].sort().join(' and ')}`,
      );
  });
  const cut = [...new Set(pairs)].sort();
  const notes = cut
    .slice(0, LINK_NOTES_MAX)
    .map(
      (pair) => `the link between ${pair} is down, though both run: check the network between them`,
    );
  const more = cut.length - notes.length;
  return more === 0 ? notes : [...notes, `${more} more links are down`];
};
