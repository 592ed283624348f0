/** A node returns to the hints that the others have kept for it, while clients go on. */
import { YCSB, failuresIn } from '../cluster/jobs.ts';
import type { Job, JobResult } from '../cluster/jobs.ts';
import { LoadGenerator } from '../cluster/load.ts';
import { openLoop } from '../cluster/sizing.ts';
import { percentile, sum } from '../support/numbers.ts';
import { FilledCluster } from './filled-cluster.ts';
import type { Setup } from './filled-cluster.ts';

export type Handoff = {
  readonly megabytes: number;
  readonly seconds: number;
  readonly failed: number;
  readonly p99Ms: number;
};

const [STAYING, RETURNING] = [[0, 1], 2];

/** Every put follows a get, and so replaces the value: blind puts would make the rows grow. */
const jobOf = ({ keys, valueBytes }: Setup, perSecond: number): Job => ({
  type: 'run',
  mix: YCSB['f']!.mix,
  choice: 'uniform',
  timeoutMs: 10_000,
  tellsEach: true,
  keys,
  valueBytes,
  pace: openLoop(perSecond),
  seconds: 1,
});

export const handoffUnderLoad = (setup: Setup, perSecond: number): Promise<Handoff> =>
  FilledCluster.with(3, { ...setup, keys: 100 }, async (cluster) => {
    const { nodes } = cluster;
    const hintsLeft = (): Promise<number> => cluster.operator.hintsAt(STAYING);
    const generator = new LoadGenerator();
    try {
      await nodes.end(RETURNING);
      await generator.open(nodes.addresses.slice(0, RETURNING), 8);
      await generator.fill(setup.keys, setup.valueBytes);
      nodes.launch(RETURNING);
      await nodes.listening(RETURNING);
      const beganMs = performance.now();
      const runs: JobResult[] = [];
      do runs.push(await generator.runAtOnce(jobOf(setup, perSecond)));
      while ((await hintsLeft()) > perSecond && performance.now() < setup.deadlineMs);
      if ((await hintsLeft()) > perSecond) throw new Error('the hints did not arrive in time');
      return {
        megabytes: (setup.keys * setup.valueBytes) / 1e6,
        seconds: (performance.now() - beganMs) / 1000,
        failed: sum(runs.map(failuresIn)),
        p99Ms: percentile(
          runs.flatMap(({ eachMs }) => Object.values(eachMs).flat()),
          99,
        ),
      };
    } finally {
      await generator.close();
    }
  });
