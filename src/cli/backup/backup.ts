/** `coterie backup`: copies whole records out of a running cluster. */
import type { Command } from 'commander';
import type { Client } from '../../client/index.ts';
import { formatWith } from '../../core/backup/backup.ts';
import type { BackupManifest } from '../../core/backup/backup.ts';
import { partitionsIn } from './backup-files.ts';
import { refuseOccupied, writeBackup } from './backup-folder.ts';
import { filledSiteOf } from './asked-site.ts';
import { accessThrough } from './cluster-access.ts';
import { Copier } from './copier.ts';
import { recordFilesIn } from './records-writer.ts';
import { Sources } from './sources.ts';
import { backupOfStrong } from './strong-keys.ts';
import { bytesText } from '../../core/base/bytes-text.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { note, print, printable } from '../shared/terminal.ts';
import { STRONG } from '../../core/ring/features.ts';

type BackupFlags = ConnectionFlags & { readonly partition?: string; readonly partial?: boolean };

export const addBackupCommand = (program: Command): void => {
  withConnection(
    program.command('backup').argument('<dir>'),
    'backup /backups/monday --url ws://127.0.0.1:7400',
  )
    .description('back up every record of a running cluster into an empty directory')
    .option('--partition <list>', 'only these partitions, separated by commas')
    .option('--partial', 'finish even if so few replicas respond that some writes may be missing')
    .action((dir: string, flags: BackupFlags) =>
      withClient(flags, (client) => backUp(client, dir, flags)),
    );
};

const backUp = async (client: Client, dir: string, flags: BackupFlags): Promise<void> => {
  await refuseOccupied(dir);
  const site = await filledSiteOf(client);
  const strong = await backupOfStrong(client);
  const startedAt = new Date().toISOString();
  const access = accessThrough(client, flags);
  const sources = new Sources(access, note);
  await sources.open();
  try {
    const { partitions, cluster, n } = sources.all[0]!.plan;
    const wanted = partitionsIn(flags.partition, partitions);
    const manifest = await writeBackup(dir, async (work) => {
      const ports = { clock: access.clock, files: recordFilesIn(work) };
      const copier = new Copier(ports, sources, wanted, flags);
      await copier.run();
      const { files, features } = copier;
      // The records of strong keys look like plain ones, so no page has named this feature.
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
        skipped: [...sources.skipped].sort(),
        files: files.toSorted((a, b) => a.partition - b.partition),
      };
    });
    report(dir, site, manifest, flags);
  } finally {
    await sources.close();
  }
};

const report = (
  dir: string,
  site: string | undefined,
  { files, skipped = [] }: BackupManifest,
  { json }: BackupFlags,
): void => {
  const lacking = files.filter(({ complete }) => !complete).map(({ partition }) => partition);
  const records = files.reduce((sum, file) => sum + file.records, 0);
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  if (json === true) return print({ dir, site, records, bytes, incomplete: lacking, skipped });
  process.stdout.write(printable(`${records} records, ${bytesText(bytes)} in ${dir}\n`));
  if (site !== undefined) {
    process.stdout.write(
      `read from the site ${site}: the backup lacks any writes that had not reached that site yet\n`,
    );
  }
  if (skipped.length > 0) {
    const line = `no answer from ${skipped.join(', ')}, so the backup lacks any writes that no other node holds\n`;
    process.stdout.write(printable(line));
  }
  if (lacking.length > 0) process.stdout.write(`${lacking.length} partitions may lack writes\n`);
};
