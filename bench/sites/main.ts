/** `npm run bench:sites`: what distance, the loss of a site and a cut cost two sites of three nodes. */
import { Option } from 'commander';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger, positiveNumber } from '../support/flags.ts';
import { reportFailure } from '../support/processes.ts';
import { writeJson } from '../support/table.ts';
import { bytes, converge, kill, latency } from './figures.ts';
import type { Plan } from './figures.ts';

const PARTS = { latency, bytes, kill, converge } as const;
type Part = keyof typeof PARTS;

const { part, json, ...plan } = wakefulCommand('npm run bench:sites --')
  .description('Measures two sites of three nodes on this machine. Prints Markdown.')
  .addOption(new Option('--part <which...>', 'only these').choices(Object.keys(PARTS)))
  .option('--apart <ms>', 'round trip between the sites', positiveNumber, 80)
  .option('--rate <count>', 'requests a second', positiveNumber, 500)
  .option('--keys <count>', 'keys that the requests choose from', positiveInteger, 5000)
  .option('--value-bytes <count>', 'size of a value', positiveInteger, 1024)
  .option(
    '--rounds <count>',
    'latency: turns of each cluster; bytes: of the one',
    positiveInteger,
    5,
  )
  .option('--warm <seconds>', 'warm-up of each cluster', positiveNumber, 30)
  .option('--seconds <seconds>', 'length of a turn', positiveNumber, 5)
  .option('--writes <count>', 'converge: puts on each side of the cut', positiveInteger, 20_000)
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<Plan & { readonly part?: readonly Part[]; readonly json?: string }>();

const main = async (): Promise<void> => {
  const results: Partial<Record<Part, object>> = {};
  for (const name of part ?? (Object.keys(PARTS) as Part[])) {
    const { table, found } = await PARTS[name](plan);
    console.log(`${table}\n`);
    results[name] = found;
  }
  if (json !== undefined) writeJson(json, { plan, ...results });
};

await main().catch(reportFailure);
