/** `npm run bench:peers`: coterie beside etcd, Kvrocks and Valkey or Redis, in turns within one run. */
import { wakefulCommand } from '../support/awake.ts';
import { chosen } from '../support/chosen.ts';
import { listOf, positiveInteger, positiveNumber } from '../support/flags.ts';
import { reportFailure } from '../support/processes.ts';
import { writeJson } from '../support/table.ts';
import { CASES, casesNamed } from './cases.ts';
import { commandsReportOf } from './commands-report.ts';
import { COMMANDS, compareCommands } from './commands.ts';
import type { CommandsPlan } from './commands.ts';
import { compare } from './compare.ts';
import { ratiosOf, reportOf } from './report.ts';
import { compareSteady, steadyReportOf } from './steady.ts';

type Options = {
  readonly only?: readonly string[];
  readonly inFlight: readonly number[];
  readonly rounds: number;
  readonly seconds: number;
  readonly warm: number;
  readonly keys: number;
  readonly valueBytes: number;
  readonly commands?: true;
  readonly steady?: number;
  readonly nodes: number;
  readonly against?: string;
  readonly starts: number;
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
  .option(
    '--warm <seconds>',
    'a turn of the warm-up, which lasts until the rate is level',
    positiveNumber,
    2,
  )
  .option('--keys <count>', 'keys in each system', positiveInteger, 20_000)
  .option('--value-bytes <count>', 'size of a value', positiveInteger, 100)
  .option('--commands', 'Redis commands under valkey-benchmark instead, also beside Kvrocks')
  .option(
    '--steady <per second>',
    'the cores that so many SETs take instead, beside etcd and Kvrocks',
    positiveNumber,
  )
  .option('--nodes <count>', 'with either: the nodes of coterie', positiveInteger, 3)
  .option('--against <checkout>', 'with either: compare with the build there instead')
  .option('--starts <count>', 'with either: how often the servers start anew', positiveInteger, 1)
  .option('--json <file>', 'also write the results there')
  .addHelpText('after', `\nCases:\n${CASES.map((c) => `  ${c.name}: ${c.guarantee}`).join('\n')}`)
  .parse()
  .opts<Options>();

const sharedPlan = (): Omit<CommandsPlan, 'commands'> => {
  const { against, nodes, starts, rounds, seconds, warm, keys, valueBytes } = options;
  return { against, nodes, starts, rounds, seconds, warmSeconds: warm, keys, valueBytes };
};

const printSteady = async (perSecond: number): Promise<void> => {
  const plan = { ...sharedPlan(), perSecond };
  const columns = await compareSteady(plan, console.error);
  console.log(steadyReportOf(columns));
  if (options.json !== undefined) writeJson(options.json, { plan, columns });
};

const printCommands = async (): Promise<void> => {
  const { only = [undefined], json } = options;
  const wanted = only.flatMap((word) => chosen(COMMANDS, ({ name }) => name, word));
  const commands = COMMANDS.filter((command) => wanted.includes(command));
  const plan = { commands, ...sharedPlan() };
  const columns = await compareCommands(plan, console.error);
  console.log(commandsReportOf(columns));
  if (json !== undefined) writeJson(json, { plan, columns });
};

const printCases = async (): Promise<void> => {
  if (options.against !== undefined) throw new Error('--against needs --commands or --steady');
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

if (options.steady !== undefined) await printSteady(options.steady).catch(reportFailure);
else await (options.commands ? printCommands() : printCases()).catch(reportFailure);
