/** `npm run bench -- bulk`: work on the whole data, in this build and a release. Linux only. */
import { join } from 'node:path';
import { Option } from 'commander';
import { wakefulCommand } from '../support/awake.ts';
import { OLDEST_COMMIT, buildCommit } from '../support/commit.ts';
import { positiveInteger, positiveNumber } from '../support/flags.ts';
import { temporaryFolder } from '../support/folder.ts';
import { figure } from '../support/markdown.ts';
import { reportFailure } from '../support/processes.ts';
import { writeJson } from '../support/table.ts';
import { VALUE_BYTES_MIN } from './data.ts';
import { etcdPrograms } from './etcd.ts';
import { problemsIn, reportOf } from './report.ts';
import { CASES, CASE_NAMES, THIS_BUILD, rowsOf } from './run.ts';
import type { Plan, Row } from './run.ts';

type Flags = Omit<Plan, 'builds'> & {
  readonly against: string;
  readonly alone?: true;
  readonly json?: string;
};

const flags = wakefulCommand('npm run bench -- bulk')
  .description('Work on the whole data of three nodes. TMPDIR needs 4 kB for each key.')
  .addOption(
    new Option('--only <cases...>', 'only these').choices(CASE_NAMES).default(CASE_NAMES, 'all'),
  )
  .option('--keys <count>', 'that each node holds', positiveInteger, 400_000)
  .option('--value-bytes <count>', 'size of a value', positiveInteger, 200)
  .option('--group', 'the keys are the rows of one group')
  .option('--cold', 'the nodes start with their files out of the page cache')
  .option('--rate <per second>', 'requests of clients, half of them puts', positiveNumber, 200)
  .option('--against <commit>', 'build and measure that commit too', OLDEST_COMMIT)
  .addOption(new Option('--alone', 'measure only this build').conflicts('against'))
  .option('--etcd', 'also back up and restore the data with the etcd on PATH')
  .option('--minutes <count>', 'after which a case is given up', positiveNumber, 60)
  .option('--profile <dir>', 'the nodes write CPU profiles there')
  .option('--json <file>', 'also write the results there')
  .addHelpText(
    'after',
    `\nCases:\n${CASE_NAMES.map((name) => `  ${name.padEnd(15)}${CASES[name].does}`).join('\n')}`,
  )
  .parse()
  .opts<Flags>();

const other = temporaryFolder('commit');
const rows: Row[] = [];
try {
  if (flags.valueBytes < VALUE_BYTES_MIN) {
    throw new RangeError(`--value-bytes must be at least ${VALUE_BYTES_MIN}`);
  }
  if (flags.etcd) etcdPrograms();
  const builds = [THIS_BUILD];
  if (!flags.alone) {
    console.error(`building ${flags.against}`);
    buildCommit(flags.against, other.path);
    builds.unshift({ name: flags.against, program: join(other.path, 'dist/src/cli/main.js') });
  }
  for await (const row of rowsOf({ ...flags, builds })) {
    rows.push(row);
    const cpu = figure((1e6 * row.cpuSeconds) / row.keys);
    console.error(`  ${row.name}, ${row.build}: ${figure(row.seconds)} s, ${cpu} µs for a key`);
    for (const problem of row.problems) console.error(`    ${problem}`);
    // A long run that is interrupted keeps what it has measured.
    if (flags.json !== undefined) writeJson(flags.json, { options: flags, rows });
  }
} catch (error) {
  await reportFailure(error);
} finally {
  other.remove();
}
if (rows.length > 0) console.log(reportOf(rows));
if (problemsIn(rows).length > 0) process.exitCode = 1;
