/** `coterie status`: the cluster as one node sees it. */
import { Option } from 'commander';
import type { Command } from 'commander';
import type { Client } from '../../client/index.ts';
import { counted } from '../../core/base/counted.ts';
import type { Status } from '../../index.ts';
import { cutLinkNotes, seenByAll } from '../../inspector/data/cut-links.ts';
import type { NodeSeenByAll } from '../../inspector/data/cut-links.ts';
import type { Verdict } from '../../inspector/data/records.ts';
import { NOT_ASKED, verdictOf } from '../../inspector/data/verdict.ts';
import { answered, askEveryNode, showing, shows, statusOf } from './operator.ts';
import type { OperatorFlags } from './operator.ts';
import { gatherSites, hasSites, siteTables, withSites } from './site-status.ts';
import type { StatusOfSites } from './site-status.ts';
import { waitUntilSafe } from './status-wait.ts';
import { durationIn } from '../shared/flag-values.ts';
import { byName, tableText } from '../shared/table.ts';

type StatusFlags = OperatorFlags & { readonly wait?: number | true };
type Judged = (Status | StatusOfSites) & { readonly verdict?: Verdict };

export const addStatusCommand = (program: Command): void => {
  shows(program.command('status'), 'status --url ws://127.0.0.1:7400 --watch')
    .description('show cluster membership and health, as seen by one node')
    .option('--every-node', 'combine what all nodes report, not only the node at --url')
    .addOption(
      new Option(
        '--wait [limit]',
        'wait until it is safe to stop one node, as in a rolling restart; the timeout is in seconds or a duration',
      )
        .argParser(durationIn('seconds'))
        .conflicts('watch'),
    )
    .action((flags: StatusFlags) =>
      flags.wait !== undefined
        ? waitUntilSafe(flags, flags.wait === true ? Infinity : 1000 * flags.wait)
        : showing(
            flags,
            flags.everyNode === true ? (client) => notedByAll(client, flags) : seenByOne,
            tableOf,
          ),
    );
};

const seenByOne = async (client: Client): Promise<Judged> => {
  const own = await statusOf(client);
  const status = hasSites(own) ? await gatherSites(client, own) : own;
  return { ...status, verdict: verdictOf(status) };
};

/** Only a node itself knows that it is being refilled, for example, or that its disk is full. */
const notedByAll = async (client: Client, flags: OperatorFlags): Promise<Judged> => {
  const status = await statusOf(client);
  const all = await askEveryNode(client, flags, statusOf);
  const ours = answered(all);
  const noted = new Set([status, ...ours].flatMap(({ notes }) => notes));
  // A node may be healthy for the others and out of reach from here, while it is being refilled.
  const silent = all.flatMap((each) =>
    'unreachable' in each ? [each.node + NOT_ASKED + each.unreachable] : [],
  );
  const found = [...silent, ...versionNotes(ours)];
  const notes = [...cutLinkNotes(ours), ...noted, ...found];
  const verdict = verdictOf(status, ours, found);
  const combined = { ...status, nodes: seenByAll(status, ours), notes, verdict };
  return hasSites(status) ? withSites(combined, ours) : combined;
};

const versionOf = ({ version = '0.1.0' }: Status): string => version;

export const versionNotes = (statuses: readonly Status[]): readonly string[] => {
  const groups = [...new Set(statuses.map(versionOf))].map((version) => {
    const ids = statuses.filter((each) => versionOf(each) === version).map(({ node }) => node);
    return `${version} (${someOf(ids)})`;
  });
  return groups.length > 1 ? [`the nodes run different versions: ${groups.join(', ')}`] : [];
};

/** Below a longer table, the nodes that are not healthy are named once more. */
const ROWS_AT_A_GLANCE = 16;
const NAMES_MAX = 10;

export const tableOf = (status: Judged): string => {
  const { headline, findings } = status.verdict ?? verdictOf(status);
  const isOfSites = 'replication' in status;
  const head = [
    ...(isOfSites ? ['SITE'] : []),
    'NODE',
    'STATE',
    'HEALTH',
    'ZONE',
    'WEIGHT',
    'PARTITIONS',
    'HINTS',
    'ADDRESS',
  ];
  const rows = status.nodes.map((node) => [
    ...(isOfSites ? [node.site] : []),
    node.id + (node.id === status.node ? ' *' : ''),
    node.state,
    healthText(node),
    node.zone,
    String(node.weight),
    String(node.partitions),
    // For the answering node the field is the total, which would count each hint a second time.
    node.id === status.node ? '-' : String(node.hints),
    node.address,
  ]);
  const copies = isOfSites ? `${status.sites.length} sites` : `N = ${status.n}`;
  const facts = `cluster ${status.cluster}, ${copies}, ${status.partitions} partitions; ${status.node} runs ${versionOf(status)}`;
  return [
    headline + caveatOf(status),
    facts,
    tableText(head, byName(rows, isOfSites ? 2 : 1)).trimEnd(),
    ...(rows.length > ROWS_AT_A_GLANCE ? [summaryOf(status)] : []),
    ...(isOfSites ? siteTables(status) : []),
    ...strongOf(status, isOfSites),
    ...hintsOf(status),
    ...watchesOf(status),
    ...memoryOf(status),
    ...backgroundOf(status),
    reapingOf(status),
    ...findings.map((note) => `note: ${note}`),
    '',
  ].join('\n');
};

const caveatOf = ({ node, nodes }: Status): string => {
  const wereAllAsked = nodes.every((each) => each.id === node || 'notHealthyFor' in each);
  return wereAllAsked ? '' : `, as far as ${node} knows`;
};

const summaryOf = ({ nodes }: Status): string => {
  const groups = (['healthy', 'suspect', 'down'] as const).flatMap((health) => {
    const ids = nodes.filter((node) => node.health === health).map(({ id }) => id);
    const names = health === 'healthy' ? '' : ` (${someOf(ids)})`;
    return ids.length === 0 ? [] : [`${ids.length} ${health}${names}`];
  });
  return `nodes: ${groups.join(', ')}`;
};

const someOf = (ids: readonly string[]): string => {
  const more = ids.length > NAMES_MAX ? ` and ${ids.length - NAMES_MAX} more` : '';
  return ids.slice(0, NAMES_MAX).join(', ') + more;
};

const healthText = ({ health, notHealthyFor = [] }: Partial<NodeSeenByAll>): string =>
  health === 'suspect' && notHealthyFor.length > 0
    ? `suspect (for ${someOf(notHealthyFor)})`
    : String(health);

const strongOf = ({ strong = [] }: Status, isOfSites: boolean): readonly string[] => {
  const texts = strong.map(
    ({ prefix, site, state }) =>
      prefix + (isOfSites ? ` in ${site}` : '') + (state === 'proposed' ? ' (being added)' : ''),
  );
  return texts.length === 0 ? [] : [`strong prefixes: ${someOf(texts)}`];
};

/** Explains the HINTS column while there are hints. */
const hintsOf = ({ node, nodes }: Status): readonly string[] => {
  const total = nodes.find(({ id }) => id === node)?.hints ?? 0;
  if (total === 0) return [];
  return [
    `hints: ${node} keeps ${counted(total, 'write')} to deliver; HINTS shows for which nodes`,
  ];
};

/** An earlier release does not tell of watches. */
const watchesOf = ({ node, watches }: Partial<Status>): readonly string[] =>
  watches === undefined || watches.open + watches.lost === 0
    ? []
    : [`watches at ${node}: ${watches.open} open; ${watches.lost} had to start over`];

const inMiB = (bytes: number): number => Math.round(bytes / 2 ** 20);

/** An earlier release does not tell of memory. */
const memoryOf = ({ node, memory }: Status): readonly string[] => {
  if (memory === undefined) return [];
  const { budgetBytes, residentBytes, uses, clientsBytesMax, cuts } = memory;
  const budget = budgetBytes === 0 ? '' : ` of ${inMiB(budgetBytes)}`;
  const parts = [
    `caches ${inMiB(uses.rowCache + uses.segmentCache)}`,
    `writes ${inMiB(uses.writeBuffer + uses.writeLog)}`,
    `peers ${inMiB(uses.peers)}`,
    `clients ${inMiB(uses.clients)} of ${inMiB(clientsBytesMax)}`,
  ].map((part) => `${part} MiB`);
  const cut = cuts === 0 ? '' : `; ${counted(cuts, 'client')} cut off`;
  return [`memory at ${node}: ${inMiB(residentBytes)}${budget} MiB (${parts.join(', ')})${cut}`];
};

const PRESSURE_TEXTS = {
  alone: 'no client sent a request',
  easy: 'requests met the target',
  close: 'requests here or at a peer neared the target',
  pressed: 'requests here or at a peer missed the target',
} as const;

/** How much time background work gets, and what for. */
const backgroundOf = ({ node, admission }: Status): readonly string[] => {
  const { readP99Ms, writeP99Ms, thresholdMs, pressure, slices, tasks } = admission;
  const waits = `read ${inMs(readP99Ms)}, write ${inMs(writeP99Ms)}, target ${thresholdMs} ms`;
  const head = ['TASK', 'TIME LIMIT', 'STEPS', 'WORKED', 'PAUSED'];
  const rows = tasks
    .filter(({ steps }) => steps > 0)
    .map((each) => [
      each.task + (each.active ? ' (active)' : ''),
      `${each.slices} %`,
      String(each.steps),
      inMs(each.workedMs),
      inMs(each.restedMs),
    ]);
  return [
    `latency at ${node} (p99, last minute): ${waits}`,
    `background work may use ${slices} % of the time (in the last seconds, ${PRESSURE_TEXTS[pressure]})`,
    ...(rows.length === 0 ? [] : [tableText(head, rows).trimEnd()]),
  ];
};

/** What became of deletes, and what holds up those that wait. */
const reapingOf = ({ reaping }: Status): string => {
  const { candidates, reaped, pruned, blockedBy, blockedForMs } = reaping;
  // Nodes send each other this reason and compare it, so it is reworded only here.
  const reason = blockedBy?.replace('it stands in for an owner', 'it holds a copy as a fallback');
  const blocked =
    reason === undefined ? '' : `; blocked for ${Math.round(blockedForMs / 1000)} s: ${reason}`;
  return `cleanup: ${counted(reaped, 'deleted key')} purged, ${counted(pruned, 'version list')} shortened, ${candidates} waiting${blocked}`;
};

const inMs = (ms: number | undefined): string => (ms === undefined ? '-' : `${ms.toFixed(1)} ms`);
