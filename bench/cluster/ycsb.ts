/**
 * Runs YCSB's mixes on one cluster, each coordinated by the servers and then by the client: the
 * rate that a closed loop reaches, and the latencies at half of it.
 */
import { rounded } from '../support/numbers.ts';
import { YCSB, failuresIn, openLoop, percentileMs } from './jobs.ts';
import type { Coordination, Job } from './jobs.ts';
import { LoadGenerator, measured } from './load.ts';
import { Nodes } from './nodes.ts';

export type YcsbOptions = {
  readonly nodes: number;
  readonly connections: number;
  readonly keys: number;
  readonly valueBytes: number;
  readonly inFlight: number;
  /** Of each of a row's two measurements. */
  readonly seconds: number;
  readonly warmSeconds: number;
  readonly tell: (line: string) => void;
};

export type YcsbRow = {
  readonly workload: string;
  readonly coordination: Coordination;
  /** Of a closed loop. */
  readonly perSecond: number;
  /** CPU of all servers per operation of the closed loop. */
  readonly serverMicroseconds: number;
  /** Of an open loop at half of that, from the moment an operation was due, ms. */
  readonly halfPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  /** p99 of the delay of the generator's own event loop meanwhile. */
  readonly generatorLateMs: number;
  /** Of both. */
  readonly failed: number;
};

/** As YCSB has it: D adds keys, and E begins with new ones. */
const ORDER = ['a', 'b', 'c', 'f', 'd', 'e'] as const;
const COORDINATIONS = ['server', 'client'] as const;
const HALF = 0.5;

export const ycsb = async (options: YcsbOptions): Promise<readonly YcsbRow[]> => {
  const { keys, valueBytes, inFlight, seconds, warmSeconds, connections, tell } = options;
  const nodes = await Nodes.start({ nodes: options.nodes });
  const generator = new LoadGenerator();
  // A client that coordinates connects to every node, and more sockets mean more system calls.
  const clients = { server: connections, client: Math.ceil(connections / options.nodes) };
  const rows: YcsbRow[] = [];
  try {
    tell(`writing ${keys} keys of ${valueBytes} bytes`);
    await generator.open(nodes.addresses, connections);
    await generator.fill(keys, valueBytes);
    for (const workload of ORDER) {
      for (const coordination of COORDINATIONS) {
        // Only the connections are new: the generator keeps its contexts and its count of keys.
        await generator.open(nodes.addresses, clients[coordination], coordination);
        const job: Job = {
          ...{ type: 'run', seconds, pace: { type: 'closed', inFlight } },
          ...YCSB[workload]!,
          ...{ keys, valueBytes, timeoutMs: 5000 },
        };
        await generator.run({ ...job, seconds: warmSeconds });
        const most = await measured(generator, () => nodes.cpu, job);
        const pace = openLoop(most.perSecond * HALF);
        const half = await generator.run({ ...job, pace });
        const at = (percent: 50 | 99 | 99.9): number =>
          rounded(percentileMs(half.fromIntended, percent), 1);
        rows.push({
          ...{ workload: workload.toUpperCase(), coordination },
          perSecond: Math.round(most.perSecond),
          serverMicroseconds: Math.round(most.serverMicroseconds),
          halfPerSecond: Math.round(half.perSecond),
          ...{ p50Ms: at(50), p99Ms: at(99), p999Ms: at(99.9) },
          generatorLateMs: rounded(half.ownDelayMs.p99, 1),
          failed: failuresIn(most) + failuresIn(half),
        });
        tell(JSON.stringify(rows.at(-1)));
      }
    }
    return rows;
  } finally {
    await generator.close();
    await nodes.stop();
  }
};
