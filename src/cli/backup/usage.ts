/** `coterie usage`: what fills the disks of a cluster, or a backup. */
import type { Command } from 'commander';
import { nodeDigest } from '../../adapters/node-digest.ts';
import type { Client } from '../../client/index.ts';
import { bytesText } from '../../core/base/bytes-text.ts';
import { counted } from '../../core/base/counted.ts';
import { showKey } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { shownKey } from '../../node/runtime/telemetry/shown-keys.ts';
import { countUpTo, usage } from '../shared/exit.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { Progress } from '../shared/progress.ts';
import { byName, tableText } from '../shared/table.ts';
import { note, print } from '../shared/terminal.ts';
import { filledSiteOf } from './asked-site.ts';
import { manifestOf, noteGaps } from './backup-files.ts';
import { accessThrough } from './cluster-access.ts';
import { ownerRows } from './owner-rows.ts';
import { Selection, readSelected, withSelection } from './selection.ts';
import type { SelectionFlags } from './selection.ts';
import { Sources } from './sources.ts';
import { UsageTally, addTo, noSums } from './usage-tally.ts';
import type { Ranking, Sums } from './usage-tally.ts';

type Flags = (ConnectionFlags & SelectionFlags) & {
  readonly depth: number;
  readonly many: number;
  readonly everyNode?: boolean;
};

type Named = Sums & { readonly name: string };

export const addUsageCommand = (program: Command): void => {
  const command = program
    .command('usage')
    .argument('[dir]', 'analyse this backup instead of the cluster');
  withSelection(withConnection(command, 'usage --prefix cache: --depth 2'))
    .description(
      'scan every record, and show key counts and sizes by prefix, and the largest keys and groups',
    )
    .option(
      '--depth <count>',
      'number of prefix components to group by, each ending in : or /',
      countUpTo(16),
      1,
    )
    .option('--many <count>', 'number of rows per table, up to 1000', countUpTo(1000), 10)
    .option('--every-node', 'also show how much data each node owns')
    .action((dir: string | undefined, flags: Flags) =>
      dir === undefined
        ? withClient(flags, (client) => ofCluster(client, flags))
        : ofBackup(dir, flags),
    );
};

const ofCluster = async (client: Client, flags: Flags): Promise<void> => {
  const selection = new Selection(flags);
  const tally = new UsageTally(flags, Date.now());
  await filledSiteOf(client);
  const access = accessThrough(client, flags);
  const sources = new Sources(access, note);
  await sources.open();
  const plans = sources.all.map(({ plan }) => plan);
  const byPartition = Array.from({ length: plans[0]!.partitions }, noSums);
  const progress = new Progress('partitions', byPartition.length, flags.json !== true);
  try {
    for (const [partition, sums] of byPartition.entries()) {
      for await (const rows of ownerRows(sources, partition, access.clock)) {
        for (const row of rows) if (selection.has(row.key)) addTo(sums, tally.add(row));
        progress.moved(0, rows.length);
      }
      progress.step();
    }
  } finally {
    progress.end();
    await sources.close();
  }
  const nodes = plans.map(({ node, owned }) =>
    named(
      node,
      owned.reduce((sums, partition) => addTo(sums, byPartition[partition]!), noSums()),
    ),
  );
  const isHashed = plans.some(({ logKeys }) => logKeys === 'hashed');
  report(tally, flags, isHashed ? hashed : showKey, flags.everyNode === true ? nodes : undefined);
};

const ofBackup = async (dir: string, flags: Flags): Promise<void> => {
  if (flags.everyNode === true) throw usage('--every-node needs a cluster, not a backup');
  const selection = new Selection(flags);
  const tally = new UsageTally(flags, Date.now());
  const manifest = await manifestOf(dir);
  noteGaps(manifest);
  const files = selection.filesIn(manifest);
  const total = files.reduce((sum, { records }) => sum + records, 0);
  const progress = new Progress('records', total, flags.json !== true);
  try {
    for (const file of files) {
      for await (const { rows, read } of readSelected(dir, file, selection)) {
        for (const row of rows) tally.add(row);
        progress.step(read);
      }
    }
  } finally {
    progress.end();
  }
  report(tally, flags, showKey);
};

const hashed = (key: Key): string => (key === '' ? '' : shownKey(key, 'hashed', nodeDigest));

const named = (name: string, sums: Sums): Named => ({ name, ...sums });

const report = (
  tally: UsageTally,
  { many, json }: Flags,
  show: (key: Key) => string,
  nodes?: readonly Named[],
): void => {
  const largest = (ranking: Ranking): Named[] =>
    ranking.keepLargest(many).map(([key, sums]) => named(show(key), sums));
  const [prefixes, keys, groups] = [
    largest(tally.prefixes),
    largest(tally.keys),
    largest(tally.groups),
  ];
  const [{ total }, { other }] = [tally, tally.prefixes];
  if (json === true) return print({ total, prefixes, other, keys, groups, nodes });
  if (other.keys + other.deadKeys > 0) prefixes.push(named('(other)', other));
  const sizes = keys.map(({ name, bytes, deadBytes }) => [
    name,
    deadBytes > 0 ? `${bytesText(deadBytes)}, dead` : bytesText(bytes),
  ]);
  process.stdout.write(
    `${counted(total.keys, 'key')}, ${bytesText(total.bytes)}; ${total.deadKeys} dead, ${bytesText(total.deadBytes)}\n` +
      section(['PREFIX', 'KEYS', ...SUMS_HEAD], prefixes.map(cellsOf)) +
      section(['LARGEST KEYS', 'BYTES'], sizes) +
      section(['LARGEST GROUPS', 'ROWS', ...SUMS_HEAD], groups.map(cellsOf)) +
      section(['NODE', 'KEYS', ...SUMS_HEAD], byName(nodes?.map(cellsOf) ?? [])),
  );
};

const SUMS_HEAD = ['BYTES', 'DEAD', 'DEAD BYTES'];

const cellsOf = ({ name, keys, bytes, deadKeys, deadBytes }: Named): readonly string[] => [
  name || '(none)',
  String(keys),
  bytesText(bytes),
  String(deadKeys),
  bytesText(deadBytes),
];

const section: typeof tableText = (head, rows) =>
  rows.length === 0 ? '' : `\n${tableText(head, rows)}`;
