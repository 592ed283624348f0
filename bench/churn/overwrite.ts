/** `npm run bench -- overwrite`: how large the file gets when values of mixed sizes are replaced. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { connect } from '../../src/client/index.ts';
import { Nodes } from '../cluster/nodes.ts';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger, positiveNumber } from '../support/flags.ts';
import { figure, markdownTable } from '../support/markdown.ts';
import { sum } from '../support/numbers.ts';
import { reportFailure } from '../support/processes.ts';
import { seeded } from '../support/random.ts';
import { writeJson } from '../support/table.ts';

type Flags = Readonly<Record<'keys' | 'rate' | 'minutes' | 'samples', number>> & {
  readonly json?: string;
};

type Sample = Readonly<Record<keyof typeof HEADINGS, number>>;

const HEADINGS = {
  minute: 'Minute',
  writes: 'Writes',
  liveMiB: 'Live values, MiB',
  usedMiB: 'Pages in use, MiB',
  fileMiB: 'File, MiB',
} as const;
const VALUE_BYTES = { min: 100, max: 500_000 } as const;
const DELETED_SHARE = 0.2;
const WRITERS = 8;
const MiB = 2 ** 20;

const flags = wakefulCommand('npm run bench -- overwrite')
  .description('One node, whose values of 100 B to 500 kB are overwritten and deleted at random.')
  .option('--keys <count>', 'of which a fifth are deleted at any time', positiveInteger, 3800)
  .option('--rate <count>', 'writes a second, if the node keeps up', positiveNumber, 200)
  .option('--minutes <count>', 'of the run', positiveNumber, 60)
  .option('--samples <count>', 'rows of the table', positiveInteger, 12)
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<Flags>();

const fileUsage = async (metricsUrl: string): Promise<Pick<Sample, 'usedMiB' | 'fileMiB'>> => {
  const lines = (await (await fetch(metricsUrl)).text()).split('\n');
  const total = (name: string): number =>
    sum(lines.filter((line) => line.startsWith(name)).map((line) => Number(line.split(' ').pop())));
  const fileMiB = total('coterie_storage_file_bytes') / MiB;
  const freeShare = total('coterie_storage_pages{table="free"') / total('coterie_storage_pages');
  return { usedMiB: fileMiB * (1 - freeShare), fileMiB };
};

async function* samplesOf(url: string, metricsUrl: string): AsyncGenerator<Sample> {
  await using db = connect(url, { addresses: 'given', timeoutMs: 30_000 });
  const chance = seeded(1);
  const noise = randomBytes(VALUE_BYTES.max);
  const sizes = Array.from({ length: flags.keys }, () => 0);
  const write = (index: number): Promise<unknown> => {
    const key = `value:${index}`;
    // Each order of magnitude is as likely as any other.
    const bytes = Math.round(VALUE_BYTES.min * (VALUE_BYTES.max / VALUE_BYTES.min) ** chance());
    sizes[index] = chance() < DELETED_SHARE ? 0 : bytes;
    return sizes[index] === 0 ? db.delete(key) : db.set(key, noise.subarray(0, bytes));
  };

  const begunMs = performance.now();
  let writes = 0;
  const writeUntil = async (endMs: number): Promise<void> => {
    while (performance.now() < endMs) {
      const waitMs = begunMs + (1000 * writes++) / flags.rate - performance.now();
      if (waitMs > 0) await sleep(waitMs);
      await write(Math.floor(chance() * flags.keys));
    }
  };
  for (let sample = 1; sample <= flags.samples; sample++) {
    const minute = (sample * flags.minutes) / flags.samples;
    await Promise.all(Array.from({ length: WRITERS }, () => writeUntil(begunMs + minute * 60_000)));
    yield { minute, writes, liveMiB: sum(sizes) / MiB, ...(await fileUsage(metricsUrl)) };
  }
}

const admin = `127.0.0.1:${(await freePorts(1))[0]}`;
const nodes = await Nodes.start({ nodes: 1, flags: ['--admin', admin] });
const rows: Sample[] = [];
try {
  for await (const row of samplesOf(nodes.addresses[0]!, `http://${admin}/metrics`)) {
    rows.push(row);
    console.error(`  minute ${figure(row.minute)}: the file has ${figure(row.fileMiB)} MiB`);
    if (flags.json !== undefined) writeJson(flags.json, { options: flags, rows });
  }
} catch (error) {
  await reportFailure(error);
} finally {
  await nodes.stop();
}
const columns = Object.keys(HEADINGS) as readonly (keyof Sample)[];
const cells = rows.map((row) => columns.map((column) => figure(row[column])));
console.log(markdownTable(Object.values(HEADINGS), cells));
