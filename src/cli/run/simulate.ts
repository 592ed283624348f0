/** `coterie simulate`: whole clusters in one process, under faults, one seed each. */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type { Command } from 'commander';
import { COMMAND_PATH } from '../../adapters/command-path.ts';
import { nodeDigest } from '../../adapters/node-digest.ts';
import type { Basket } from '../../sim/checkers/baskets.ts';
import { RunRecorder } from '../../inspector/recorder/recording.ts';
import { FAULT_NAMES } from '../../sim/world/faults.ts';
import { counted } from '../../core/base/counted.ts';
import { parseChoice, parseList as parseWords } from '../../core/input/words.ts';
import { flagsOf, parseList, reportOf } from '../../sim/runner/report.ts';
import { runSeed } from '../../sim/runner/run.ts';
import type { RunOptions, RunResult } from '../../sim/runner/run.ts';
import { checkWishes } from '../../sim/world/scenario.ts';
import type { ScenarioOptions } from '../../sim/world/scenario.ts';
import { shrink } from '../../sim/runner/shrink.ts';
import { basketOf } from '../../sim/merger-on-trial.ts';
import type { MergerOnTrial } from '../../sim/merger-on-trial.ts';
import { CommandFailure, integer, usage } from '../shared/exit.ts';
import { durationIn } from '../shared/flag-values.ts';
import { asUsage } from '../shared/settings.ts';
import { addPairCounts, pairCountsOf, pairsText } from './pair-counts.ts';
import type { PairCounts } from './pair-counts.ts';
import { RunDigests } from './run-digests.ts';
import type { Digests } from './run-digests.ts';

type SimulateFlags = {
  readonly seed?: number;
  readonly runs: number;
  readonly minutes?: number;
  readonly from?: number;
  readonly nodes?: number;
  readonly n?: number;
  readonly keys?: number;
  readonly clients?: number;
  readonly operations?: number;
  readonly faults: string;
  readonly limits?: string;
  readonly sites?: boolean;
  readonly strong?: boolean;
  readonly onlyStrikes?: string;
  readonly onlyOperations?: string;
  readonly jobs?: number;
  readonly shrink: boolean;
  readonly trace?: boolean;
  readonly digests?: boolean;
  /** A file, or `true` for one named after the seed. */
  readonly inspect?: string | true;
  readonly json?: boolean;
  /** A module whose merger is tried. */
  readonly merge?: string;
};

/** The options of every run, except its seed. */
type Wishes = Omit<RunOptions, 'seed'>;

type Totals = {
  runs: number;
  readonly first: number;
  readonly failed: number[];
  operations: number;
  virtualMs: number;
  readonly paths: Record<string, number>;
  readonly pairs: PairCounts;
  /** For one seed: SHA-256 of its transcript, equal on every run and machine, and its recording. */
  transcript?: string;
  recording?: string;
  /** With `--digests`, those of each seed. */
  digests?: Digests[];
};

/** How long a failing story is shortened. */
const SHRINK_MS = 60_000;
const SHRINK_RUNS = 300;
/** Fewer seeds than this are not worth another process. */
const SEEDS_PER_JOB = 10;
/** Fewer runs miss so many pairs that a list of them says nothing. */
const PAIRS_FROM_RUNS = 100;
/** With `--minutes`, as many seeds as there is time for. */
const ENDLESS = 100_000_000;

/** Clearer names for some of the counted cases. `--json` prints the simulator's own names. */
const CASE_NAMES: Readonly<Record<string, string>> = {
  'put again': 'applied put resent',
  'write of what is held': 'write replicated with a reference to the previous version',
  'record forgotten by a stand-in': 'record dropped by a fallback',
  'record at its limits': 'record at its metadata limit',
  'frame doubled': 'frame duplicated',
  'old retry': 'retry refused as too old',
  'clock refused': 'timestamp refused',
  'sibling cap': 'sibling limit reached',
  'delete forgotten': 'tombstone purged',
  'expired value forgotten': 'expired value purged',
  'change of a copy that missed a renewal': 'write to a replica that missed a TTL renewal',
  'command of the table': 'random Redis command',
  'keys taken back': 'node resumed applying operations',
  'actors resumed': 'writer ids resumed',
  'strong unmet': 'strong condition not met',
  'strong row reaped': 'strong row purged',
  'record written to its place': 'record written to the records table',
  'safe after a return': 'safe to stop a node after one returned',
  'message promised under faults': 'message delivery checked under faults',
  'the dead are removed': 'dead node removed',
  'items put in': 'items added',
};

export const addSimulateCommand = (program: Command): void => {
  program
    .command('simulate')
    .description(
      'run deterministic cluster simulations with fault injection, and check every guarantee',
    )
    .option('--seed <seed>', 'run only this seed; a seed always gives the same run', integer)
    .option('--runs <count>', 'number of runs, each with its own seed', integer, 100)
    .option('--minutes <minutes>', 'run seeds for this long', durationIn('minutes'))
    .option('--from <seed>', 'the first seed (default: random)', integer)
    .option('--nodes <count>', 'initial number of nodes (default: 3 to 7, by seed)', integer)
    .option('--n <count>', 'initial replication factor (default: 1 to 5, by seed)', integer)
    .option('--keys <count>', 'number of keys (default: 4 to 11, by seed)', integer)
    .option(
      '--clients <count>',
      'number of concurrent clients (default: 6 to 14, by seed)',
      integer,
    )
    .option('--operations <count>', 'number of operations per run', integer)
    .option('--faults <mix>', 'all, none, or a comma-separated list of fault kinds', 'all')
    .option('--sites', 'use multiple sites in every run (default: one run in four)')
    .option('--no-sites', 'use a single site in every run')
    .option('--strong', 'use strong keys in every run (default: one run in five)')
    .option('--no-strong', 'never use strong keys')
    .option('--limits <which>', 'roomy or tiny: size limits for version vectors and put ids')
    .option(
      '--only-strikes <numbers>',
      'only these faults, numbered as in the replay command of a failure',
    )
    .option('--only-operations <numbers>', 'only these operations')
    .option('--jobs <count>', 'processes to run in parallel (default: one per core)', integer)
    .option('--no-shrink', 'do not reduce a failing run to a smaller one')
    .option('--trace', 'print a trace of the run, one event per line')
    .option('--digests', 'print digests of each transcript, and of its frames and stored bytes')
    .option('--inspect [file]', 'record the run of one seed for replay in the inspector')
    .option('--json', 'print the totals as JSON')
    .option(
      '--merge <file>',
      'test whether the merge function that an ES module exports loses items',
    )
    .addHelpText(
      'after',
      `\nKinds of faults: ${[...FAULT_NAMES, 'network'].join(', ')}\n` +
        '\nExamples:\n  coterie simulate --seed 42 --trace\n' +
        '  coterie simulate --minutes 5 --faults kill,cut,network\n' +
        '  coterie simulate --merge ./merge-carts.mjs --runs 20\n',
    )
    .action(simulate);
};

const simulate = async (flags: SimulateFlags): Promise<void> => {
  const wishes: Wishes = {
    ...wishesOf(flags),
    digest: nodeDigest,
    basket: flags.merge === undefined ? undefined : await basketIn(flags.merge),
  };
  if (flags.inspect !== undefined && flags.seed === undefined) {
    throw usage('--inspect records a single run, so it needs --seed');
  }
  if (flags.runs < 1) throw usage(`--runs must be at least 1, found ${flags.runs}`);
  const first = flags.seed ?? flags.from ?? Math.floor(Math.random() * 1_000_000_000);
  const runs = flags.seed !== undefined ? 1 : flags.minutes === undefined ? flags.runs : ENDLESS;
  const jobs = Math.min(flags.jobs ?? availableParallelism(), Math.ceil(runs / SEEDS_PER_JOB));
  const startedMs = performance.now();
  const totals =
    jobs > 1 && flags.trace !== true
      ? await runShared(first, runs, jobs, flags, wishes)
      : await runBatch(first, runs, flags, wishes);
  print(totals, performance.now() - startedMs, flags);
  if (totals.failed.length > 0) throw new CommandFailure('a guarantee was violated', 1);
};

const wishesOf = (flags: SimulateFlags): ScenarioOptions => {
  const { nodes, n, keys, clients, operations, limits, onlyStrikes, onlyOperations, faults } =
    flags;
  return asUsage(() => {
    const wishes = {
      ...{ nodes, n, keys, clients, operations },
      sites: flags.sites,
      strong: flags.strong,
      limits: parseChoice(limits, ['roomy', 'tiny']) ?? limits,
      faults: parseChoice(faults, ['all', 'none']) ?? kindsIn(faults),
      onlyStrikes: onlyStrikes === undefined ? undefined : parseList(onlyStrikes),
      onlyOperations: onlyOperations === undefined ? undefined : parseList(onlyOperations),
    } as ScenarioOptions;
    checkWishes(wishes);
    return wishes;
  });
};

/** An unknown or empty list is kept for `checkWishes` to refuse. */
const kindsIn = (list: string): readonly string[] => {
  const kinds = parseWords(list)!.map(
    (kind) => parseChoice(kind, [...FAULT_NAMES, 'network']) ?? kind,
  );
  return kinds.length === 0 ? [list] : kinds;
};

/** The basket of the merger that a module exports, by default or as `merge`. */
const basketIn = async (file: string): Promise<Basket> => {
  try {
    const module = (await import(pathToFileURL(resolve(file)).href)) as Record<string, unknown>;
    return basketOf((module['default'] ?? module['merge']) as MergerOnTrial);
  } catch (error) {
    throw usage(`--merge ${file}: ${error instanceof Error ? error.message : String(error)}`);
  }
};

/** Runs the seeds one after another, in this process. */
const runBatch = async (
  first: number,
  runs: number,
  flags: SimulateFlags,
  wishes: Wishes,
): Promise<Totals> => {
  const totals: Totals = {
    runs: 0,
    first,
    failed: [],
    operations: 0,
    virtualMs: 0,
    paths: {},
    pairs: {},
  };
  const endMs = performance.now() + (flags.minutes ?? Infinity) * 60_000;
  const recorder = flags.inspect === undefined ? undefined : new RunRecorder();
  for (let seed = first; seed < first + runs && performance.now() < endMs; seed++) {
    const options = { seed, ...wishes };
    const hashes = new RunDigests();
    const observer = flags.digests === true && { observe: hashes.observe };
    const result = runSeed({ ...options, ...observer, watch: recorder?.watch });
    const digests = hashes.finish(result);
    if (flags.digests === true) (totals.digests ??= []).push(digests);
    const { operations, virtualMs, counters, broken } = result;
    const failed = broken === undefined ? [] : [seed];
    const [paths, pairs] = [Object.fromEntries(counters), pairCountsOf(result)];
    count(totals, { runs: 1, failed, operations, virtualMs, paths, pairs });
    if (flags.trace === true) process.stdout.write(`${result.transcript.join('\n')}\n`);
    if (broken !== undefined && flags.json !== true) {
      process.stdout.write(tell(result, options, flags));
    }
    if (recorder !== undefined) totals.recording = recordingOf(recorder, result, flags.inspect!);
    if (flags.seed !== undefined) totals.transcript = digests.transcript;
    // Process 1 ends on a signal only by its handler, which needs a turn.
    await nextTurn();
  }
  return totals;
};

/** Shares the seeds among `jobs` processes, and tells their failures here. */
const runShared = async (
  first: number,
  runs: number,
  jobs: number,
  flags: SimulateFlags,
  wishes: Wishes,
): Promise<Totals> => {
  const share = Math.ceil(runs / jobs);
  const same = [...flagsOf(wishes), ...(flags.merge === undefined ? [] : ['--merge', flags.merge])];
  if (flags.digests === true) same.push('--digests');
  const parts = await Promise.all(
    // Rounded up, the shares may be fewer than the jobs.
    Array.from({ length: Math.ceil(runs / share) }, (_, job) => {
      const from = first + job * share;
      const count = Math.min(share, first + runs - from);
      const minutes =
        flags.minutes === undefined ? [] : ['--minutes', `${Math.round(flags.minutes * 60_000)}ms`];
      return runElsewhere(['--from', `${from}`, '--runs', `${count}`, ...minutes, ...same]);
    }),
  );
  const totals: Totals = {
    runs: 0,
    first,
    failed: [],
    operations: 0,
    virtualMs: 0,
    paths: {},
    pairs: {},
  };
  for (const part of parts) count(totals, part);
  for (const seed of flags.json === true ? [] : totals.failed) {
    const options = { seed, ...wishes };
    process.stdout.write(tell(runSeed(options), options, flags));
  }
  return totals;
};

const count = (totals: Totals, part: Omit<Totals, 'first'>): void => {
  totals.runs += part.runs;
  totals.operations += part.operations;
  totals.virtualMs += part.virtualMs;
  totals.failed.push(...part.failed);
  addPairCounts(totals.pairs, part.pairs);
  if (part.digests !== undefined) totals.digests = [...(totals.digests ?? []), ...part.digests];
  for (const [path, times] of Object.entries(part.paths)) {
    totals.paths[path] = (totals.paths[path] ?? 0) + times;
  }
};

const runElsewhere = (args: readonly string[]): Promise<Totals> =>
  new Promise((resolve, reject) => {
    const line = [COMMAND_PATH, 'simulate', '--jobs', '1', '--json', ...args];
    const child = spawn(process.execPath, line, { stdio: ['ignore', 'pipe', 'pipe'] });
    const said = { stdout: '', stderr: '' };
    child.stdout.on('data', (chunk) => (said.stdout += String(chunk)));
    child.stderr.on('data', (chunk) => (said.stderr += String(chunk)));
    child.on('error', reject);
    child.on('close', (code) => {
      try {
        resolve(JSON.parse(said.stdout) as Totals);
      } catch {
        reject(
          new CommandFailure(`a simulator process ended with exit code ${code}: ${said.stderr}`, 3),
        );
      }
    });
  });

const print = (totals: Totals, tookMs: number, flags: SimulateFlags): void => {
  const { runs, first, failed, operations, virtualMs, paths, transcript, recording } = totals;
  const rate = {
    seedsPerMinute: Math.round((runs / tookMs) * 60_000),
    operationsPerRun: Math.round(operations / Math.max(1, runs)),
    speed: Math.round(virtualMs / tookMs),
  };
  if (flags.json === true) {
    process.stdout.write(`${JSON.stringify({ ...totals, ...rate })}\n`);
    return;
  }
  for (const each of totals.digests ?? []) {
    process.stdout.write(`digests ${each.seed} ${each.transcript} ${each.bytes}\n`);
  }
  if (recording !== undefined)
    process.stdout.write(`to view the recording, run: coterie inspect ${recording}\n`);
  if (transcript !== undefined) process.stdout.write(`transcript ${transcript}\n`);
  const visited = Object.entries(paths).map(
    ([path, count]) => `${CASE_NAMES[path] ?? path} ${count}`,
  );
  process.stdout.write(
    `${counted(runs, 'run')} from seed ${first}: ${failed.length} failed, ` +
      `${rate.operationsPerRun} operations per run, ${rate.seedsPerMinute} seeds per minute, ` +
      `${rate.speed} times real time\nhow often each case occurred: ${visited.join(', ')}\n`,
  );
  if (runs >= PAIRS_FROM_RUNS) process.stdout.write(pairsText(totals.pairs));
};

/** The shortest story that breaks the same promise. */
const tell = (result: RunResult, options: RunOptions, flags: SimulateFlags): string => {
  const merge = flags.merge === undefined ? '' : ` --merge ${flags.merge}`;
  if (!flags.shrink || flags.trace === true) return reportOf(result, options, merge);
  const endMs = performance.now() + SHRINK_MS;
  const goesOn = (): boolean => performance.now() < endMs;
  const shrunk = shrink(result, options, { runsMax: SHRINK_RUNS, goesOn });
  return reportOf(shrunk.result, shrunk.options, merge);
};

/** Writes the recording and returns its path. */
const recordingOf = (recorder: RunRecorder, result: RunResult, file: string | true): string => {
  const path = file === true ? `coterie-seed-${result.seed}.json` : file;
  writeFileSync(path, JSON.stringify(recorder.recording(result)));
  return path;
};
