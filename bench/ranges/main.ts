/** `npm run bench:ranges`: what ranges cost, or with `--large` the upkeep of one large group. */
import { Option } from 'commander';
import { wakefulCommand } from '../support/awake.ts';
import { listOf, positiveInteger, positiveNumber } from '../support/flags.ts';
import { temporaryFolder } from '../support/folder.ts';
import { writeJson } from '../support/table.ts';
import { TASKS, largeGroup } from './large-group.ts';
import type { Task } from './large-group.ts';
import { pages } from './pages.ts';
import type { PagesOptions } from './pages.ts';

type Flags = PagesOptions & {
  readonly large?: true | readonly Task[];
  readonly rows: number;
  readonly dir?: string;
  readonly json?: string;
};

const KEYS = [10_000, 1_000_000];

const flags = wakefulCommand('bench:ranges')
  .description('A range of 100 rows in stores of several sizes, and beside a get.')
  .option(
    '--keys <counts...>',
    'of each store; multiples of 10,000',
    listOf(positiveInteger, KEYS),
    KEYS,
  )
  .option('--rounds <count>', 'turns of each case', positiveInteger, 5)
  .option('--seconds <count>', 'how long a turn lasts', positiveNumber, 1)
  .addOption(new Option('--large [tasks...]', 'background work on one group').choices(TASKS))
  .option('--rows <count>', 'of that group', positiveInteger, 1_000_000)
  .option('--dir <dir>', 'keep the data there, and use what an earlier run has left')
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<Flags>();

const folder = temporaryFolder('ranges');
try {
  const { large, dir = folder.path } = flags;
  const rows =
    large === undefined
      ? await pages(dir, flags)
      : await largeGroup(dir, flags.rows, large === true ? TASKS : large);
  console.table(rows);
  if (flags.json !== undefined) writeJson(flags.json, { options: flags, rows });
} finally {
  folder.remove();
}
