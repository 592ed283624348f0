/** `coterie verify` and `compact`: check and shrink files that no node is using. */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { MANIFEST } from '../../core/backup/backup.ts';
import type { BackupFile } from '../../core/backup/backup.ts';
import { counted } from '../../core/base/counted.ts';
import { compareBytes } from '../../core/quorum/key-page.ts';
import { partitionId } from '../../core/base/ids.ts';
import { partitionOf } from '../../core/ring/ring.ts';
import { positionOf } from '../../core/ring/position.ts';
import { DataDirectoryError } from '../../adapters/data-lock.ts';
import { nodeDigest } from '../../adapters/node-digest.ts';
import { decodeBundle } from '../../core/backup/bundle.ts';
import { recordKey } from '../../node/storage/rows/stored.ts';
import { compactDataDirectory, verifyDataDirectory } from '../../server/offline.ts';
import type { PartitionSeen, StorageReport } from '../../server/offline.ts';
import { manifestOf, readRecordsFile, skippedLines } from './backup-files.ts';
import { refuseUnfinished } from './backup-folder.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';
import { bytesText } from '../../core/base/bytes-text.ts';
import { print, printable } from '../shared/terminal.ts';
import { Progress } from '../shared/progress.ts';

type Flags = { readonly json?: boolean };

export const addVerifyCommands = (program: Command): void => {
  program
    .command('verify')
    .argument('<dir>', 'a backup, or the data directory of a stopped node')
    .description('check a backup or a data directory for corruption; exit 1 if any is found')
    .option('--json', 'print JSON')
    .addHelpText('after', '\nExample:\n  coterie verify /backups/monday\n')
    .action(async (dir: string, flags: Flags) => {
      await refuseUnfinished(dir);
      if (existsSync(join(dir, MANIFEST))) await verifyBackup(dir, flags);
      else await offline(dir, flags, EXIT.notFound, () => verifyData(dir, flags));
    });
  program
    .command('compact')
    .argument('<dir>', 'the data directory of a stopped node')
    .description(
      'shrink the data file of a stopped node by dropping free space and deleted or expired values',
    )
    .option('--json', 'print JSON')
    .addHelpText('after', '\nExample:\n  coterie compact ./data/n1\n')
    .action((dir: string, flags: Flags) =>
      offline(dir, flags, EXIT.refused, () => compactData(dir, flags)),
    );
};

/** Set in the process that reads the data, not in the one that watches it. */
const READER = 'COTERIE_READER';
const ENDS_OF_LMDB = ['SIGABRT', 'SIGBUS', 'SIGSEGV'];

/**
 * Runs `task`, which reads the data of a stopped node, in a process of its own: a damaged page
 * makes LMDB kill its reader, and the parent has to report that, with exit code `damaged`.
 */
const offline = async (
  dir: string,
  { json }: Flags,
  damaged: number,
  task: () => Promise<void>,
): Promise<void> => {
  try {
    await (process.env[READER] === undefined ? inReader(dir) : task());
  } catch (error) {
    if (!(error instanceof DataDirectoryError)) throw error;
    const { problem } = error;
    if (problem.type !== 'corrupt') throw new CommandFailure(error.message, EXIT.refused);
    if (json === true) print({ dir, kind: 'data', damaged: 1, findings: [problem.found] });
    throw new CommandFailure(error.message, damaged);
  }
};

/** Runs this same command in a child process, and ends as it does. */
const inReader = async (dir: string): Promise<void> => {
  const reader = spawn(process.execPath, [...process.execArgv, ...process.argv.slice(1)], {
    env: { ...process.env, [READER]: 'yes' },
    stdio: 'inherit',
  });
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.on(signal, () => reader.kill(signal));
  const [code, signal] = (await once(reader, 'exit')) as [number | null, string | null];
  if (signal !== null && ENDS_OF_LMDB.includes(signal)) {
    const found = `LMDB crashed while reading the data file (${signal})`;
    throw new DataDirectoryError({ type: 'corrupt', path: dir, found });
  }
  if (signal !== null)
    throw new CommandFailure(`the process that reads ${dir} was ended by ${signal}`, EXIT.unknown);
  process.exitCode = code ?? EXIT.unknown;
};

/** Shows how far `task` is, which may take minutes. */
const withProgress = async <T>(
  json: boolean | undefined,
  task: (seen: PartitionSeen) => Promise<T>,
): Promise<T> => {
  let progress: Progress | undefined;
  const result = await task((partitions, bytes) => {
    progress ??= new Progress('partitions', partitions, json !== true);
    progress.moved(bytes);
    progress.step();
  });
  progress?.end();
  return result;
};

const compactData = async (dir: string, { json }: Flags): Promise<void> => {
  const sizes = await withProgress(json, (seen) => compactDataDirectory(dir, seen));
  const { bytesBefore, bytesAfter } = sizes;
  if (json === true) print({ dir, ...sizes });
  else process.stdout.write(`${dir}: ${bytesText(bytesBefore)} → ${bytesText(bytesAfter)}\n`);
};

const verifyData = async (dir: string, { json }: Flags): Promise<void> => {
  const report = await withProgress(json, (seen) => verifyDataDirectory(dir, seen));
  if (json === true) print({ dir, kind: 'data', ...report });
  else process.stdout.write(dataText(dir, report));
  if (report.damaged > 0) throw new CommandFailure('', EXIT.notFound);
};

const dataText = (dir: string, report: StorageReport): string => {
  const { node, format, incarnation, end, members, records, siblings, tombstones, hints } = report;
  const unsaid = report.damaged - report.findings.length;
  return [
    `${dir}: node ${node}, incarnation ${incarnation}, last run ${end === 'clean' ? 'stopped cleanly' : 'crashed'}, data format ${format}`,
    `cluster members: ${members.join(', ')}; ${report.partitions} partitions`,
    `${counted(records, 'key')} with ${counted(siblings, 'version')} (${counted(tombstones, 'tombstone')}), ${counted(hints, 'hint')}`,
    ...report.findings.map((finding) => `damaged: ${finding}`),
    ...(unsaid > 0 ? [`… and ${unsaid} more`] : []),
    report.damaged === 0 ? 'no damage found' : `${counted(report.damaged, 'problem')} found`,
    '',
  ].join('\n');
};

const verifyBackup = async (dir: string, { json }: Flags): Promise<void> => {
  const manifest = await manifestOf(dir);
  const { files, partitions, skipped = [] } = manifest;
  const progress = new Progress('files', files.length, json !== true);
  const findings: string[] = [];
  let records = 0;
  let bytes = 0;
  for (const file of files) {
    try {
      await verifyFile(dir, file, partitions);
      records += file.records;
      bytes += file.bytes;
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error;
      findings.push(error.message);
    }
    progress.moved(file.bytes);
    progress.step();
  }
  progress.end();
  const incomplete = files.filter(({ complete }) => !complete).map(({ partition }) => partition);
  if (json === true) {
    const damaged = findings.length;
    print({ dir, kind: 'backup', records, bytes, incomplete, skipped, damaged, findings });
  } else {
    const { nodes, finishedAt, cluster } = manifest;
    const lines = [
      `${dir}: backup of cluster ${cluster}, read from ${[nodes].flat().join(', ')}, finished at ${finishedAt}`,
      `${records} records, ${bytesText(bytes)} in ${files.length} of ${partitions} partitions`,
      ...(incomplete.length === 0
        ? []
        : [
            `${counted(incomplete.length, 'partition')} may lack writes, because the backup read too few replicas`,
          ]),
      ...skippedLines(manifest),
      ...findings.map((finding) => `damaged: ${finding}`),
      findings.length === 0
        ? 'no damage found'
        : `${counted(findings.length, 'damaged file')} found`,
    ];
    process.stdout.write(printable(`${lines.join('\n')}\n`));
  }
  if (findings.length > 0) throw new CommandFailure('', EXIT.notFound);
};

/** Throws a failure that says what is wrong with a file. */
const verifyFile = async (dir: string, file: BackupFile, partitions: number): Promise<void> => {
  const path = join(dir, file.file);
  const wrong = (what: string) => new CommandFailure(`${path} (${what})`, EXIT.notFound);
  const sha256 = createHash('sha256');
  let records = 0;
  let before: Uint8Array = new Uint8Array(0);
  for await (const { key, record } of readRecordsFile(path, (bytes) => sha256.update(bytes))) {
    const position = positionOf(nodeDigest.md5, key);
    const partition = partitionOf(position, partitions);
    if (partition !== file.partition)
      throw wrong(
        `the file should hold only partition ${file.partition}, but has a key of partition ${partition}`,
      );
    const name = recordKey(partitionId(partition), position, key);
    if (compareBytes(before, name) >= 0) throw wrong('the keys are out of order');
    before = name;
    try {
      decodeBundle(record, nodeDigest.md5);
    } catch (error) {
      throw wrong(`a record cannot be decoded: ${(error as Error).message}`);
    }
    records += 1;
  }
  if (records !== file.records)
    throw wrong(
      `the file has ${counted(records, 'record')}, but the manifest lists ${file.records}`,
    );
  if (sha256.digest('hex') !== file.sha256)
    throw wrong('the SHA-256 checksum does not match the manifest');
};
