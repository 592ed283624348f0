/** `npm run bench -- scale`: restarts with many keys, and clusters of hundreds of nodes. */
import { Option } from 'commander';
import { integer } from '../../src/cli/shared/exit.ts';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger } from '../support/flags.ts';
import { temporaryFolder } from '../support/folder.ts';
import { loadAverage } from '../support/processes.ts';
import { settingNow, writeJson } from '../support/table.ts';
import { filled } from './directories.ts';
import type { Filled } from './directories.ts';
import { idleMessages } from './idle-messages.ts';
import { manyProcesses } from './many-processes.ts';
import { startRows, starts } from './starts.ts';

const PARTS = ['start', 'idle', 'many'] as const;
type Part = (typeof PARTS)[number];

const options = wakefulCommand('npm run bench -- scale')
  .addOption(new Option('--part <which...>', 'only these').choices(PARTS))
  .option('--keys-max <count>', 'start: 10,000, 100,000, … up to this', integer, 1_000_000)
  .option('--rounds <count>', 'start: restarts of each kind', positiveInteger, 3)
  .option('--simulated <count>', 'idle: nodes of the large cluster', integer, 300)
  .option('--processes <count>', 'many: nodes, each in its own process', integer, 100)
  .option('--kills <count>', 'many: nodes killed and restarted, one by one', integer, 10)
  .option('--slower <factor>', 'many: periodic work is this much rarer', integer, 1)
  .option('--json <file>', 'the result, to be kept')
  .parse()
  .opts<{
    readonly part?: readonly Part[];
    readonly keysMax: number;
    readonly rounds: number;
    readonly simulated: number;
    readonly processes: number;
    readonly kills: number;
    readonly slower: number;
    readonly json?: string;
  }>();

const KEYS = [10_000, 100_000, 1_000_000, 10_000_000];
/** As small as a session's or a flag's: ten million of them, three times, fit into memory. */
const SMALL_VALUE_BYTES = 20;

const tell = (line: string): void => void process.stderr.write(`${line}\n`);
const isWanted = (part: Part): boolean => options.part === undefined || options.part.includes(part);

const folder = temporaryFolder('scale');
const result: Record<string, unknown> = {};

try {
  process.stdout.write(`${JSON.stringify({ ...settingNow(), loadAverage: loadAverage() })}\n`);
  if (isWanted('idle')) {
    const found = [10, options.simulated].map((size) => idleMessages(size));
    console.table(found);
    result['idle'] = found;
  }
  if (isWanted('many')) {
    const found = await manyProcesses(options, tell);
    console.table([found]);
    result['many'] = found;
  }
  if (isWanted('start')) {
    const directories: Filled[] = [];
    for (const keys of KEYS.filter((each) => each <= options.keysMax)) {
      directories.push(await filled(folder.path, keys, SMALL_VALUE_BYTES));
      tell(JSON.stringify({ ...directories.at(-1), dir: undefined }));
    }
    result['filled'] = directories;
    const found = await starts(directories, SMALL_VALUE_BYTES, options.rounds, tell);
    console.table(startRows(found, directories));
    result['start'] = found;
  }
  if (options.json !== undefined) writeJson(options.json, { ...options, ...result });
} finally {
  folder.remove();
}
