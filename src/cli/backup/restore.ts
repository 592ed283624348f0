/** `coterie restore`: merges the records of a backup into a running cluster of any size. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { CoterieError } from '../../client/index.ts';
import type { Client } from '../../client/index.ts';
import type { BackupFile, BackupRow } from '../../core/backup/backup.ts';
import { partitionOf } from '../../core/ring/ring.ts';
import { positionOf } from '../../core/ring/position.ts';
import { nodeDigest } from '../../adapters/node-digest.ts';
import type { RingOwners } from '../../node/admin/operator-commands.ts';
import { filledSiteOf, nodesOfSite } from './asked-site.ts';
import { manifestOf, partitionsIn, readRecordsFile } from './backup-files.ts';
import { prepareStrongKeys } from './strong-keys.ts';
import { print, withClient, withConnection } from '../data/data.ts';
import type { ConnectionFlags } from '../data/data.ts';
import { CommandFailure, EXIT, usage } from '../shared/exit.ts';
import { reachNode } from '../admin/node-clients.ts';
import { ask, statusOf } from '../admin/operator.ts';
import { Progress } from '../shared/progress.ts';
import { ownersOf } from '../admin/ring.ts';
import { itemOfKey } from '../../client/calls/inputs.ts';

type RestoreFlags = ConnectionFlags & { readonly partition?: string };

export const addRestoreCommand = (program: Command): void => {
  withConnection(
    program.command('restore').argument('<dir>'),
    'verify /backups/monday && coterie restore /backups/monday',
  )
    .description('merge a backup into a running cluster of any size')
    .option('--partition <list>', 'only these partitions of the backup, separated by commas')
    .action((dir: string, flags: RestoreFlags) =>
      withClient(flags, (client) => restore(client, dir, flags)),
    );
};

const BATCH_ROWS = 500;
const BATCH_BYTES = 512 * 1024;

const restore = async (client: Client, dir: string, flags: RestoreFlags): Promise<void> => {
  const manifest = await manifestOf(dir);
  const wanted = new Set(partitionsIn(flags.partition, manifest.partitions));
  const files = manifest.files.filter(({ partition }) => wanted.has(partition));
  if (flags.partition !== undefined) {
    const held = new Set(files.map(({ partition }) => partition));
    const lacking = [...wanted].find((partition) => !held.has(partition));
    if (lacking !== undefined) throw usage(`--partition: the backup does not hold ${lacking}`);
  }
  const total = files.reduce((sum, { records }) => sum + records, 0);
  const site = await filledSiteOf(client);
  const ring = await ownersOf(client);
  const hasStrong = await prepareStrongKeys(client, flags, manifest.strong);
  const { features } = manifest;
  if (features !== undefined) await ask(client, 'features.require', { features });
  const clients = await clientsOfTakers(client, flags);
  const takers: Takers = { clients, silent: new Set() };
  const progress = new Progress('records', total, flags.json !== true);
  const findings: string[] = [];
  try {
    // A node may store such records only once the enabling event is on its own disk (RULES B6).
    for (const each of features === undefined ? [] : clients.values()) {
      await ask(each, 'features.require', { features });
    }
    for (const file of files) {
      try {
        await restoreFile(dir, file, ring, takers, progress);
      } catch (error) {
        if (!(error instanceof CommandFailure)) throw error;
        // Whoever needs a backup may have no other: take all that is sound.
        findings.push(error.message);
      }
    }
    progress.end();
    if (flags.json === true) {
      print({ dir, site, records: progress.done, damaged: findings.length, findings });
    } else {
      const lacking = findings.length === 0 ? '' : ` of ${total}`;
      const [where, others] =
        site === undefined ? ['', 'replicas'] : [` into the site ${site}`, 'replicas and sites'];
      const lines = [
        `${progress.done}${lacking} records merged${where}; the other ${others} receive them in the background`,
        ...(hasStrong ? ['strong keys were written only where they had no value'] : []),
        ...findings.map((finding) => `damaged: ${finding}`),
      ];
      process.stdout.write(`${lines.join('\n')}\n`);
    }
    if (findings.length > 0) throw new CommandFailure('', EXIT.notFound);
  } catch (error) {
    if (!(error instanceof CoterieError)) throw error;
    const merged = `${progress.done} of ${total} records merged; run it again`;
    const details = { ...error.details, outcome: 'unknown' };
    throw new CoterieError(error.code, `${merged}: ${error.message}`, details);
  } finally {
    await Promise.all([...clients.values()].map((each) => each.close('now')));
  }
};

/** A client of each node of the site that stays in the cluster and answers. */
const clientsOfTakers = async (
  client: Client,
  flags: RestoreFlags,
): Promise<ReadonlyMap<string, Client>> => {
  const status = await statusOf(client);
  const found = await Promise.all(
    nodesOfSite(status)
      .filter(({ health, state }) => health !== 'down' && state !== 'leaving')
      .map(async (node) => {
        const reached = await reachNode(client, flags, status.cluster, node);
        return 'client' in reached ? [[node.id, reached.client] as const] : [];
      }),
  );
  const clients = new Map(found.flat());
  if (clients.size === 0) throw new CommandFailure('no node answered', EXIT.refused);
  return clients;
};

/** Merges all entries up to the first damaged one, and then throws a failure that locates it. */
const restoreFile = async (
  dir: string,
  { file, records }: BackupFile,
  ring: RingOwners,
  takers: Takers,
  progress: Progress,
): Promise<void> => {
  let batches = new Map<string, Batch>();
  let found = 0;
  try {
    for await (const row of readRecordsFile(join(dir, file))) {
      found += 1;
      const partition = partitionOf(positionOf(nodeDigest.md5, row.key), ring.partitions);
      const { owners } = ring.owners[partition]!;
      if (row.record.length > BATCH_BYTES) {
        await patiently(takers, owners, (to) => sendInParts(to, row));
        progress.moved(row.record.length);
        progress.step(1);
        continue;
      }
      const taker = takerOf(takers, owners);
      const batch = batches.get(taker) ?? { owners, rows: [], bytes: 0 };
      batches.set(taker, batch);
      batch.rows.push(row);
      batch.bytes += row.record.length;
      if (batch.rows.length < BATCH_ROWS && batch.bytes < BATCH_BYTES) continue;
      const full = batches;
      batches = new Map();
      await sendAll(full, takers, progress);
    }
  } catch (error) {
    if (error instanceof CommandFailure) await sendAll(batches, takers, progress);
    throw error;
  }
  await sendAll(batches, takers, progress);
  // Checksums cover single entries, so a file that lacks some seems sound to its end.
  if (found !== records) {
    const what = `${found} records, the manifest says ${records}`;
    throw new CommandFailure(`${join(dir, file)}: ${what}`, EXIT.refused);
  }
};

/** Silent nodes are skipped, until all are silent. */
type Takers = { readonly clients: ReadonlyMap<string, Client>; readonly silent: Set<string> };

/** An owner that answers, or else any node, which keeps the records as hints for the owners. */
const takerOf = ({ clients, silent }: Takers, owners: readonly string[]): string => {
  const answers = (id: string): boolean => clients.has(id) && !silent.has(id);
  return owners.find(answers) ?? [...clients.keys()].find(answers)!;
};

/** `owners` are those of its first row. */
type Batch = { readonly owners: readonly string[]; readonly rows: BackupRow[]; bytes: number };

const sendAll = async (
  batches: ReadonlyMap<string, Batch>,
  takers: Takers,
  progress: Progress,
): Promise<void> => {
  await Promise.all(
    [...batches.values()].map(async ({ owners, rows, bytes }) => {
      const args = { rows: rows.map(({ key, record }) => [itemOfKey(key), record]) };
      await patiently(takers, owners, (to) => ask(to, 'restore.write', args));
      progress.moved(bytes);
      progress.step(rows.length);
    }),
  );
};

/** Sends a record that is too large for one frame. */
const sendInParts = async (client: Client, { key, record }: BackupRow): Promise<void> => {
  const of = record.length;
  for (let at = 0; at < of;) {
    const bytes = record.subarray(at, at + BATCH_BYTES);
    const args = { key: itemOfKey(key), of, at, bytes };
    // The node says where to go on: it may have forgotten a piece, or received one twice.
    at = (await ask<{ readonly have: number }>(client, 'restore.part', args)).have;
  }
};

/**
 * Sends through one node and, if it falls silent, through the next: what both received merges. If a
 * node's hint store is full, waits while the others catch up.
 */
const patiently = async (
  takers: Takers,
  owners: readonly string[],
  send: (to: Client) => Promise<unknown>,
): Promise<void> => {
  const { clients, silent } = takers;
  for (let full = 0, silences = 0; ;) {
    const taker = takerOf(takers, owners);
    try {
      await send(clients.get(taker)!);
      return;
    } catch (error) {
      const code = error instanceof CoterieError ? error.code : '';
      if (code === 'OVERLOADED') full += 1;
      else if (SILENT.has(code)) silences += 1;
      else throw error;
      if (full === OVERLOADED_ROUNDS_MAX || silences === SILENCES_MAX) throw error;
      if (code !== 'OVERLOADED') silent.add(taker);
      if (silent.size === clients.size) silent.clear();
      await sleep(1000);
    }
  }
};

const OVERLOADED_ROUNDS_MAX = 600;
/** For one batch; most last as long as an operation may. */
const SILENCES_MAX = 5;
const SILENT: ReadonlySet<string> = new Set([
  'UNREACHABLE',
  'CONNECTION_LOST',
  'GOING_AWAY',
  'NOT_READY',
  'TIMEOUT',
]);
