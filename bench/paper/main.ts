/**
 * `npm run bench -- paper`: the experiments of the Dynamo paper, each beside the paper's numbers.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { InvalidArgumentError } from 'commander';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger, positiveNumber } from '../support/flags.ts';
import { markdownTable } from '../support/markdown.ts';
import { pageHtml } from '../support/page.ts';
import type { Section } from '../support/page.ts';
import { reportFailure } from '../support/processes.ts';
import { settingNow, writeJson } from '../support/table.ts';
import { figure6, figure8 } from './balance.ts';
import { figure4, figure5, table2 } from './latency.ts';
import type { Plan } from './live.ts';
import { versions } from './versions.ts';

type Options = Plan & {
  readonly only: readonly string[];
  readonly patience: number;
  readonly json?: string;
  readonly html?: string;
};

const EXPERIMENTS = new Map<string, (plan: Plan) => Promise<Section> | Section>([
  ['4', figure4],
  ['5', figure5],
  ['6', figure6],
  ['8', figure8],
  ['6.3', versions],
  ['table2', table2],
]);
const NAMES = [...EXPERIMENTS.keys()];

const nameList = (text: string): readonly string[] => {
  const names = text.split(',');
  if (names.every((name) => EXPERIMENTS.has(name))) return names;
  throw new InvalidArgumentError(`Expected some of ${NAMES.join()}.`);
};

const outputFile = (path: string): string => {
  if (existsSync(dirname(path))) return path;
  throw new InvalidArgumentError('Expected a file in a folder that exists.');
};

const { only, patience, json, html, ...given } = wakefulCommand('npm run bench -- paper')
  .description('Repeats the experiments of the Dynamo paper in about six minutes. Prints Markdown.')
  .option('--only <names>', 'figures, § 6.3 or Table 2, separated by commas', nameList, NAMES)
  .option('--keys <count>', 'stored keys', positiveInteger, 10_000)
  .option('--value-bytes <count>', 'size of a value', positiveInteger, 1024)
  .option(
    '--seconds <seconds>',
    'for each case on real nodes; twice that in Table 2',
    positiveNumber,
    10,
  )
  .option('--warm <seconds>', 'warm-up of each cluster at full speed', positiveNumber, 15)
  .option('--patience <factor>', 'multiplies --seconds and --warm', positiveNumber, 1)
  .option('--json <file>', 'also write the tables and points there', outputFile)
  .option('--html <file>', 'also write a page with plots', outputFile)
  .parse()
  .opts<Options>();
const plan: Plan = { ...given, seconds: given.seconds * patience, warm: given.warm * patience };

const main = async (): Promise<void> => {
  const { commit, node, machine } = settingNow();
  const setting = `Commit ${commit}, Node.js ${node.slice(1)}. All servers and clients share ${machine}.`;
  console.log(setting);
  const sections: Section[] = [];
  for (const [index, name] of only.entries()) {
    console.error(
      `\n[${index + 1} of ${only.length}] ${name}, after ${Math.round(process.uptime())} s`,
    );
    const section = await EXPERIMENTS.get(name)!(plan);
    sections.push(section);
    console.log(`\n## ${section.title}\n\n${section.text}`);
    for (const { title, rows } of section.tables) {
      console.log(
        `\n${title}:\n\n${markdownTable(Object.keys(rows[0]!), rows.map(Object.values))}`,
      );
    }
    if (json !== undefined) writeJson(json, { plan, sections });
    if (html !== undefined) writeFileSync(html, pageHtml('The paper, measured', setting, sections));
  }
};

await main().catch(reportFailure);
