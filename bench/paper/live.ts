/** Measures the latencies of several cases on one cluster of real processes. */
import { YCSB, failuresIn, openLoop } from '../cluster/jobs.ts';
import type { Coordination, Job, JobResult } from '../cluster/jobs.ts';
import { LoadGenerator } from '../cluster/load.ts';
import type { Nodes } from '../cluster/nodes.ts';
import { percentile, sum } from '../support/numbers.ts';

export type Plan = {
  readonly keys: number;
  readonly valueBytes: number;
  /** Each case is measured for this long, in all rounds together. */
  readonly seconds: number;
  /** The warm-up lasts this many seconds. */
  readonly warm: number;
};

export type Case = {
  /** The load is a share of the rate that a closed loop of the first case reaches. */
  readonly load: number;
  readonly dw?: number;
  readonly coordination?: Coordination;
};

export type Latency = { readonly count: number; readonly meanMs: number; readonly p999Ms: number };

export type Outcome = Case & {
  /** This is the rate that was asked for. */
  readonly perSecond: number;
  readonly read: Latency;
  readonly write: Latency;
  /** Failed requests are left out of the latencies. */
  readonly failed: number;
  /** This is the largest share of the processors that the machine's host withheld in a round. */
  readonly stolenShare: number;
};

/** The cases take turns, so that a slow minute of the machine affects all of them. */
const ROUNDS = 3;

/** Percentiles are taken over all rounds, since one round has too few slow requests. */
const latencyOf = (runs: readonly JobResult[], operation: 'read' | 'update'): Latency => {
  const all = runs.flatMap(({ eachMs }) => eachMs[operation] ?? []);
  return { count: all.length, meanMs: sum(all) / all.length, p999Ms: percentile(all, 99.9) };
};

/** Fills and warms `nodes`, measures each case in an open loop, and stops the nodes. */
export const measure = async (
  nodes: Nodes,
  workload: 'a' | 'put',
  cases: readonly Case[],
  { keys, valueBytes, seconds, warm }: Plan,
): Promise<readonly Outcome[]> => {
  const generator = new LoadGenerator();
  generator.hurry();
  const open = (coordination?: Coordination): Promise<void> =>
    generator.open(nodes.addresses, nodes.addresses.length, coordination);
  const closed: Job = {
    type: 'run',
    ...YCSB[workload]!,
    pace: { type: 'closed', inFlight: 64 },
    seconds: warm / 4,
    keys,
    valueBytes,
    timeoutMs: 5000,
    dw: cases[0]!.dw,
  };
  try {
    console.error(`writing ${keys} keys, and warming up for ${warm} s`);
    await open();
    await generator.fill(keys, valueBytes);
    // Each kind of client runs code of its own. The last quarter of the warm-up finds the capacity.
    for (let quarter = 2; quarter >= 0; quarter--) {
      await open(cases[quarter]?.coordination);
      await generator.run(closed);
    }
    const capacity = (await generator.run(closed)).perSecond;
    const runs = cases.map((): JobResult[] => []);
    for (let round = 1; round <= ROUNDS; round++) {
      console.error(`round ${round} of ${ROUNDS}, at shares of ${Math.round(capacity)} a second`);
      for (const [index, { load, dw, coordination }] of cases.entries()) {
        const pace = openLoop(load * capacity);
        const job = { ...closed, pace, dw, seconds: seconds / ROUNDS, tellsEach: true };
        if (coordination !== undefined) {
          // New clients first fetch the ring and connect to the nodes, which is not measured.
          await open(coordination);
          await generator.runAtOnce({ ...job, seconds: warm / 15 });
        }
        runs[index]!.push(await generator.run(job));
      }
    }
    return runs.map((own, index) => ({
      ...cases[index]!,
      perSecond: own[0]!.targetPerSecond!,
      read: latencyOf(own, 'read'),
      write: latencyOf(own, 'update'),
      failed: sum(own.map(failuresIn)),
      stolenShare: Math.max(...own.map(({ stolenShare }) => stolenShare)),
    }));
  } finally {
    await generator.close();
    await nodes.stop();
  }
};
