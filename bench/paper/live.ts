/** What the figures share that need real processes and a real disk: Fig. 4, Fig. 5 and Table 2. */
import { YCSB } from '../cluster/jobs.ts';
import type { Job, JobResult } from '../cluster/jobs.ts';
import { LoadGenerator } from '../cluster/load.ts';
import { Nodes } from '../cluster/nodes.ts';
import { openLoop } from '../cluster/sizing.ts';
import { isKeptAwake } from '../support/awake.ts';
import { rounded } from '../support/numbers.ts';

export const CONNECTIONS = 8;
const KEYS = 20_000;
const VALUE_BYTES = 1024;

export type LiveOptions = {
  /** 1 takes a quarter of an hour on a calm machine; less is for a quick look. */
  readonly patience: number;
};

export const jobOf = (workload: string, perSecond: number, seconds: number): Job => ({
  ...{ type: 'run', seconds, ...YCSB[workload]! },
  pace: openLoop(perSecond),
  ...{ keys: KEYS, valueBytes: VALUE_BYTES, timeoutMs: 5000 },
});

export const withCluster = async <T>(
  options: { readonly nodes: number; readonly delayMs?: number },
  use: (nodes: Nodes, generator: LoadGenerator) => Promise<T>,
): Promise<T> => {
  const nodes = await Nodes.start(options);
  const generator = new LoadGenerator();
  generator.hurry();
  try {
    await generator.open(nodes.addresses, CONNECTIONS);
    await generator.fill(KEYS, VALUE_BYTES);
    return await use(nodes, generator);
  } finally {
    await generator.close();
    await nodes.stop();
  }
};

/** What a closed loop of `job` reaches after `warmSeconds` of it, from which lower rates are chosen. */
export const capacityOf = async (
  generator: LoadGenerator,
  job: Job,
  warmSeconds = 4,
): Promise<number> => {
  const closed = { ...job, pace: { type: 'closed', inFlight: 64 } as const };
  await generator.run({ ...closed, seconds: warmSeconds });
  return (await generator.run({ ...closed, seconds: 4 })).perSecond;
};

/** If the host of a virtual machine withholds more of the processors, the slowest requests are its. */
const STOLEN_SHARE_MAX = 0.02;
const TRIES_MAX = 3;

/** Plays `job` again while the host disturbs it. Latencies have no say in which run counts. */
export const undisturbed = async (
  generator: Pick<LoadGenerator, 'run'>,
  job: Job,
): Promise<JobResult> => {
  let calmest = await generator.run(job);
  for (let tries = 1; tries < TRIES_MAX && calmest.stolenShare > STOLEN_SHARE_MAX; tries++) {
    const run = await generator.run(job);
    if (run.stolenShare < calmest.stolenShare) calmest = run;
  }
  return calmest;
};

/** What a reader must be told of the runs behind a figure; nothing if the host left them alone. */
export const doubtOf = (runs: readonly { readonly stolenShare: number }[]): string => {
  const stolen = Math.max(...runs.map(({ stolenShare }) => stolenShare));
  if (stolen <= STOLEN_SHARE_MAX) return '';
  const advice = isKeptAwake() ? '' : ' Try --awake.';
  return (
    `\n\nThe machine's host withheld up to ${rounded(100 * stolen, 1)} % of the processors in a run ` +
    `that counts: requests may have waited for that.${advice}`
  );
};
