/** `coterie status`: the cluster as one node sees it. */
import type { Command } from 'commander';
import type { Client } from '../../client/index.ts';
import type { Status } from '../../index.ts';
import { cutLinkNotes, seenByAll } from './cut-links.ts';
import type { NodeSeenByAll } from './cut-links.ts';
import { answered, askEveryNode, showing, shows, statusOf } from './operator.ts';
import type { OperatorFlags } from './operator.ts';
import { byName, tableText } from '../shared/table.ts';

export const addStatusCommand = (program: Command): void => {
  shows(program.command('status'), 'status --url ws://127.0.0.1:7400 --watch')
    .description('nodes, their health, partitions and hints, as the asked node sees them')
    .option('--every-node', 'with the views and notes of all nodes, not only of the one of --url')
    .action((flags: OperatorFlags) =>
      showing(
        flags,
        flags.everyNode === true ? (client) => notedByAll(client, flags) : statusOf,
        tableOf,
      ),
    );
};

/** Only a node itself knows that it is being refilled, for example, or that its disk is full. */
const notedByAll = async (client: Client, flags: OperatorFlags): Promise<Status> => {
  const status = await statusOf(client);
  const all = await askEveryNode(client, flags, statusOf);
  const ours = answered(all);
  const noted = new Set([status, ...ours].flatMap(({ notes }) => notes));
  // A node may be healthy for the others and out of reach from here, while it is being refilled.
  const silent = all.flatMap((each) =>
    'unreachable' in each ? [`${each.node} could not be asked: ${each.unreachable}`] : [],
  );
  const notes = [...cutLinkNotes(ours), ...noted, ...silent];
  return { ...status, nodes: seenByAll(status, ours), notes };
};

const tableOf = (status: Status): string => {
  const head = ['NODE', 'STATE', 'HEALTH', 'ZONE', 'WEIGHT', 'PARTITIONS', 'HINTS', 'ADDRESS'];
  const rows = status.nodes.map((node) => [
    node.id + (node.id === status.node ? ' *' : ''),
    node.state,
    healthText(node),
    node.zone,
    String(node.weight),
    String(node.partitions),
    String(node.hints),
    node.address,
  ]);
  const facts = `cluster ${status.cluster}, N = ${status.n}, ${status.partitions} partitions`;
  return [
    facts,
    tableText(head, byName(rows)).trimEnd(),
    ...backgroundOf(status),
    reapingOf(status),
    ...status.notes.map((note) => `note: ${note}`),
    '',
  ].join('\n');
};

const healthText = ({ health, notHealthyFor = [] }: Partial<NodeSeenByAll>): string =>
  health === 'suspect' && notHealthyFor.length > 0
    ? `suspect (for ${notHealthyFor.join(', ')})`
    : String(health);

/** How much time background work gets, and what for. */
const backgroundOf = ({ node, admission }: Status): readonly string[] => {
  const { readP99Ms, writeP99Ms, thresholdMs, pressure, slices, tasks } = admission;
  const waits = `p99 read ${inMs(readP99Ms)}, write ${inMs(writeP99Ms)}, threshold ${thresholdMs} ms`;
  const head = ['BACKGROUND', 'SLICES', 'STEPS', 'WORKED', 'RESTED'];
  const rows = tasks
    .filter(({ steps }) => steps > 0)
    .map((each) => [
      each.task + (each.active ? ' *' : ''),
      String(each.slices),
      String(each.steps),
      inMs(each.workedMs),
      inMs(each.restedMs),
    ]);
  return [
    `background work of ${node}: ${slices} of 100 slices (${pressure}); ${waits}`,
    ...(rows.length === 0 ? [] : [tableText(head, rows).trimEnd()]),
  ];
};

/** What became of deletes, and what holds up those that wait. */
const reapingOf = ({ reaping }: Status): string => {
  const { candidates, reaped, pruned, blockedBy, blockedForMs } = reaping;
  const blocked =
    blockedBy === undefined ? '' : `; for ${Math.round(blockedForMs / 1000)} s: ${blockedBy}`;
  return `deletes: ${reaped} forgotten, ${pruned} records pruned, ${candidates} waiting${blocked}`;
};

const inMs = (ms: number | undefined): string => (ms === undefined ? '-' : `${ms.toFixed(1)} ms`);
