/** `npm run bench:ranges`: the upkeep of one large group. */
import { Option } from 'commander';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger } from '../support/flags.ts';
import { temporaryFolder } from '../support/folder.ts';
import { writeJson } from '../support/table.ts';
import { TASKS, largeGroup } from './large-group.ts';
import type { Task } from './large-group.ts';

type Flags = {
  readonly large?: true | readonly Task[];
  readonly rows: number;
  readonly dir?: string;
  readonly json?: string;
};

const flags = wakefulCommand('npm run bench -- ranges')
  .description('Background work on one large group.')
  .addOption(new Option('--large [tasks...]', 'only these').choices(TASKS))
  .option('--rows <count>', 'of that group', positiveInteger, 1_000_000)
  .option('--dir <dir>', 'keep the data there, and use what an earlier run has left')
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<Flags>();

const folder = temporaryFolder('ranges');
try {
  const { large = true, dir = folder.path } = flags;
  const rows = await largeGroup(dir, flags.rows, large === true ? TASKS : large);
  console.table(rows);
  if (flags.json !== undefined) writeJson(flags.json, { options: flags, rows });
} finally {
  folder.remove();
}
