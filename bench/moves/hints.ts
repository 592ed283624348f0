/** A node returns to the hints that the others have kept for it, while clients go on. */
import { failuresIn } from '../cluster/jobs.ts';
import type { JobResult } from '../cluster/jobs.ts';
import { LoadGenerator } from '../cluster/load.ts';
import { openLoop } from '../cluster/sizing.ts';
import { sum } from '../support/numbers.ts';
import { FilledCluster } from './filled-cluster.ts';
import type { Setup } from './filled-cluster.ts';
import { jobOf, p99MsOf } from './under-load.ts';

export type Handoff = {
  readonly megabytes: number;
  readonly seconds: number;
  readonly failed: number;
  readonly p99Ms: number;
};

const [STAYING, RETURNING] = [[0, 1], 2];

export const handoffUnderLoad = (setup: Setup, perSecond: number): Promise<Handoff> =>
  FilledCluster.with(3, { ...setup, keys: 100 }, async (cluster) => {
    const { nodes } = cluster;
    const hintsLeft = async (): Promise<number> => {
      const statuses = await Promise.all(STAYING.map((index) => cluster.status(index)));
      return sum(statuses.map(({ node, nodes: all }) => all.find(({ id }) => id === node)!.hints));
    };
    const generator = new LoadGenerator();
    try {
      await nodes.end(RETURNING);
      await generator.open(nodes.addresses.slice(0, RETURNING), 8);
      await generator.fill(setup.keys, setup.valueBytes);
      nodes.launch(RETURNING);
      await nodes.listening(RETURNING);
      const beganMs = performance.now();
      const runs: JobResult[] = [];
      do runs.push(await generator.runAtOnce(jobOf(setup, openLoop(perSecond), 1)));
      while ((await hintsLeft()) > perSecond && performance.now() < setup.deadlineMs);
      if ((await hintsLeft()) > perSecond) throw new Error('the hints did not arrive in time');
      return {
        megabytes: (setup.keys * setup.valueBytes) / 1e6,
        seconds: (performance.now() - beganMs) / 1000,
        failed: sum(runs.map(failuresIn)),
        p99Ms: p99MsOf(runs),
      };
    } finally {
      await generator.close();
    }
  });
