/** `coterie backup`: copies whole records out of a running cluster. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { Client } from '../../client/index.ts';
import { formatWith } from '../../core/backup/backup.ts';
import type { BackupFile, BackupManifest } from '../../core/backup/backup.ts';
import type { Status } from '../../index.ts';
import { partitionsIn } from './backup-files.ts';
import { refuseOccupied, writeBackup } from './backup-folder.ts';
import { print, withClient, withConnection } from '../data/data.ts';
import type { ConnectionFlags } from '../data/data.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';
import { filledSiteOf, nodesOfSite } from './asked-site.ts';
import { copyPartition } from './partition-copy.ts';
import type { PartitionCopy } from './partition-copy.ts';
import { closeAll, sourcesOf, statusAmong } from './sources.ts';
import type { Source } from './sources.ts';
import { backupOfStrong } from './strong-keys.ts';
import { bytesText } from '../../core/base/bytes-text.ts';
import { Progress } from '../shared/progress.ts';
import { printable } from '../shared/terminal.ts';
import { STRONG } from '../../core/ring/features.ts';

type BackupFlags = ConnectionFlags & { readonly partition?: string; readonly partial?: boolean };

/** What the manifest does not say of a backup. `skipped` names the nodes that were not read whole. */
type Run = {
  readonly dir: string;
  readonly site: string | undefined;
  readonly skipped: readonly string[];
};

/** How often to reread a partition that moves: its owners may change again meanwhile. */
const AGAIN_MAX = 16;
/** The time that the owners get to learn of a move before they are asked again. */
const AGAIN_AFTER_MS = 100;
/** How many partitions are copied at once, for each node and in all. Each holds a few pages. */
const AT_ONCE = { perNode: 3, max: 9 };

export const addBackupCommand = (program: Command): void => {
  withConnection(
    program.command('backup').argument('<dir>'),
    'backup /backups/monday --url ws://127.0.0.1:7400',
  )
    .description('copy every record of a running cluster into an empty folder')
    .option('--partition <list>', 'only these partitions, separated by commas')
    .option('--partial', 'finish even if so few replicas answer that some writes may be missing')
    .action((dir: string, flags: BackupFlags) =>
      withClient(flags, (client) => backUp(client, dir, flags)),
    );
};

const backUp = async (client: Client, dir: string, flags: BackupFlags): Promise<void> => {
  await refuseOccupied(dir);
  const site = await filledSiteOf(client);
  const strong = await backupOfStrong(client);
  const startedAt = new Date().toISOString();
  // Owners can be complete without a write that only a fallback and another owner took.
  const skipped = new Set<string>();
  const sourcesIn = async (status: Status): Promise<readonly Source[]> => {
    const found = await sourcesOf(client, flags, status);
    for (const { id } of nodesOfSite(status)) {
      if (!found.some(({ plan }) => plan.node === id)) skipped.add(id);
    }
    return found;
  };
  let sources = await sourcesIn(await statusAmong(client, []));
  try {
    const { partitions, cluster, n } = sources[0]!.plan;
    const wanted = partitionsIn(flags.partition, partitions);
    const manifest = await writeBackup(dir, async (work) => {
      const copier = new Copier(work, wanted, flags);
      while (!(await copier.copyFrom(sources))) {
        await sleep(AGAIN_AFTER_MS);
        const status = await statusAmong(client, sources);
        await closeAll(sources);
        sources = await sourcesIn(status);
      }
      const { files, features, silent } = copier;
      for (const id of silent) skipped.add(id);
      // An earlier release must not restore strong keys as plain ones.
      if (strong !== undefined) features.add(STRONG);
      return {
        ...formatWith([...features].sort()),
        ...(strong && { strong }),
        cluster,
        n,
        partitions,
        startedAt,
        finishedAt: new Date().toISOString(),
        nodes: [...new Set(files.flatMap((file) => file.sources))].sort(),
        files: files.toSorted((a, b) => a.partition - b.partition),
      };
    });
    report({ dir, site, skipped: [...skipped].sort() }, manifest, flags);
  } finally {
    await closeAll(sources);
  }
};

const report = (
  { dir, site, skipped }: Run,
  { files }: BackupManifest,
  { json }: BackupFlags,
): void => {
  const lacking = files.filter(({ complete }) => !complete).map(({ partition }) => partition);
  const records = files.reduce((sum, file) => sum + file.records, 0);
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  if (json === true) return print({ dir, site, records, bytes, incomplete: lacking, skipped });
  process.stdout.write(printable(`${records} records, ${bytesText(bytes)} in ${dir}\n`));
  if (site !== undefined) {
    process.stdout.write(
      `read from the site ${site}: writes that had not reached it yet are missing\n`,
    );
  }
  if (skipped.length > 0) {
    const line = `no answer from ${skipped.join(', ')}: writes that no other node holds are missing\n`;
    process.stdout.write(printable(line));
  }
  if (lacking.length > 0) process.stdout.write(`${lacking.length} partitions may lack writes\n`);
};

/** Copies several partitions at once, and again those that have moved. */
class Copier {
  readonly files: BackupFile[] = [];
  readonly features = new Set<string>();
  /** The nodes that stopped answering. */
  readonly silent = new Set<string>();
  readonly #dir: string;
  readonly #acceptsPartial: boolean;
  readonly #progress: Progress;
  /** The next partition is the last. */
  readonly #waiting: number[];
  readonly #rereads = new Map<number, number>();

  constructor(dir: string, wanted: readonly number[], { json, partial }: BackupFlags) {
    this.#dir = dir;
    this.#acceptsPartial = partial === true;
    this.#progress = new Progress('partitions', wanted.length, json !== true);
    this.#waiting = wanted.toReversed();
  }

  /** Returns false if it needs new sources to go on. Throws a failure if writes may be missing. */
  async copyFrom(all: readonly Source[]): Promise<boolean> {
    let answering = all;
    let isStopped = false;
    const work = async (): Promise<void> => {
      while (!isStopped && this.#waiting.length > 0) {
        const asked = answering;
        const copy = await this.#copy(this.#waiting.pop()!, asked);
        const { partition, complete } = copy.file;
        const rereads = this.#rereads.get(partition) ?? 0;
        // It may have moved to nodes that joined since, or that were silent for a while.
        if (!complete && (copy.hasMoved || asked.length < all.length) && rereads < AGAIN_MAX) {
          this.#rereads.set(partition, rereads + 1);
          this.#waiting.push(partition);
          this.#progress.step(-1);
          isStopped = true;
        } else this.#keep(copy);
        // If the others suffice, do not wait for silent nodes at every further partition.
        const others = answering.filter((each) => !copy.silent.includes(each));
        if (complete && others.length > 0) answering = others;
      }
    };
    const count = Math.min(AT_ONCE.max, AT_ONCE.perNode * all.length);
    const workers = Array.from({ length: count }, () => work().finally(() => (isStopped = true)));
    const ends = await Promise.allSettled(workers);
    this.#progress.clear();
    for (const end of ends) if (end.status === 'rejected') throw end.reason;
    if (this.#waiting.length === 0) this.#progress.end();
    return this.#waiting.length === 0;
  }

  async #copy(partition: number, sources: readonly Source[]): Promise<PartitionCopy> {
    let reached = 0;
    const copy = await copyPartition(this.#dir, partition, sources, (page) => {
      const { entries, records, reach = reached } = page;
      this.#progress.moved(entries.length, records);
      this.#progress.step(reach - reached);
      reached = reach;
    });
    this.#progress.step(1 - reached);
    return copy;
  }

  #keep({ file, features, silent }: PartitionCopy): void {
    if (!file.complete && !this.#acceptsPartial) {
      throw new CommandFailure(
        `too few owners of partition ${file.partition} answered with a complete copy, so writes may be missing and the backup was not finished; --partial accepts an incomplete backup`,
        EXIT.refused,
      );
    }
    this.files.push(file);
    for (const feature of features) this.features.add(feature);
    for (const { plan } of silent) this.silent.add(plan.node);
  }
}
