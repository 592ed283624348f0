/** The data is written once. Every case of every build starts from a copy of it, or its backup. */
import { join } from 'node:path';
import { fill } from '../scale/fill.ts';
import { temporaryFolder } from '../support/folder.ts';
import { PREFIX } from './data.ts';
import type { Data } from './data.ts';
import { writeStrongKeys } from './strong-rows.ts';
import { FOUNDERS, Trial } from './trial.ts';
import type { TrialOptions } from './trial.ts';

/** Writes the keys from the index `first` on into the directories of stopped nodes. */
export const writeKeys = (
  dirs: readonly string[],
  data: Data,
  first: number,
  count: number,
): Promise<void> =>
  fill(dirs, count, data.valueBytes, undefined, {
    keyAt: (index) => data.keyAt(first + index),
    valueAt: (index) => data.valueAt(first + index),
    isAdded: first > 0,
  });

export class Original {
  readonly data: Data;
  readonly #cluster: Trial;
  readonly #backups = temporaryFolder('backups');
  #isFilled = false;
  #backupsMade = 0;
  /** The first backup that was found whole. */
  backup: string | undefined;

  /** The oldest build must found the cluster, since it may not open what a later one has stored. */
  constructor(data: Data, oldest: TrialOptions) {
    this.data = data;
    this.#cluster = new Trial(oldest);
  }

  /** The stopped cluster that holds the data. */
  async filled(): Promise<Trial> {
    const { data } = this;
    const cluster = this.#cluster;
    if (this.#isFilled) return cluster;
    console.error(`writing ${data.keys} values of ${data.valueBytes} bytes`);
    const isStrong = data.kind === 'strong';
    await cluster.start(undefined, { flags: isStrong ? ['--strong', PREFIX] : [] });
    await cluster.operator.settled();
    await cluster.operator.close();
    await cluster.nodes.stop();
    const dirs = FOUNDERS.map((index) => cluster.dirOf(index));
    await (isStrong ? writeStrongKeys(dirs, data) : writeKeys(dirs, data, 0, data.keys));
    this.#isFilled = true;
    return cluster;
  }

  newBackupDir(): string {
    return join(this.#backups.path, String(this.#backupsMade++));
  }

  async remove(): Promise<void> {
    await this.#cluster.remove();
    this.#backups.remove();
  }
}
