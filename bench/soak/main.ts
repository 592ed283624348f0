/**
 * `npm run bench:soak -- --minutes 20`: a long run of three server processes at half of what a
 * closed loop reaches. Prints a line a minute: the clients' latencies, and each node's memory and
 * open handles, which should not grow, but for a row cache that still fills. Meanwhile a few
 * checked clients read, modify, write and delete; at the end the oracle of `npm run chaos` looks
 * for lost writes. Exit 1 if there are any.
 */
import { connect } from '../../src/client/index.ts';
import { integer } from '../../src/cli/shared/exit.ts';
import type { Status } from '../../src/node/runtime/telemetry/status.ts';
import { randomStream } from '../../src/sim/runtime/random.ts';
import { judge } from '../chaos/oracle.ts';
import { Workload } from '../chaos/workload.ts';
import { YCSB, disturbanceOf, openLoop, percentileMs } from '../cluster/jobs.ts';
import type { Disturbance, Job, JobResult } from '../cluster/jobs.ts';
import { LoadGenerator } from '../cluster/load.ts';
import { Nodes } from '../cluster/nodes.ts';
import { wakefulCommand } from '../support/awake.ts';
import { rounded, sum } from '../support/numbers.ts';
import { anonymousMb, handles, residentMb } from '../support/processes.ts';
import { settingNow, writeJson } from '../support/table.ts';

const SHARE = 0.5;
const SLICE_SECONDS = 60;
const WARM_SECONDS = 10;
const CHECKED_CLIENTS = 2;

type Minute = Disturbance & {
  readonly minute: number;
  readonly perSecond: number;
  /** Counts by code. */
  readonly errors: JobResult['errors'];
  readonly p99Ms: number;
  readonly p999Ms: number;
  /** p99 of how long after it was due a request left the generator. */
  readonly startedLateMs: number;
  /** CPU of all servers, the checked clients' share included, for each operation of the load. */
  readonly serverMicroseconds: number;
  /** Of each node, at the end of the minute. */
  readonly residentMb: readonly number[];
  /** The same without the pages of files. */
  readonly memoryMb: readonly number[];
  /** The part of it that cached rows have taken. */
  readonly rowCacheMb: readonly number[];
  readonly handles: readonly number[];
};

const options = wakefulCommand('npm run bench -- soak')
  .option('--minutes <count>', 'how long', integer, 20)
  .option('--rate <per second>', 'default: half of what a closed loop reaches', integer)
  .option('--keys <count>', 'written before', integer, 100_000)
  .option('--value-bytes <count>', 'of each value', integer, 100)
  .option('--workload <name>', 'a YCSB workload, or get, put', 'a')
  .option('--json <file>', 'the result, to be kept')
  .parse()
  .opts<{
    readonly minutes: number;
    readonly rate?: number;
    readonly keys: number;
    readonly valueBytes: number;
    readonly workload: string;
    readonly json?: string;
  }>();

const job: Job = {
  ...{ type: 'run', seconds: WARM_SECONDS, pace: { type: 'closed', inFlight: 64 } },
  ...YCSB[options.workload]!,
  ...{ keys: options.keys, valueBytes: options.valueBytes, timeoutMs: 10_000 },
};

const rowCacheMb = async (address: string): Promise<number> => {
  const client = connect(address, { addresses: 'given' });
  try {
    const { rowCache } = (await client.status()) as Pick<Status, 'rowCache'>;
    return Math.round(rowCache.bytes / 2 ** 20);
  } finally {
    await client.close();
  }
};

const minuteOf = async (
  minute: number,
  result: JobResult,
  cpuSeconds: number,
  { pids, addresses }: Nodes,
): Promise<Minute> => {
  const at = (percent: 99 | 99.9): number => rounded(percentileMs(result.fromIntended, percent), 1);
  return {
    minute,
    perSecond: Math.round(result.perSecond),
    errors: result.errors,
    ...{ p99Ms: at(99), p999Ms: at(99.9) },
    startedLateMs: rounded(percentileMs(result.startedLate, 99), 1),
    ...disturbanceOf(result),
    serverMicroseconds: Math.round((1e6 * cpuSeconds) / (result.perSecond * result.seconds)),
    residentMb: pids.map(residentMb),
    memoryMb: pids.map(anonymousMb),
    handles: pids.map(handles),
    rowCacheMb: await Promise.all(addresses.map(rowCacheMb)),
  };
};

/** Memory of the mean node without its row cache: the least and the most in the later half. */
const laterMb = (minutes: readonly Minute[]): readonly number[] => {
  const each = minutes
    .slice(minutes.length >> 1)
    .map(({ memoryMb, rowCacheMb }) => (sum(memoryMb) - sum(rowCacheMb)) / memoryMb.length);
  return [Math.min(...each), Math.max(...each)].map(Math.round);
};

const nodes = await Nodes.start({ nodes: 3 });
const generator = new LoadGenerator();
const end = new AbortController();
try {
  await generator.open(nodes.addresses, 8);
  await generator.fill(options.keys, options.valueBytes);
  await generator.run(job);
  const { perSecond: most } = await generator.run(job);
  const perSecond = options.rate ?? Math.max(1, Math.round(most * SHARE));
  process.stdout.write(
    `${JSON.stringify({ ...settingNow(), most: Math.round(most), perSecond })}\n`,
  );

  const stream = randomStream(1, 'soak');
  const workload = new Workload(() => stream.fraction());
  const client = connect(nodes.addresses);
  const checked = Array.from({ length: CHECKED_CLIENTS }, (_, i) =>
    workload.run(client, `c${i}`, end.signal),
  );
  const minutes: Minute[] = [];
  for (let minute = 1; minute <= options.minutes; minute++) {
    // With a pause in which the generator collects: within a minute that would stall all requests.
    const slice = { ...job, seconds: SLICE_SECONDS, pace: openLoop(perSecond) };
    let before = nodes.cpu;
    const result = await generator.run(slice, () => (before = nodes.cpu));
    minutes.push(await minuteOf(minute, result, nodes.cpu.seconds - before.seconds, nodes));
    process.stdout.write(`${JSON.stringify(minutes.at(-1))}\n`);
  }
  end.abort();
  await Promise.all(checked);
  const lost = judge(workload.writes, await workload.finalValues(client));
  await client.close();
  const summary = {
    ...workload.counts,
    broken: lost.length,
    laterMbWithoutRowCache: laterMb(minutes),
  };
  process.stdout.write(`${JSON.stringify(summary)}\n${lost.join('\n')}\n`);
  if (options.json !== undefined)
    writeJson(options.json, { ...options, most, minutes, ...summary });
  if (lost.length > 0) process.exitCode = 1;
} finally {
  end.abort();
  await generator.close();
  await nodes.stop();
}
