/** `npm run bench`: what the small parts cost, each alone in one process. */
import { readFileSync } from 'node:fs';
import { Command } from 'commander';
import { chosen } from '../support/chosen.ts';
import { positiveNumber } from '../support/flags.ts';
import { markdownTable } from '../support/markdown.ts';
import { settingNow, writeJson } from '../support/table.ts';
import { BACKGROUND_CASES } from './background.ts';
import { samplesOf } from './case.ts';
import { PURE_CASES } from './cases.ts';
import { COORDINATOR_CASES } from './coordinators.ts';
import { timeReference } from './reference.ts';
import { STORAGE_CASES } from './storage.ts';
import { driftOf, timingOf, verdictOf } from './timings.ts';
import type { Timing } from './timings.ts';

type Flags = {
  readonly json?: string;
  readonly compare?: string;
  readonly only?: string;
  readonly brief?: true;
  readonly time: number;
};

const program: Command = new Command('bench')
  .option('--json <file>', 'also write the results there')
  .option('--compare <file>', 'show what changed against results written earlier')
  .option('--only <text>', 'only cases whose name has this in it')
  .option('--brief', "only the cases of the manual's table")
  .option('--time <ms>', 'how long each case runs', positiveNumber, 500)
  .parse();
const { json, compare, only, brief, time } = program.opts<Flags>();

/** Ends the program with the message of what `task` throws. */
const orExit = <T>(flag: string, task: () => T): T => {
  try {
    return task();
  } catch (error) {
    program.error(`error: ${flag}: ${(error as Error).message}`, { exitCode: 2 });
  }
};

const isTiming = (found: Partial<Timing> | null): boolean =>
  [found?.medianNs, found?.madNs, found?.samples].every(Number.isFinite);

const timingsIn = (file: string): readonly Timing[] => {
  const text = readFileSync(file, 'utf8');
  try {
    const { timings } = JSON.parse(text) as { readonly timings: readonly Timing[] };
    if (timings.every(isTiming)) return timings;
  } catch {
    // The error below says more than the parser's.
  }
  throw new Error(`${file} was not written by --json of this benchmark`);
};

const shown = (ns: number): string => {
  const [scale, unit] = ns < 999.5 ? [1, 'ns'] : ns < 999_500 ? [1e3, 'µs'] : [1e6, 'ms'];
  return `${Number((ns / scale).toPrecision(3))} ${unit}`;
};

const all = [...PURE_CASES, ...COORDINATOR_CASES, ...BACKGROUND_CASES, ...STORAGE_CASES];
const offered = brief ? all.filter(({ isInManual }) => isInManual) : all;
const cases = orExit('--only', () => chosen(offered, ({ name }) => name, only));
const earlier = compare === undefined ? undefined : orExit('--compare', () => timingsIn(compare));

const timings: Timing[] = [];
const showProgress = (text: string): void => {
  if (process.stderr.isTTY) process.stderr.write(`\r\x1b[K${text}`);
};
const referenceMs = time / 5;
const references = [await timeReference(referenceMs)];
for (const each of cases) {
  showProgress(`${timings.length + 1} of ${cases.length}: ${each.name}`);
  const timing = timingOf(each.name, await samplesOf(each, time));
  references.push(await timeReference(referenceMs));
  timings.push({ ...timing, referenceNs: references.slice(-2) });
}
showProgress('');

const percent = (share: number): string => `${Math.round(100 * share)} %`;

const rowOf = (now: Timing): readonly string[] => {
  const row = [now.name, shown(now.medianNs), percent(now.madNs / now.medianNs)];
  if (earlier === undefined) return row;
  const before = earlier.find(({ name }) => name === now.name);
  const change = before
    ? [
        shown(before.medianNs),
        (now.medianNs / before.medianNs).toFixed(2),
        percent(driftOf(before, now)),
      ]
    : ['', '', ''];
  return [...row, ...change, verdictOf(before, now)];
};

const { commit, machine, node } = settingNow();
const heading = [
  'Case',
  'Median',
  '±',
  ...(earlier ? ['Before', 'Ratio', 'Host drift', 'Verdict'] : []),
];
console.log(`commit ${commit}, ${machine}, Node ${node}\n`);
console.log(markdownTable(heading, timings.map(rowOf)));
if (json !== undefined) orExit('--json', () => writeJson(json, { timings }));
