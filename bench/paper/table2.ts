/** Table 2: requests that a node coordinates against those the client does, on real processes. */
import { percentileMs } from '../cluster/jobs.ts';
import type { JobResult } from '../cluster/jobs.ts';
import { median, rounded } from '../support/numbers.ts';
import type { Section } from '../support/page.ts';
import { CONNECTIONS, capacityOf, doubtOf, jobOf, undisturbed, withCluster } from './live.ts';
import type { LiveOptions } from './live.ts';

export type Table2Row = {
  readonly coordination: 'server' | 'client';
  readonly readMeanMs: number;
  readonly writeMeanMs: number;
  readonly readP999Ms: number;
  readonly writeP999Ms: number;
  /** The largest share of the processors that the machine's host withheld in a round. */
  readonly stolenShare: number;
};
const DELAY_MS = 1;

/** Five nodes behind wires of 1 ms each way; rounds of both kinds of client in turn. */
export const table2 = ({ patience }: LiveOptions): Promise<readonly Table2Row[]> =>
  withCluster({ nodes: 5, delayMs: DELAY_MS }, async (nodes, generator) => {
    const ways = ['server', 'client'] as const;
    const perSecond = 0.2 * (await capacityOf(generator, jobOf('a', 1, 1)));
    const runs = { server: [] as JobResult[], client: [] as JobResult[] };
    for (let round = 0; round < 3; round++) {
      for (const coordination of ways) {
        await generator.open(nodes.addresses, CONNECTIONS, coordination);
        await generator.run(jobOf('a', perSecond, 2));
        const seconds = Math.max(1, 12 * patience);
        runs[coordination].push(await undisturbed(generator, jobOf('a', perSecond, seconds)));
      }
    }
    return ways.map((coordination) => {
      const of = (value: (run: JobResult) => number): number =>
        median(runs[coordination].map(value));
      return {
        coordination,
        readMeanMs: of(({ byOperation }) => byOperation.read?.meanMs ?? NaN),
        writeMeanMs: of(({ byOperation }) => byOperation.update?.meanMs ?? NaN),
        readP999Ms: of(({ byOperation }) => percentileMs(byOperation.read, 99.9)),
        writeP999Ms: of(({ byOperation }) => percentileMs(byOperation.update, 99.9)),
        stolenShare: Math.max(...runs[coordination].map((run) => run.stolenShare)),
      };
    });
  });

export const table2Section = (rows: readonly Table2Row[]): Section => {
  const [server, client] = rows;
  const ratio = client!.readMeanMs / server!.readMeanMs;
  return {
    title: 'Table 2: who coordinates',
    text:
      'The paper: coordination by the client takes a hop away. Its text says that the mean improves by 3 to 4 ms; its table ' +
      'says 2.35 ms for reads and 2.12 ms for writes.\n\n' +
      `Ours: five nodes, every connection ${DELAY_MS} ms slower each way, half reads and half updates of 1 KiB at a fifth of ` +
      `what this machine can do. The mean read of the client that coordinates is ${rounded(ratio, 2)} of the other's.` +
      doubtOf(rows),
    plots: [],
    tables: [
      {
        title: 'ms (medians of three rounds in turn)',
        rows: [
          {
            '': 'paper, server',
            'mean read': 3.9,
            'mean write': 4.02,
            'p99.9 read': 68.9,
            'p99.9 write': 68.5,
          },
          {
            '': 'paper, client',
            'mean read': 1.55,
            'mean write': 1.9,
            'p99.9 read': 30.4,
            'p99.9 write': 30.4,
          },
          ...rows.map((row) => ({
            '': `ours, ${row.coordination}`,
            'mean read': rounded(row.readMeanMs, 2),
            'mean write': rounded(row.writeMeanMs, 2),
            'p99.9 read': rounded(row.readP999Ms, 2),
            'p99.9 write': rounded(row.writeP999Ms, 2),
          })),
        ],
      },
    ],
  };
};
