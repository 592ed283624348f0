/** `coterie export`: prints the live keys of a backup as JSON lines, without a cluster. */
import { once } from 'node:events';
import { fstatSync } from 'node:fs';
import type { Command } from 'commander';
import type { BackupRow } from '../../core/backup/backup.ts';
import { showKey } from '../../core/base/ids.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';
import { Progress } from '../shared/progress.ts';
import { note } from '../shared/terminal.ts';
import { manifestOf, noteGaps } from './backup-files.ts';
import { exportLineOf } from './export-line.ts';
import { Selection, readSelected, withSelection } from './selection.ts';
import type { SelectionFlags } from './selection.ts';

type ExportFlags = SelectionFlags & { readonly json?: boolean };

export const addExportCommand = (program: Command): void => {
  withSelection(program.command('export').argument('<dir>', 'a backup directory'))
    .description("print a backup's live keys as JSON lines; exit 1 if the backup is corrupt")
    .option('--json', 'hide progress output; keys are always printed as JSON')
    .addHelpText('after', '\nExample:\n  coterie export /backups/monday --prefix user: > users\n')
    .action(exportKeys);
};

const exportKeys = async (dir: string, flags: ExportFlags): Promise<void> => {
  const selection = new Selection(flags);
  const manifest = await manifestOf(dir);
  noteGaps(manifest);
  const files = selection.filesIn(manifest);
  const total = files.reduce((sum, { records }) => sum + records, 0);
  // On a terminal, the line would run into the keys, or into what the next program prints.
  const isShown = flags.json !== true && (!process.stderr.isTTY || fstatSync(1).isFile());
  const progress = new Progress('records', total, isShown);
  const nowMs = Date.now();
  let [printed, damaged] = [0, 0];
  const noteDamage = (what: string): void => {
    damaged += 1;
    progress.clear();
    note(`damaged: ${what}`);
  };
  const linesOf = (row: BackupRow): string[] => {
    try {
      const line = exportLineOf(row, nowMs);
      return line === undefined ? [] : [line];
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      noteDamage(`${showKey(row.key)}: ${error.message}`);
      return [];
    }
  };
  for (const file of files) {
    try {
      for await (const { rows, read } of readSelected(dir, file, selection)) {
        const lines = rows.flatMap(linesOf);
        const bytes = Buffer.from(lines.join(''));
        printed += lines.length;
        // A slow reader must not make the keys pile up in memory.
        if (!process.stdout.write(bytes)) await once(process.stdout, 'drain');
        progress.moved(bytes.length, read);
        progress.step(read);
      }
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error;
      noteDamage(error.message);
    }
  }
  progress.end();
  if (printed === 0 && selection.namesKeys) {
    const isPattern = flags.prefix?.some((prefix) => prefix.includes('*')) === true;
    note(
      `no live key matches${isPattern ? ': a prefix is not a pattern, so leave out the *' : ''}`,
    );
  }
  if (damaged > 0) throw new CommandFailure('', EXIT.notFound);
};
