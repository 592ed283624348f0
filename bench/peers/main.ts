/** `npm run bench:peers`: coterie beside etcd and Valkey or Redis, in turns within one run. */
import { wakefulCommand } from '../support/awake.ts';
import { listOf, positiveInteger, positiveNumber } from '../support/flags.ts';
import { reportFailure } from '../support/processes.ts';
import { writeJson } from '../support/table.ts';
import { CASES, casesNamed } from './cases.ts';
import { compare } from './compare.ts';
import { ratiosOf, reportOf } from './report.ts';

type Options = {
  readonly only?: readonly string[];
  readonly inFlight: readonly number[];
  readonly rounds: number;
  readonly seconds: number;
  readonly warm: number;
  readonly keys: number;
  readonly valueBytes: number;
  readonly json?: string;
};

const IN_FLIGHT: readonly number[] = [1, 64];

const options = wakefulCommand('npm run bench -- peers')
  .description('Compares coterie with the etcd and the Valkey or Redis on PATH. Prints Markdown.')
  .option('--only <cases...>', 'whole names of cases, or parts of names')
  .option(
    '--in-flight <counts...>',
    'requests at a time',
    listOf(positiveInteger, IN_FLIGHT),
    IN_FLIGHT,
  )
  .option('--rounds <count>', 'turns of each case', positiveInteger, 4)
  .option('--seconds <seconds>', 'length of a turn', positiveNumber, 1.5)
  .option('--warm <seconds>', 'warm-up of each case', positiveNumber, 3)
  .option('--keys <count>', 'keys in each system', positiveInteger, 20_000)
  .option('--value-bytes <count>', 'size of a value', positiveInteger, 100)
  .option('--json <file>', 'also write the results there')
  .addHelpText('after', `\nCases:\n${CASES.map((c) => `  ${c.name}: ${c.guarantee}`).join('\n')}`)
  .parse()
  .opts<Options>();

const main = async (): Promise<void> => {
  const { only, rounds, seconds, warm, keys, valueBytes, json } = options;
  const wanted = only === undefined ? CASES : casesNamed(only);
  for (const advice of new Set(wanted.map(({ system }) => system.missing()))) {
    if (advice !== undefined) console.error(advice);
  }
  const cases = wanted.filter(({ system }) => system.missing() === undefined);
  if (cases.length === 0) throw new Error('none of the chosen cases can run');
  const inFlight = [...new Set(options.inFlight)];
  const plan = { inFlight, rounds, seconds, warmSeconds: warm, keys, valueBytes };
  const comparison = await compare({ cases, ...plan }, console.error);
  console.log(reportOf(comparison));
  if (json !== undefined)
    writeJson(json, { plan, ...comparison, ratios: ratiosOf(comparison.rows) });
};

await main().catch(reportFailure);
