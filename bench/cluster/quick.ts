/**
 * The headline: CPU of all servers per quorum operation, in *echoes*: multiples of what one bare
 * `ws` echo costs a server in the same minute. Three server processes, N = 3, R = W = 2, 64 in
 * flight on 8 connections, keys uniform among 100,000. Operations and echoes take many short
 * turns, since the host's speed changes within a second. Rate and percentiles are of an unbroken run
 * before these, because pauses would let the nodes catch up.
 *
 *   npm run bench:cluster -- --quick [--json FILE] [--only NAME] [--profile DIR]
 */
import { chosen } from '../support/chosen.ts';
import { median, rounded, sum } from '../support/numbers.ts';
import type { Cpu } from '../support/processes.ts';
import { openEcho } from './echo.ts';
import type { Echo } from './echo.ts';
import { YCSB, failuresIn, percentileMs } from './jobs.ts';
import type { Job } from './jobs.ts';
import { LoadGenerator } from './load.ts';
import { Nodes } from './nodes.ts';
import { besideEchoes, costOf } from './turns.ts';

const CONNECTIONS = 8;
const IN_FLIGHT = 64;
const TURN_SECONDS = { operations: 0.5, echoes: 0.2 };
/** More for puts: they cost a fifth more while held records go to their places, for seconds. */
const TURNS = { get: 12, put: 16 };

export type QuickCase = {
  readonly operation: string;
  readonly valueBytes: number;
  readonly echoes: number;
  /** Its standard error among the turns. Another start of the cluster may differ by more. */
  readonly plusMinus: number;
  readonly perSecond: number;
  readonly serverMicroseconds: number;
  /** The event loops' part of it; the rest is LMDB's writer and the collector's threads. */
  readonly loopMicroseconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly errors: number;
};

export type QuickOptions = {
  readonly only?: string | undefined;
  readonly profileDir?: string | undefined;
  readonly keys: number;
  /** Before each operation; all keys are written before the first. */
  readonly warmSeconds: number;
  /** Of the unbroken run. */
  readonly seconds: number;
};

type Wanted = {
  readonly name: string;
  readonly workload: 'put' | 'get';
  readonly bytes: number;
  readonly dw?: number;
};
const WANTED: readonly Wanted[] = [
  { name: 'put dw=0', workload: 'put', bytes: 100, dw: 0 },
  { name: 'put dw=1', workload: 'put', bytes: 100, dw: 1 },
  { name: 'get', workload: 'get', bytes: 100 },
  { name: 'put dw=0', workload: 'put', bytes: 1024, dw: 0 },
  { name: 'get', workload: 'get', bytes: 1024 },
];

export const quick = async (
  options: QuickOptions,
): Promise<{ readonly echoMicroseconds: number; readonly cases: readonly QuickCase[] }> => {
  const { only, profileDir, keys } = options;
  const cases = chosen(WANTED, ({ name, bytes }) => `${name} ${bytes}`, only);
  const nodes = await Nodes.start({ nodes: 3, profileDir });
  const generator = new LoadGenerator();
  const echo = await openEcho();
  try {
    const results: QuickCase[] = [];
    const echoes: number[] = [];
    await generator.open(nodes.addresses, CONNECTIONS);
    for (const wanted of cases) {
      // Writes all keys again if their values had another size: gets need the new ones.
      await generator.fill(keys, wanted.bytes);
      const { micro, result } = await compared(wanted, options, () => nodes.cpu, generator, echo);
      echoes.push(micro);
      results.push(result);
    }
    return { echoMicroseconds: rounded(median(echoes), 2), cases: results };
  } finally {
    await generator.close();
    await nodes.stop();
    await echo.close();
  }
};

const compared = async (
  { name, workload, bytes, dw }: Wanted,
  { keys, warmSeconds, seconds }: QuickOptions,
  spent: () => Cpu,
  generator: LoadGenerator,
  echo: Echo,
): Promise<{ readonly micro: number; readonly result: QuickCase }> => {
  const job: Job = {
    ...{ type: 'run', seconds, pace: { type: 'closed', inFlight: IN_FLIGHT } },
    ...YCSB[workload]!,
    ...{ keys, valueBytes: bytes, timeoutMs: 5000, dw },
  };
  await generator.run({ ...job, seconds: warmSeconds });
  const unbroken = await generator.runAtOnce(job);
  const turns = await besideEchoes(TURNS[workload], {
    operate: () => generator.runAtOnce({ ...job, seconds: TURN_SECONDS.operations }),
    echo: () => echo.microseconds(TURN_SECONDS.echoes),
    spent,
  });
  const cost = costOf(turns);
  const { fromStart } = unbroken;
  return {
    micro: cost.echoMicroseconds,
    result: {
      operation: name,
      valueBytes: bytes,
      echoes: rounded(cost.echoes, 1),
      plusMinus: rounded(cost.plusMinus, 1),
      perSecond: Math.round(unbroken.perSecond),
      serverMicroseconds: rounded(cost.serverMicroseconds, 1),
      loopMicroseconds: rounded(cost.loopMicroseconds, 1),
      p50Ms: rounded(percentileMs(fromStart, 50), 2),
      p99Ms: rounded(percentileMs(fromStart, 99), 2),
      p999Ms: rounded(percentileMs(fromStart, 99.9), 2),
      errors: sum([unbroken, ...turns.map(({ result }) => result)].map(failuresIn)),
    },
  };
};
