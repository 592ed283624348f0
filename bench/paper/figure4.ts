/** Fig. 4: mean and 99.9th percentile of reads and writes through a day, on real processes. */
import { percentileMs } from '../cluster/jobs.ts';
import type { Latencies } from '../cluster/jobs.ts';
import { median, rounded } from '../support/numbers.ts';
import type { Section } from '../support/page.ts';
import { capacityOf, doubtOf, jobOf, withCluster } from './live.ts';
import type { LiveOptions } from './live.ts';

export type Fig4Hour = {
  readonly hour: number;
  readonly perSecond: number;
  readonly read: { readonly meanMs: number; readonly p999Ms: number };
  readonly write: { readonly meanMs: number; readonly p999Ms: number };
  readonly stolenShare: number;
};

/** A day of traffic, each hour in some seconds: lowest at 5:00, highest at 17:00. */
export const figure4 = ({ patience }: LiveOptions): Promise<readonly Fig4Hour[]> =>
  withCluster({ nodes: 3 }, async (_, generator) => {
    const peak = 0.5 * (await capacityOf(generator, jobOf('a', 1, 1)));
    const hours: Fig4Hour[] = [];
    for (let hour = 0; hour < 24; hour++) {
      const share = 0.6 - 0.4 * Math.cos(((hour - 5) / 24) * 2 * Math.PI);
      const job = jobOf('a', Math.max(20, peak * share), Math.max(1, 6 * patience));
      const { perSecond, byOperation, stolenShare } = await generator.run({ ...job, w: 2, r: 2 });
      const of = (latencies: Latencies | undefined) => ({
        meanMs: latencies?.meanMs ?? NaN,
        p999Ms: percentileMs(latencies, 99.9),
      });
      const [read, write] = [of(byOperation.read), of(byOperation.update)];
      hours.push({ hour, perSecond, read, write, stolenShare });
    }
    return hours;
  });

export const figure4Section = (hours: readonly Fig4Hour[]): Section => {
  const line = (name: string, of: (hour: Fig4Hour) => number) => ({
    name,
    points: hours.map((hour) => [hour.hour, of(hour)] as const),
  });
  const ratio = (kind: 'read' | 'write'): number =>
    median(hours.map((hour) => hour[kind].p999Ms / hour[kind].meanMs));
  return {
    title: 'Fig. 4: mean against p99.9 over a day',
    text:
      'The paper: the 99.9th percentiles lie around 200 ms, an order of magnitude above the means, follow the load ' +
      'through the day, and writes are slower than reads, for they always reach a disk.\n\n' +
      'Ours: a day in which an hour lasts some seconds, half reads and half updates of 1 KiB, arrivals at random (Poisson) ' +
      'at rates from a tenth to a half of what this machine can do; three server processes and the generator share it. ' +
      `Here p99.9 is ${rounded(ratio('read'), 1)} times the mean of reads and ${rounded(ratio('write'), 1)} times that of writes (medians over the hours).` +
      doubtOf(hours),
    plots: [
      {
        title: 'Latency from the moment an operation was due, ms',
        x: 'hour of the day',
        y: 'ms',
        scaleY: 'log',
        lines: [
          line('read, p99.9', ({ read }) => read.p999Ms),
          line('write, p99.9', ({ write }) => write.p999Ms),
          line('read, mean', ({ read }) => read.meanMs),
          line('write, mean', ({ write }) => write.meanMs),
        ],
      },
      {
        title: 'Load',
        x: 'hour of the day',
        y: 'operations a second',
        fromY: 0,
        lines: [line('achieved', ({ perSecond }) => perSecond)],
      },
    ],
    tables: [],
  };
};
