/** The kinds of work on the whole data. Each starts its cluster, measures, and checks the result. */
import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../src/client/index.ts';
import { idOf } from '../moves/operator.ts';
import { sum } from '../support/numbers.ts';
import type { Load } from './clients.ts';
import { Data } from './data.ts';
import { writeKeys } from './original.ts';
import type { Original } from './original.ts';
import { FOUNDERS } from './trial.ts';
import type { Figures, Trial } from './trial.ts';

export type Work = (trial: Trial, original: Original, load?: Load) => Promise<Figures>;

/** The clients talk to the first node, and the third has the faults. */
const VICTIM = 2;
const SURVIVORS: readonly number[] = [0, 1];
/** Of the keys that a node misses, the hints have room for this share. */
const HINTED_SHARE = 0.01;
/** So many of those keys are put by a client, which fills the hints and has others refused. */
const PUT_SHARE = 0.03;
const PUTS_IN_FLIGHT = 64;

export const refill: Work = async (trial, original, load) => {
  const { data } = original;
  await trial.start(await original.filled());
  const { operator } = trial;
  await trial.nodes.end(VICTIM);
  const figures = await trial.measure(data.keys, load, async () => {
    await operator.restartEmpty(VICTIM);
    await operator.ownsAll(VICTIM);
  });
  return trial.checked(figures, data, [VICTIM]);
};

/** It ends when the former owners have deleted their rows. */
export const joinNode: Work = async (trial, original, load) => {
  const { data } = original;
  await trial.start(await original.filled());
  const { operator } = trial;
  const spare = await operator.addSpare();
  const figures = await trial.measure(data.keys, load, async () => {
    await operator.join(spare);
    await operator.settled();
  });
  const keys = data.countIn((await operator.owners()).map((ids) => ids.includes(idOf(spare))));
  return trial.checked({ ...figures, keys }, data, [...FOUNDERS, spare]);
};

export const replace: Work = async (trial, original, load) => {
  const { data } = original;
  await trial.start(await original.filled());
  const { operator } = trial;
  await trial.nodes.end(VICTIM, 'SIGKILL');
  const spare = await operator.addSpare();
  const figures = await trial.measure(data.keys, load, () => operator.replace(VICTIM, spare));
  return trial.checked(figures, data, [spare]);
};

const putKeys = async (url: string, data: Data, first: number): Promise<void> => {
  await using db = connect(url, { addresses: 'given', timeoutMs: 30_000 });
  let next = first;
  const putInTurn = async (): Promise<void> => {
    for (let index = next++; index < data.keys; index = next++) {
      await db.put(data.nameAt(index), data.valueAt(index));
    }
  };
  await Promise.all(Array.from({ length: PUTS_IN_FLIGHT }, putInTurn));
};

/** A node starts again that has missed new keys, `share` as many as there were. */
export const catchUp =
  (share: number): Work =>
  async (trial, original, load) => {
    const { keys, valueBytes, kind } = original.data;
    const missed = Math.ceil(keys * share);
    const data = new Data(keys + missed, valueBytes, kind);
    const settings = { COTERIE_REPLICA_HINTS_MAX: String(Math.floor(missed * HINTED_SHARE)) };
    await trial.start(await original.filled(), { settings });
    const { nodes } = trial;
    const restart = (index: number): Promise<void> => {
      nodes.launch(index);
      return nodes.listening(index);
    };

    await Promise.all(FOUNDERS.map((index) => nodes.end(index)));
    const written = Math.floor(missed * (1 - PUT_SHARE));
    const dirs = SURVIVORS.map((index) => trial.dirOf(index));
    await writeKeys(dirs, data, keys, written);
    await Promise.all(SURVIVORS.map(restart));
    await trial.operator.until('the survivors to meet', async () => {
      const { nodes: seen } = await trial.operator.status(0);
      return seen.filter(({ health }) => health === 'healthy').length === SURVIVORS.length;
    });
    await putKeys(trial.url, data, keys + written);

    const figures = await trial.measure(missed, load, async () => {
      await restart(VICTIM);
      await trial.command('status', '--wait', '24h', '--url', trial.url);
    });
    return trial.checked(figures, data, [VICTIM]);
  };

/** One node checks all its rows, as fast as it can. */
export const scrub: Work = async (trial, original, load) => {
  const { keys } = original.data;
  await trial.start(await original.filled());
  const { operator } = trial;
  const figures = await trial.measure(keys, load, async () => {
    const { rounds } = (await operator.status(0)).scrub;
    await using db = connect(trial.url, { addresses: 'given' });
    await db.admin('repair.scrub');
    await operator.until('the scrub', async () => (await operator.status(0)).scrub.rounds > rounds);
  });
  const { rows, damaged, miscounted } = (await operator.status(0)).scrub;
  if (rows >= keys && damaged + miscounted === 0) return figures;
  const problem = `the scrub checked ${rows} rows, and found ${damaged + miscounted} faults`;
  return { ...figures, problems: [...figures.problems, problem] };
};

export const backup: Work = async (trial, original, load) => {
  const { keys } = original.data;
  const dir = original.newBackupDir();
  await trial.start(await original.filled());
  const figures = await trial.measure(keys, load, () =>
    trial.command('backup', dir, '--url', trial.url),
  );
  await trial.end();
  const { stdout } = await trial.command('verify', dir, '--json');
  const { records } = JSON.parse(stdout) as { readonly records: number };
  const bytes = sum(readdirSync(dir).map((name) => statSync(join(dir, name)).size));
  // Clients add keys.
  const isWhole = load === undefined ? records === keys : records >= keys;
  if (records === keys && original.backup === undefined) original.backup = dir;
  else rmSync(dir, { recursive: true });
  const lacking = isWhole ? [] : [`the backup has ${records} of ${keys} keys`];
  return { ...figures, diskBytesPerKey: bytes / keys, problems: [...figures.problems, ...lacking] };
};

/** Into an empty cluster, until all copies are on disk. It needs `original.backup`. */
export const restore: Work = async (trial, { data, backup: dir }) => {
  await trial.start();
  const { operator } = trial;
  const figures = await trial.measure(data.keys, undefined, async () => {
    const usage = await trial.command('restore', dir!, '--url', trial.url);
    await operator.until('the hints', async () => (await operator.hintsAt(FOUNDERS)) === 0);
    await trial.copiesEqual();
    return usage;
  });
  return trial.checked(figures, data, FOUNDERS);
};
