/** Compares what the nodes think of each other: only its two ends know that a link is cut. */
import type { NodeStatus, Status } from '../../node/runtime/telemetry/status.ts';
import { notesCoded } from './note-codes.ts';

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

/** The notes of `view` that say that the node at `address` and it do not share the secret. */
export const refusalNotes = (view: Status, address: string): readonly string[] =>
  notesCoded(view, 'peer-refused').filter((note) => note.startsWith(`${address} `));

const refusalAt = (view: Status | undefined, peer: string): 'TLS' | 'secret' | undefined => {
  if (view?.tlsRefusals.some(({ node }) => node === peer)) return 'TLS';
  // This runs for every pair of nodes, and most have no such note.
  if (view === undefined || notesCoded(view, 'peer-refused').length === 0) return undefined;
  const address = view.nodes.find(({ id }) => id === peer)?.address;
  return address !== undefined && refusalNotes(view, address).length > 0 ? 'secret' : undefined;
};

/** Returns which credentials keep two nodes from linking, if any do. */
export const refusalBetween = (
  a: string,
  b: string,
  views: readonly Status[],
): 'TLS' | 'secret' | undefined => {
  const [ofA, ofB] = [a, b].map((id) => views.find(({ node }) => node === id));
  const isShutOut = ofA && ofB && (ofA.shutOut || ofB.shutOut);
  return refusalAt(ofA, b) ?? refusalAt(ofB, a) ?? (isShutOut ? 'secret' : undefined);
};

/** A split of a large cluster cuts thousands of links. */
const LINK_NOTES_MAX = 20;

/**
 * A note for each pair of nodes that both answered, and of which one finds the other down. If it
 * finds a whole site down, the note is about the two sites. Refused credentials are no cut.
 */
export const cutLinkNotes = (views: readonly Status[]): readonly string[] => {
  const running = new Set(views.map(({ node }) => node));
  const pairs = views.flatMap(({ node, site: own, nodes }) => {
    const reached = new Set(
      nodes.filter(({ health }) => health !== 'down').map(({ site }) => site),
    );
    return nodes
      .filter(
        ({ id, health, state }) => running.has(id) && health === 'down' && state !== 'removed',
      )
      .filter(({ id }) => refusalBetween(node, id, views) === undefined)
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
      (pair) =>
        `the link between ${pair} is down, although both are running. Check the network between them.`,
    );
  const more = cut.length - notes.length;
  return more === 0 ? notes : [...notes, `${more} more links are down`];
};
