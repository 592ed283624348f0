/**
 * The folder of a backup while it is written. A run works in a subfolder of its own, and at its end
 * moves the files up, the manifest last: a folder without a manifest is no backup.
 *
 * A lock refuses a second run on this machine. It does not reach other machines or containers, so
 * a run also deletes the subfolders of all others. If one of those still runs, it then fails.
 */
import { randomBytes } from 'node:crypto';
import { mkdir, readFile, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DataDirectoryError, lockDataDirectory } from '../../adapters/data-lock.ts';
import { DATA_FILE_MODE } from '../../adapters/file-modes.ts';
import { createFolder, syncFolder } from '../../adapters/sync-to-disk.ts';
import { MANIFEST } from '../../core/backup/backup.ts';
import type { BackupManifest } from '../../core/backup/backup.ts';
import { CommandFailure, EXIT, usage } from '../shared/exit.ts';

/** What a run leaves that does not finish, also one of an earlier release. */
const UNFINISHED = /^(?:unfinished-[\da-f]{16}|p\d{5}\.records(?:\.part)?|manifest\.json\.part)$/;
/** The lock, hidden files, and what a fresh volume has. */
const IGNORED = /^(?:LOCK(?:\.\d+)?|\..*|lost\+found|System Volume Information|\$RECYCLE\.BIN)$/;

const namesIn = (dir: string): Promise<string[]> =>
  readdir(dir).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw error;
  });

/** Throws a failure if a backup was begun in `dir` and is not finished. */
export const refuseUnfinished = async (dir: string): Promise<void> => {
  const names = await namesIn(dir).catch((): string[] => []);
  if (names.includes(MANIFEST) || !names.some((name) => UNFINISHED.test(name))) return;
  throw new CommandFailure(`${dir} is an unfinished backup. Run the backup again.`, EXIT.refused);
};

/** Throws a usage failure if `dir` holds anything but an unfinished backup. */
export const refuseOccupied = async (dir: string): Promise<void> => {
  const names = await namesIn(dir);
  if (names.includes(MANIFEST)) throw usage(`${dir} is not empty: it holds a backup`);
  const other = names.find((name) => !UNFINISHED.test(name) && !IGNORED.test(name));
  if (other !== undefined) throw usage(`${dir} is not empty: it holds ${other}`);
  const lockText = await readFile(join(dir, 'LOCK'), 'utf8').catch(() => '');
  if (!/^(?:\d+ .*\n)?$/.test(lockText)) throw usage(`${dir} is not empty: it holds LOCK`);
};

/** `fill` writes the files into the folder that it is given, and returns their manifest. */
export const writeBackup = async (
  dir: string,
  fill: (work: string) => Promise<BackupManifest>,
): Promise<BackupManifest> => {
  createFolder(dir);
  const unlock = lock(dir);
  const own = `unfinished-${randomBytes(8).toString('hex')}`;
  const work = join(dir, own);
  try {
    await mkdir(work);
    await removeOtherRuns(dir, own).catch(async (error: unknown) => {
      await rm(work, { recursive: true, force: true });
      throw error;
    });
    const manifest = await fill(work);
    const text = `${JSON.stringify(manifest, null, 1)}\n`;
    await writeFile(join(work, MANIFEST), text, { flush: true, mode: DATA_FILE_MODE });
    // Records without a manifest may be all that is left of a backup, so they stay until now.
    await removeAll(dir, (name) => UNFINISHED.test(name) && !isRun(name));
    for (const { file } of manifest.files) await rename(join(work, file), join(dir, file));
    syncFolder(dir);
    await rename(join(work, MANIFEST), join(dir, MANIFEST));
    await rm(work, { recursive: true, force: true });
    syncFolder(dir);
    return manifest;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    throw new CommandFailure(
      `the backup failed, because ${dir} was emptied or another backup took it over. Run the backup again.`,
      EXIT.refused,
    );
  } finally {
    unlock();
  }
};

const lock = (dir: string): (() => void) => {
  try {
    return lockDataDirectory(dir);
  } catch (error) {
    if (error instanceof DataDirectoryError) throw new CommandFailure(error.message, EXIT.refused);
    throw error;
  }
};

const isRun = (name: string): boolean => UNFINISHED.test(name) && name.startsWith('unfinished-');

/** Until its subfolder is gone, another run may finish, and its files must stay. */
const removeOtherRuns = async (dir: string, own: string): Promise<void> => {
  await removeAll(dir, (name) => name !== own && isRun(name));
  await refuseOccupied(dir);
};

const removeAll = async (dir: string, isRemoved: (name: string) => boolean): Promise<void> => {
  for (const name of (await namesIn(dir)).filter(isRemoved))
    await rm(join(dir, name), { recursive: true, force: true, maxRetries: 3 });
};
