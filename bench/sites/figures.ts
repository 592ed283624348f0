/** The measurements of `npm run bench:sites`. Each starts its own clusters. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import { YCSB, failuresIn, percentileMs } from '../cluster/jobs.ts';
import type { Job, JobResult } from '../cluster/jobs.ts';
import { openLoop } from '../cluster/sizing.ts';
import { untilCopiesAgree } from '../support/copies.ts';
import { figure, markdownTable } from '../support/markdown.ts';
import { median, sum } from '../support/numbers.ts';
import { TwoSites } from './two-sites.ts';
import type { Site } from './two-sites.ts';

export type Plan = {
  /** The round trip between the sites, ms. */
  readonly apart: number;
  readonly rate: number;
  readonly keys: number;
  readonly valueBytes: number;
  /** Seconds of load before anything is measured, in which the nodes compile their code. */
  readonly warm: number;
  readonly rounds: number;
  /** The length of one round. */
  readonly seconds: number;
  /** Made on each side of the cut. */
  readonly writes: number;
};

export type Measurement = { readonly table: string; readonly found: object };

/** For a site to catch up after it was silent. */
const RECOVERY_SECONDS = 5;
const WRITERS = 64;
/** Keys of each side whose copies are compared: most partitions have one of them. */
const COMPARED_KEYS = 400;
const CONVERGE_MS_MAX = 600_000;

const jobOf = ({ rate, keys, valueBytes }: Plan, mix: 'a' | 'put', seconds: number): Job => ({
  type: 'run',
  mix: YCSB[mix]!.mix,
  choice: 'uniform',
  pace: openLoop(rate),
  timeoutMs: 5000,
  keys,
  valueBytes,
  seconds,
});

const prepare = async ({ generator }: TwoSites, plan: Plan, mix: 'a' | 'put'): Promise<void> => {
  await generator.fill(plan.keys, plan.valueBytes);
  await generator.runAtOnce(jobOf(plan, mix, plan.warm));
};

export const latency = async (plan: Plan): Promise<Measurement> => {
  await using near = await TwoSites.start(0);
  await using far = await TwoSites.start(plan.apart);
  const runs = new Map<TwoSites, JobResult[]>([
    [near, []],
    [far, []],
  ]);
  for (const sites of runs.keys()) await prepare(sites, plan, 'a');
  for (let round = 0; round < plan.rounds; round++) {
    console.error(`round ${round + 1} of ${plan.rounds}`);
    for (const sites of round % 2 === 0 ? [near, far] : [far, near]) {
      runs.get(sites)!.push(await sites.generator.run(jobOf(plan, 'a', plan.seconds)));
    }
  }
  const rows = (['read', 'update'] as const).flatMap((operation) =>
    ([50, 99] as const).map((percent) => {
      const [nearMs, farMs] = [near, far].map((sites) =>
        runs.get(sites)!.map(({ byOperation }) => percentileMs(byOperation[operation], percent)),
      ) as [number[], number[]];
      const ratios = farMs.map((ms, round) => ms / nearMs[round]!);
      return {
        name: `${operation === 'read' ? 'get' : 'put'}, p${percent}`,
        nearMs,
        farMs,
        ratios,
      };
    }),
  );
  const failed = sum([...runs.values()].flat().map(failuresIn));
  const table = markdownTable(
    [
      `Latency, ms (${failed} failed)`,
      '0 ms apart',
      `${plan.apart} ms apart`,
      'Ratio',
      'Least, most',
    ],
    rows.map(({ name, nearMs, farMs, ratios }) => [
      name,
      ...[nearMs, farMs, ratios].map((each) => figure(median(each))),
      `${figure(Math.min(...ratios))}, ${figure(Math.max(...ratios))}`,
    ]),
  );
  return { table, found: { rows, failed } };
};

export const bytes = async (plan: Plan): Promise<Measurement> => {
  await using sites = await TwoSites.start(plan.apart);
  await prepare(sites, plan, 'put');
  const sent = (): Promise<number[]> => Promise.all([sites.sentBytes('eu'), sites.sentBytes('us')]);
  const [recordBefore, before] = [await sites.recordBytes(), await sent()];
  const run = await sites.generator.runAtOnce(jobOf(plan, 'put', plan.rounds * plan.seconds));
  const [there, back] = (await sent()).map((total, i) => (total - before[i]!) / run.operations) as [
    number,
    number,
  ];
  // Records grow a little, since they remember their last puts.
  const record = (recordBefore + (await sites.recordBytes())) / 2;
  const found = { puts: run.operations, record, there, back, ratio: (there + back) / record };
  const table = markdownTable(
    ['Puts', 'Record, bytes', 'Sent for each put', 'Sent back', 'Both, in records'],
    [Object.values(found).map(figure)],
  );
  return { table, found };
};

export const kill = async (plan: Plan): Promise<Measurement> => {
  await using sites = await TwoSites.start(plan.apart);
  await prepare(sites, plan, 'a');
  const { nodes, generator } = sites;
  const signal = (name: NodeJS.Signals): void => {
    for (const index of sites.indicesOf('us')) process.kill(nodes.pids[index]!, name);
  };
  const runWith = async (name: string, fault: () => void) => {
    console.error(`the other site ${name}`);
    let struck: Promise<void> | undefined;
    const run = await generator.run(jobOf(plan, 'a', 1 + plan.seconds), () => {
      struck = sleep(1000).then(fault);
    });
    await struck;
    const [p99Ms, slowestMs] = ([99, 100] as const).map((each) =>
      percentileMs(run.fromIntended, each),
    );
    return {
      name,
      requests: run.operations + failuresIn(run),
      failed: failuresIn(run),
      p99Ms,
      slowestMs,
    };
  };
  const rows = [await runWith('runs', () => undefined)];
  rows.push(
    await runWith('goes silent (SIGSTOP)', () => signal('SIGSTOP')).finally(() =>
      signal('SIGCONT'),
    ),
  );
  await nodes.healthy();
  await generator.runAtOnce(jobOf(plan, 'a', RECOVERY_SECONDS));
  rows.push(await runWith('is killed (SIGKILL)', () => signal('SIGKILL')));
  const table = markdownTable(
    ['The other site', 'Requests', 'Failed', 'p99, ms', 'Slowest, ms'],
    rows.map(({ name, ...figures }) => [
      name,
      ...Object.values(figures).map((each) => figure(each!)),
    ]),
  );
  return { table, found: { rows } };
};

export const converge = async (plan: Plan): Promise<Measurement> => {
  await using sites = await TwoSites.start(plan.apart);
  const both = ['eu', 'us'] as const;
  const sent = async (): Promise<number> =>
    sum(await Promise.all(both.map((site) => sites.sentBytes(site))));
  await sites.setLinks('cut');
  const written = await Promise.all(both.map((site) => writeIn(sites, site, plan)));
  const before = await sent();
  await sites.setLinks('heal');
  const healedMs = performance.now();
  const compared = written.flatMap((keys) => keys.slice(-COMPARED_KEYS));
  await untilCopiesAgree(sites.nodes.addresses, compared, CONVERGE_MS_MAX);
  const seconds = (performance.now() - healedMs) / 1000;
  const crossed = (await sent()) - before;
  const ratio = crossed / (2 * plan.writes * (await sites.recordBytes()));
  const found = { writes: plan.writes, seconds, megabytes: crossed / 1e6, ratio };
  const table = markdownTable(
    ['Puts on each side of a cut', 'Converged after, s', 'Crossed, MB', 'In records, for each put'],
    [Object.values(found).map(figure)],
  );
  return { table, found };
};

/** Returns the keys, which no other site writes. */
const writeIn = async (sites: TwoSites, site: Site, plan: Plan): Promise<readonly string[]> => {
  await using client = connect(sites.addressesOf(site), { timeoutMs: 30_000 });
  const keys = Array.from({ length: plan.writes }, (_, i) => `${site}${i}`);
  const value = new Uint8Array(plan.valueBytes).fill(1);
  const waiting = keys.values();
  const write = async (): Promise<void> => {
    for (const key of waiting) await client.put(key, value, { dw: 0 });
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  return keys;
};
