/** The rate of requests for one key against that for many keys, in turns on one cluster. */
import { median, rounded, sum } from '../support/numbers.ts';
import { YCSB, failuresIn, percentileMs } from './jobs.ts';
import type { Job } from './jobs.ts';
import { LoadGenerator, measured } from './load.ts';
import type { Measured } from './load.ts';
import { Nodes } from './nodes.ts';

export type HotKeyOptions = {
  /** The command of another build, whose nodes are measured instead. */
  readonly program: string | undefined;
  /** Only the operations whose name has this in it. */
  readonly only: string | undefined;
  readonly profileDir: string | undefined;
  readonly connections: number;
  readonly inFlight: number;
  readonly keys: number;
  readonly valueBytes: number;
  readonly rounds: number;
  readonly warmSeconds: number;
  readonly seconds: number;
};

export type HotKeyRow = Readonly<Record<string, string | number>>;

const OPERATIONS = [
  { name: 'last-write-wins put', workload: 'put' },
  { name: 'get', workload: 'get' },
] as const;

export const hotKey = async (options: HotKeyOptions): Promise<readonly HotKeyRow[]> => {
  const { program, only = '', profileDir, connections, keys, valueBytes } = options;
  const nodes = await Nodes.start({ nodes: 3, profileDir, ...(program && { program }) });
  const generator = new LoadGenerator();
  try {
    await generator.open(nodes.addresses, connections);
    await generator.fill(keys, valueBytes);
    const rows: HotKeyRow[] = [];
    for (const { name, workload } of OPERATIONS.filter((each) => each.name.includes(only))) {
      const turn = (among: number, seconds: number): Promise<Measured> => {
        const job: Job = {
          type: 'run',
          ...YCSB[workload]!,
          seconds,
          keys: among,
          valueBytes,
          pace: { type: 'closed', inFlight: options.inFlight },
          timeoutMs: 5000,
          lastWriteWins: true,
        };
        return measured(generator, () => nodes.cpu, job);
      };
      await turn(keys, options.warmSeconds);
      await turn(1, options.warmSeconds);
      const [spread, hot]: [Measured[], Measured[]] = [[], []];
      while (hot.length < options.rounds) {
        spread.push(await turn(keys, options.seconds));
        hot.push(await turn(1, options.seconds));
      }
      rows.push(rowOf(name, spread, spread), rowOf(`${name}, one key`, hot, spread));
    }
    return rows;
  } finally {
    await generator.close();
    await nodes.stop();
  }
};

/** Medians of `turns`; each ratio is to the turn of `spread` in the same round. */
const rowOf = (
  operation: string,
  turns: readonly Measured[],
  spread: readonly Measured[],
): HotKeyRow => {
  const ratios = turns.map(({ perSecond }, round) => perSecond / spread[round]!.perSecond);
  const medianOf = (figure: (turn: Measured) => number): number => median(turns.map(figure));
  return {
    operation,
    perSecond: Math.round(medianOf(({ perSecond }) => perSecond)),
    ofSpread: rounded(median(ratios), 2),
    least: rounded(Math.min(...ratios), 2),
    most: rounded(Math.max(...ratios), 2),
    serverMicroseconds: Math.round(medianOf(({ serverMicroseconds }) => serverMicroseconds)),
    p99Ms: Math.round(medianOf(({ fromStart }) => percentileMs(fromStart, 99))),
    failed: sum(turns.map(failuresIn)),
  };
};
