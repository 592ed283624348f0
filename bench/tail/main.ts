/** `npm run bench -- tail`: the slowest requests while nodes fail and data moves. */
import { writeFileSync } from 'node:fs';
import { InvalidArgumentError, Option } from 'commander';
import { etcd } from '../peers/etcd.ts';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger, positiveNumber } from '../support/flags.ts';
import { figure, markdownTable } from '../support/markdown.ts';
import { pageHtml } from '../support/page.ts';
import { reportFailure } from '../support/processes.ts';
import { settingNow, writeJson } from '../support/table.ts';
import { FAULTS, PHASES, runCoterie, runEtcd } from './phases.ts';
import type { Plan, Run } from './phases.ts';
import { rowsOf, sectionOf } from './report.ts';
import { runSlowCoterie, runSlowEtcd } from './slow-node.ts';

type Options = Plan & {
  readonly against?: string;
  readonly etcd?: true;
  readonly json?: string;
  readonly html?: string;
};

const phaseList = (text: string): readonly string[] => {
  const names = text.split(',');
  if (names.every((name) => PHASES.some((phase) => phase === name))) return names;
  throw new InvalidArgumentError(`Expected some of ${PHASES.join()}.`);
};

const { json, html, against, ...plan } = wakefulCommand('npm run bench -- tail')
  .description('Measures the slowest requests while nodes fail and data moves. Prints Markdown.')
  .option('--only <phases>', 'phases after the calm, separated by commas', phaseList, PHASES)
  .option('--etcd', `also take the leader of the etcd on PATH through ${FAULTS.join(', ')}`)
  .addOption(
    new Option('--slow', 'make one server slow instead, in several ways').conflicts([
      'only',
      'keys',
      'checkout',
      'against',
      'byCommand',
    ]),
  )
  .option('--rate <per second>', 'requests of all clients together', positiveNumber, 360)
  .option('--keys <count>', 'stored keys, which the moves carry', positiveInteger, 40_000)
  .option('--value-bytes <count>', 'size of a value', positiveInteger, 1024)
  .option(
    '--seconds <seconds>',
    'length of the calm, the pauses, the freeze and each slow phase',
    positiveNumber,
    10,
  )
  .option('--warm <seconds>', 'warm-up at full speed', positiveNumber, 20)
  .option('--checkout <dir>', 'run the nodes of another checkout, built with its tests')
  .option('--against <dir>', 'also run the nodes and clients of such a checkout, afterwards')
  .option('--by-command', 'report each command of a client in a row of its own')
  .option('--json <file>', 'also write the results there')
  .option('--html <file>', 'also write a page with plots over time')
  .parse()
  .opts<Options>();

const print = (run: Run): void => {
  const { title, text, tables } = sectionOf(run);
  const { rows } = tables[0]!;
  const table = markdownTable(Object.keys(rows[0] ?? {}), rows.map(Object.values));
  console.log(`\n${title}. ${text} Times below are in ms.\n\n${table}`);
};

const summaryOf = (run: Run): object => ({ ...run, samples: undefined, rows: rowsOf(run) });

const runOther = async (dir: string): Promise<Run> => ({
  ...(await runCoterie({ ...plan, checkout: dir, clientsOf: dir })),
  system: `coterie in ${dir}`,
});

const main = async (): Promise<void> => {
  if (plan.etcd && etcd.missing() !== undefined) throw new Error(etcd.missing());
  const { commit, node, machine } = settingNow();
  const setting =
    `${figure(plan.rate)} requests a second, ${plan.slow ? '' : `${figure(plan.keys)} `}values of ${figure(plan.valueBytes)} bytes; ` +
    `${plan.checkout ?? `commit ${commit}`}, Node.js ${node.slice(1)}. All servers and clients share ${machine}.`;
  console.log(setting);
  const runs: Run[] = [];
  const systems = [plan.slow ? runSlowCoterie : runCoterie];
  if (against !== undefined) systems.push(() => runOther(against));
  if (plan.etcd) systems.push(plan.slow ? runSlowEtcd : runEtcd);
  for (const measure of systems) {
    runs.push(await measure(plan));
    print(runs.at(-1)!);
    if (json !== undefined) writeJson(json, { plan, runs: runs.map(summaryOf) });
    if (html === undefined) continue;
    writeFileSync(html, pageHtml('The slowest requests', setting, runs.map(sectionOf)));
  }
};

await main().catch(reportFailure);
