/**
 * `npm run bench -- soak`: what a service does in a week, on three nodes with rolling restarts. It
 * prints its setting, a line for each minute, and a summary. It exits with 1 if a check has failed.
 */
import { setMaxListeners } from 'node:events';
import { Option } from 'commander';
import { YCSB } from '../cluster/jobs.ts';
import { LoadGenerator } from '../cluster/load.ts';
import type { Nodes } from '../cluster/nodes.ts';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger, positiveNumber } from '../support/flags.ts';
import { temporaryFolder } from '../support/folder.ts';
import { sum } from '../support/numbers.ts';
import { holdIfInterrupted, reportFailure } from '../support/processes.ts';
import { settingNow, writeJson } from '../support/table.ts';
import { restartAll, startCluster, untilSafe } from './cluster.ts';
import { Findings } from './findings.ts';
import { growthOf, totalOf } from './growth.ts';
import { pause } from './pace.ts';
import { runPlainLoad } from './plain-load.ts';
import type { PlainLoad } from './plain-load.ts';
import { Sampler } from './samples.ts';
import { runService } from './service.ts';

type Flags = Omit<PlainLoad, 'rate'> &
  Readonly<Record<'minutes' | 'scale' | 'limit', number>> & {
    readonly restarts: number | false;
    readonly rate?: number;
    readonly json?: string;
  };

const PLAIN_PER_SECOND = 50;

const flags = wakefulCommand('npm run bench -- soak')
  .description(
    'Sessions, a cache, counters, a strong key and a watch, beside a load on plain keys.',
  )
  .option('--minutes <count>', 'how long', positiveNumber, 20)
  .option('--scale <factor>', 'multiplies all rates', positiveNumber, 1)
  .option('--limit <MiB>', 'replica.evictBytes', positiveInteger, 256)
  .option('--restarts <count>', 'rolling restarts, all in the first half', positiveInteger, 3)
  .option('--no-restarts', 'restart no node')
  .option(
    '--rate <per second>',
    `of the load on plain keys (default: ${PLAIN_PER_SECOND} times the scale)`,
    positiveInteger,
  )
  .option('--keys <count>', 'plain keys, written before', positiveInteger, 100_000)
  .option('--value-bytes <count>', 'of each plain value', positiveInteger, 100)
  .addOption(
    new Option('--workload <name>', 'on the plain keys').choices(Object.keys(YCSB)).default('a'),
  )
  .option('--json <file>', 'also write the results there, with all samples')
  .parse()
  .opts<Flags>();

const runSeconds = 60 * flags.minutes;
const plainLoad: PlainLoad = { ...flags, rate: flags.rate ?? PLAIN_PER_SECOND * flags.scale };
const findings = new Findings();
const folder = temporaryFolder('soak');

const print = (line: object): void => console.log(JSON.stringify(line));

/** A restart resets memory and descriptors, so the second half has none. */
const restartInFirstHalf = async (nodes: Nodes, signal: AbortSignal): Promise<void> => {
  const [begunMs, count] = [performance.now(), flags.restarts || 0];
  for (let restart = 1; restart <= count; restart++) {
    const dueMs = begunMs + (restart / (count + 1)) * (runSeconds / 2) * 1000;
    await pause(dueMs - performance.now(), signal);
    if (signal.aborted) return;
    await restartAll(nodes);
    findings.count('rolling restart', 'done');
  }
};

const runMinutes = async (
  generator: LoadGenerator,
  { samples }: Sampler,
  signal: AbortSignal,
): Promise<readonly object[]> => {
  const minutes: object[] = [];
  const begunMs = performance.now();
  for (let minute = 1; minute <= Math.ceil(flags.minutes) && !signal.aborted; minute++) {
    // The generator pauses between its jobs, which must not prolong the run.
    const leftSeconds = Math.min(60 * minute, runSeconds) - (performance.now() - begunMs) / 1000;
    const latency = await runPlainLoad(generator, plainLoad, Math.max(1, Math.round(leftSeconds)));
    minutes.push({ minute, ...latency, nodes: samples.map((ofNode) => ofNode.at(-1)) });
    print(minutes.at(-1)!);
  }
  return minutes;
};

const soak = async (nodes: Nodes, generator: LoadGenerator): Promise<void> => {
  await untilSafe(nodes);
  await generator.open(nodes.addresses, 8);
  await generator.fill(flags.keys, flags.valueBytes);
  print({ ...settingNow(), options: flags, addresses: nodes.addresses });

  const end = new AbortController();
  const { signal } = end;
  // Every session that pauses listens to it.
  setMaxListeners(0, signal);
  /** A part that throws ends the run, which still reports what it has found. */
  const endRun = async (error: Error): Promise<undefined> => {
    await holdIfInterrupted();
    findings.fail(`the run could not continue: ${error.message}`);
    end.abort();
  };
  const sampler = new Sampler(nodes, folder.path);
  const restarts = restartInFirstHalf(nodes, signal).catch(endRun);
  const [minutes] = await Promise.all([
    runMinutes(generator, sampler, signal)
      .catch(endRun)
      .finally(() => end.abort()),
    sampler.run(signal).catch(endRun),
    runService(nodes, { findings, scale: flags.scale, signal }, restarts).catch(endRun),
    restarts,
  ]);
  findings.fail(...nodes.surprises);

  const { samples } = sampler;
  const summary = {
    ...findings,
    evicted: sum(samples.map((ofNode) => totalOf(ofNode, 'evicted'))),
    purged: sum(samples.map((ofNode) => totalOf(ofNode, 'purged'))),
    growthInLastThird: samples.map((ofNode) => growthOf(ofNode, (2 / 3) * runSeconds)),
  };
  print(summary);
  for (const work of ['evicted', 'purged'] as const) {
    if (summary[work] === 0) console.error(`warning: no key was ${work}; raise --minutes`);
  }
  if (flags.json !== undefined) writeJson(flags.json, { ...flags, minutes, ...summary, samples });
  if (findings.broken > 0) process.exitCode = 1;
};

try {
  const nodes = await startCluster(folder.path, flags.limit);
  const generator = new LoadGenerator();
  try {
    await soak(nodes, generator);
  } finally {
    await generator.close();
    await nodes.stop();
  }
} catch (error) {
  await reportFailure(error);
} finally {
  folder.remove();
}
