/** A join while clients ask for a quarter of what the cluster can do. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Status } from '../../src/node/telemetry/status.ts';
import { YCSB, failuresIn } from '../cluster/jobs.ts';
import type { Job, JobResult } from '../cluster/jobs.ts';
import { LoadGenerator } from '../cluster/load.ts';
import { openLoop } from '../cluster/sizing.ts';
import { percentile, sum } from '../support/numbers.ts';
import { FilledCluster } from './filled-cluster.ts';
import type { Setup } from './filled-cluster.ts';

export type LoadedJoin = {
  /** Operations a second that were offered. */
  readonly perSecond: number;
  readonly seconds: number;
  readonly megabytesPerSecond: number;
  /** The join was not followed to its end. Its rate is that of the rows received until then. */
  readonly isCutOff: boolean;
  readonly operations: number;
  readonly failed: number;
  readonly errorCodes: readonly string[];
  readonly p99MsBefore: number;
  readonly p99Ms: number;
  readonly problems: readonly string[];
};

type Load = { readonly perSecond?: number | undefined; readonly secondsMax: number };
/** A node without streams does not report them. */
type Received = Pick<Status, 'repair'> & { readonly streams?: { readonly records: number } };
type Progress = Pick<LoadedJoin, 'seconds' | 'megabytesPerSecond' | 'isCutOff'>;

const SHARE = 0.25;
const SECONDS = { warm: 10, saturated: 2, before: 5, run: 1 };
const SATURATING = { type: 'closed', inFlight: 64 } as const;

/** Every put follows a get, and so replaces the value: blind puts would make the rows grow. */
export const jobOf = ({ keys, valueBytes }: Setup, pace: Job['pace'], seconds: number): Job => ({
  type: 'run',
  mix: YCSB['f']!.mix,
  choice: 'uniform',
  timeoutMs: 10_000,
  tellsEach: true,
  keys,
  valueBytes,
  pace,
  seconds,
});

export const p99MsOf = (runs: readonly JobResult[]): number =>
  percentile(
    runs.flatMap(({ eachMs }) => Object.values(eachMs).flat()),
    99,
  );

const follow = async (
  cluster: FilledCluster,
  spare: number,
  secondsMax: number,
): Promise<Progress> => {
  const beganMs = performance.now();
  const signal = AbortSignal.timeout(Math.ceil(secondsMax * 1000));
  try {
    const { seconds, megabytesPerSecond } = await cluster.join(spare, signal);
    return { seconds, megabytesPerSecond, isCutOff: false };
  } catch (error) {
    if (!signal.aborted) throw error;
    const { repair, streams }: Received = await cluster.status(spare);
    const rows = sum(repair.map(({ pulled }) => pulled)) + (streams?.records ?? 0);
    const seconds = (performance.now() - beganMs) / 1000;
    return { seconds, megabytesPerSecond: cluster.megabytesOf(rows) / seconds, isCutOff: true };
  }
};

export const joinUnderLoad = (setup: Setup, load: Load): Promise<LoadedJoin> =>
  FilledCluster.with(3, setup, async (cluster) => {
    const generator = new LoadGenerator();
    try {
      await generator.open(cluster.nodes.addresses, 8, 'owner');
      const spare = await cluster.addSpare();
      await generator.runAtOnce(jobOf(setup, SATURATING, SECONDS.warm));
      const saturated = (): Promise<JobResult> =>
        generator.runAtOnce(jobOf(setup, SATURATING, SECONDS.saturated));
      const perSecond = load.perSecond ?? Math.round((await saturated()).perSecond * SHARE);
      // The nodes write what the saturating load has left in their buffers.
      await sleep(1000);
      const job = jobOf(setup, openLoop(perSecond), SECONDS.run);
      const before = await generator.run({ ...job, seconds: SECONDS.before });

      const runs: JobResult[] = [];
      const ended = new AbortController();
      const keepUpLoad = async (): Promise<void> => {
        while (!ended.signal.aborted) runs.push(await generator.runAtOnce(job));
      };
      const [progress] = await Promise.all([
        follow(cluster, spare, load.secondsMax).finally(() => ended.abort()),
        keepUpLoad(),
      ]);
      const errorCodes = [...new Set(runs.flatMap(({ errors }) => Object.keys(errors)))];
      return {
        perSecond,
        ...progress,
        operations: sum(runs.map((run) => run.operations + failuresIn(run))),
        failed: sum(runs.map(failuresIn)),
        errorCodes,
        p99MsBefore: p99MsOf([before]),
        p99Ms: p99MsOf(runs),
        problems: progress.isCutOff ? [] : await cluster.missingOnDisk(),
      };
    } finally {
      await generator.close();
    }
  });
