/** Picks one finding for each node that is not healthy, from all that the nodes say about it. */
import { listed } from '../../core/base/listed.ts';
import type { NodeStatus, Status } from '../../node/runtime/telemetry/status.ts';
import { refusalBetween } from './cut-links.ts';
import { notesCoded } from './note-codes.ts';

/** In a note, this follows the id of a node that did not answer the command. */
export const NOT_ASKED = ' could not be asked: ';

type Losses = {
  readonly findings: readonly string[];
  /** Notes that only say the same again. */
  readonly repeats: readonly string[];
};

/** `lost` are nodes of `status`, and `notes` are those of `views` and of the caller. */
export const lossesOf = (
  lost: readonly NodeStatus[],
  status: Status,
  views: readonly Status[],
  notes: readonly string[],
): Losses => {
  const forming = notesCoded(status, 'cluster-forming');
  const waits = views.flatMap((view) => notesCoded(view, 'waits-for-node'));
  const findings = [...forming];
  // Another founder may have met other nodes so far.
  const repeats =
    forming.length > 0 ? views.flatMap((view) => notesCoded(view, 'cluster-forming')) : [];
  const unexplained: NodeStatus[] = [];
  for (const node of lost) {
    const { id, address } = node;
    const about = [
      ...waits.filter((note) => note.startsWith(`${id} `)),
      ...notes.filter((note) => note.startsWith(id + NOT_ASKED)),
    ];
    repeats.push(...about);
    if (forming.length > 0 && address === '') continue;
    if (about[0] !== undefined) findings.push(about[0]);
    else if (!isRunning(node, status, views)) unexplained.push(node);
  }
  findings.push(...silenceOf(unexplained, status.node));
  return { findings, repeats: repeats.filter((note) => !findings.includes(note)) };
};

/** Then a finding about credentials or a link explains the loss. */
const isRunning = ({ id, health }: NodeStatus, status: Status, views: readonly Status[]): boolean =>
  status.shutOut ||
  refusalBetween(status.node, id, views) !== undefined ||
  (health === 'down' && views.some(({ node }) => node === id));

const silenceOf = (nodes: readonly NodeStatus[], observer: string): readonly string[] => {
  const down = nodes.flatMap(({ id, health }) => (health === 'down' ? id : []));
  const suspect = nodes.flatMap(({ id, health }) => (health === 'down' ? [] : id));
  const [are, them] = down.length === 1 ? ['is', 'it'] : ['are', 'them'];
  return [
    down.length > 0 &&
      `${listed(down)} ${are} down or unreachable from ${observer}. Start ${them}, or check the network.`,
    suspect.length > 0 &&
      `${listed(suspect)} ${suspect.length === 1 ? 'has' : 'have'} stopped answering ${observer}. Check for a paused process, overload or a network fault.`,
  ].filter((finding) => finding !== false);
};
