/** `npm run bench -- fragments`: what writes cost once deletes have scattered free pages over the file. */
import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../src/client/index.ts';
import { Nodes } from '../cluster/nodes.ts';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger } from '../support/flags.ts';
import { temporaryFolder } from '../support/folder.ts';
import { figure, markdownTable } from '../support/markdown.ts';
import { reportFailure } from '../support/processes.ts';
import { writeJson } from '../support/table.ts';

type Flags = Readonly<Record<'keys' | 'writes' | 'largeWrites', number>> & {
  readonly program?: string;
  readonly json?: string;
};

type Row = Readonly<Record<'cpuMs' | 'slowestMs' | 'growthMiB', number>> & {
  readonly writes: string;
};

type Write = (at: number) => Promise<unknown>;

/** A value of this size takes one page of its own, which its delete frees. */
const PAGE_VALUE_BYTES = 3000;
const IN_FLIGHT = 64;
const MiB = 2 ** 20;

const flags = wakefulCommand('npm run bench -- fragments')
  .description('One node with values of 3 kB, before and after every second one is deleted.')
  .option('--keys <count>', 'of which half are deleted', positiveInteger, 140_000)
  .option('--writes <count>', 'of each small kind, one at a time', positiveInteger, 300)
  .option('--large-writes <count>', 'that overwrite a value of 1 MB', positiveInteger, 600)
  .option('--program <file>', 'the command of another build')
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<Flags>();

const folder = temporaryFolder('fragments');
const noise = randomBytes(1_000_000);
const fileMiB = (): number => statSync(join(folder.path, 'n1', 'coterie.mdb')).size / MiB;

const inParallel = async (count: number, write: Write): Promise<void> => {
  let next = 0;
  const writer = async (): Promise<void> => {
    while (next < count) await write(next++);
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, writer));
};

async function* rowsOf(nodes: Nodes): AsyncGenerator<Row> {
  await using db = connect(nodes.addresses[0]!, { timeoutMs: 60_000 });
  const set = (key: string, bytes: number): Promise<unknown> =>
    db.set(key, noise.subarray(0, bytes));
  const measured = async (writes: string, count: number, write: Write): Promise<Row> => {
    const before = { cpuSeconds: nodes.cpu.seconds, fileMiB: fileMiB() };
    let slowestMs = 0;
    for (let at = 0; at < count; at++) {
      const begunMs = performance.now();
      await write(at);
      slowestMs = Math.max(slowestMs, performance.now() - begunMs);
    }
    const cpuMs = (1000 * (nodes.cpu.seconds - before.cpuSeconds)) / count;
    return { writes, cpuMs, slowestMs, growthMiB: fileMiB() - before.fileMiB };
  };
  const small: Write = (at) => set(`small:${at}`, 100);
  const overwrite: Write = (at) => set(`page:${(2 * at + 1) % flags.keys}`, PAGE_VALUE_BYTES);

  await inParallel(flags.keys, (at) => set(`page:${at}`, PAGE_VALUE_BYTES));
  yield await measured('100 B, before the deletes', flags.writes, small);
  yield await measured('3 kB, before the deletes', flags.writes, overwrite);
  await inParallel(flags.keys / 2, (at) => db.delete(`page:${2 * at}`));
  // This value finds no adjacent pages, so LMDB reads its whole list of free pages.
  yield await measured('one of 200 kB', 1, () => set('medium', 200_000));
  yield await measured('100 B', flags.writes, small);
  yield await measured('3 kB', flags.writes, overwrite);
  yield await measured('1 MB', flags.largeWrites, () => set('large', noise.length));
}

const rows: Row[] = [];
const nodes = await Nodes.start({
  nodes: 1,
  dir: folder.path,
  ...(flags.program === undefined ? {} : { program: flags.program }),
});
try {
  for await (const row of rowsOf(nodes)) rows.push(row);
} catch (error) {
  await reportFailure(error);
} finally {
  await nodes.stop();
  folder.remove();
}
if (flags.json !== undefined) writeJson(flags.json, { options: flags, rows });
console.log(
  markdownTable(
    ['Writes', 'CPU per write, ms', 'Slowest, ms', 'Growth of the file, MiB'],
    rows.map((row) => [row.writes, ...[row.cpuMs, row.slowestMs, row.growthMiB].map(figure)]),
  ),
);
