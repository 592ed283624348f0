/** Fig. 5: the 99.9th percentile of buffered and of durable writes, on real processes and one disk. */
import { failuresIn } from '../cluster/jobs.ts';
import type { JobResult } from '../cluster/jobs.ts';
import { percentile, rounded, sum } from '../support/numbers.ts';
import type { Section } from '../support/page.ts';
import { capacityOf, doubtOf, jobOf, undisturbed, withCluster } from './live.ts';
import type { LiveOptions } from './live.ts';

export type Fig5Row = {
  readonly mode: string;
  /** The load, as a share of what the slowest mode can do. */
  readonly share: number;
  readonly perSecond: number;
  readonly puts: number;
  readonly failed: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  /** The largest share of the processors that the machine's host withheld in a round. */
  readonly stolenShare: number;
};

const MODES = [
  { mode: 'buffered (dw = 0)', disks: 0 },
  { mode: 'one durable (dw = 1)', disks: 1 },
  { mode: 'all durable (dw = 3)', disks: 3 },
] as const;
/** Loads as shares of what the slowest mode can do; the aim is set for the last. */
const FIG5_SHARES = [0.1, 0.2, 0.4] as const;

/** For each mode and load, with a patience of 1: twenty of them lie beyond p99.9. */
const PUTS = 20_000;
/** Many short ones, so that a bad minute of the machine meets all modes alike. */
const ROUNDS = 6;
/** A cold node is slow in any mode. */
const WARM_SECONDS = 15;

/** All modes and loads in turns. Percentiles are of all rounds together: each has too few slow puts. */
export const figure5 = ({ patience }: LiveOptions): Promise<readonly Fig5Row[]> =>
  withCluster({ nodes: 3 }, async (_, generator) => {
    const slowest = { ...jobOf('put', 1, 1), dw: 3 };
    const most = await capacityOf(generator, slowest, WARM_SECONDS * patience);
    const cases = FIG5_SHARES.flatMap((share) =>
      MODES.map((mode) => ({ ...mode, share, perSecond: share * most, runs: [] as JobResult[] })),
    );
    for (let round = 0; round < ROUNDS; round++) {
      process.stderr.write(`Fig. 5: round ${round + 1} of ${ROUNDS}\n`);
      for (const { disks, perSecond, runs } of cases) {
        const job = jobOf('put', perSecond, (PUTS * patience) / ROUNDS / perSecond);
        runs.push(await undisturbed(generator, { ...job, dw: disks, tellsEach: true }));
      }
    }
    return cases.map(({ mode, share, perSecond, runs }) => {
      const eachMs = runs.flatMap((run) => run.eachMs);
      return {
        ...{ mode, share, perSecond, puts: eachMs.length, failed: sum(runs.map(failuresIn)) },
        p50Ms: percentile(eachMs, 50),
        p99Ms: percentile(eachMs, 99),
        p999Ms: percentile(eachMs, 99.9),
        stolenShare: Math.max(...runs.map((run) => run.stolenShare)),
      };
    });
  });

export const figure5Section = (rows: readonly Fig5Row[]): Section => {
  const at = (mode: number, share: number): Fig5Row =>
    rows.find((row) => row.mode === MODES[mode]!.mode && row.share === share)!;
  const factors = FIG5_SHARES.map((share) => {
    const factor = at(2, share).p999Ms / at(0, share).p999Ms;
    return `${rounded(factor, 1)} at ${Math.round(at(0, share).perSecond)} a second`;
  });
  return {
    title: 'Fig. 5: buffered against durable writes',
    text:
      'The paper says in its text that a buffer in memory lowered p99.9 of writes by a factor of 5 at peak load; its figure ' +
      'shows 2 to 3 (about 190 ms against 60 to 90).\n\n' +
      'Ours, on one disk, puts of 1 KiB at a tenth, a fifth and two fifths of what the slowest mode can do, ' +
      `${ROUNDS} rounds in turns, counted together: all durable over buffered at p99.9 is ${factors.join(', ')}. ` +
      'The paper waits for no disk and may lose such a write in a power cut; here dw says how many disks to wait for.' +
      doubtOf(rows),
    plots: [
      {
        title: 'p99.9 of puts, ms (dashed: the figure of the paper at peak)',
        x: 'puts a second',
        y: 'ms',
        scaleY: 'log',
        lines: [
          ...MODES.map(({ mode }, i) => ({
            name: mode,
            points: FIG5_SHARES.map(
              (share) => [at(i, share).perSecond, at(i, share).p999Ms] as const,
            ),
          })),
          ...([75, 190] as const).map((ms, i) => ({
            name: `paper, ${['buffered', 'written to disk'][i]!}`,
            style: 'dashed' as const,
            points: FIG5_SHARES.map((share) => [at(0, share).perSecond, ms] as const),
          })),
        ],
      },
    ],
    tables: [
      {
        title: 'Puts, ms',
        rows: rows.map((row) => ({
          mode: row.mode,
          'of capacity': row.share,
          'a second': Math.round(row.perSecond),
          puts: row.puts,
          failed: row.failed,
          p50: rounded(row.p50Ms, 2),
          p99: rounded(row.p99Ms, 2),
          'p99.9': rounded(row.p999Ms, 2),
          'CPU taken by the host, % at most': rounded(100 * row.stolenShare, 1),
        })),
      },
    ],
  };
};
