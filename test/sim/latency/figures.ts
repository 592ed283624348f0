/** The figures of a row, and how far they may be from those in the table. */
import type { Samples } from './traffic.ts';

export const COLUMNS = ['served', 'failed', 'p50', 'p99', 'p99.9'] as const;

type Column = (typeof COLUMNS)[number];
type Percentile = Exclude<Column, 'served' | 'failed'>;

/** Latencies are in ms. A closed loop has none, and the table leaves out an unstable p99.9. */
export type Figures = Readonly<Record<Column, number | undefined>>;

export type Change = { readonly direction: 'worse' | 'better'; readonly text: string };

/** How much the latencies of a scenario vary between seeds. */
export type Spread = 'narrow' | 'wide';

const LATENCY_FACTORS = { narrow: 1.25, wide: 1.7 } as const;

/** Two values differ if the greater exceeds `factor` times the lesser by more than `plus`. */
type Tolerance = { readonly factor: number; readonly plus: number };

const exceeds = (greater: number, lesser: number, { factor, plus }: Tolerance): boolean =>
  greater > factor * lesser + plus;

const tolerancesOf = (spread: Spread): Record<Column, Tolerance> => ({
  served: { factor: 1.08, plus: 0 },
  failed: { factor: 2, plus: 10 },
  p50: { factor: LATENCY_FACTORS[spread], plus: 0 },
  p99: { factor: LATENCY_FACTORS[spread], plus: 2 },
  'p99.9': { factor: LATENCY_FACTORS[spread], plus: 5 },
});

/** One sample in so many lies above each percentile. */
const ONE_IN = { p50: 2, p99: 100, 'p99.9': 1000 } as const;

const slowestFirst = ({ latenciesMs }: Samples): number[] => latenciesMs.toSorted((a, b) => b - a);

export const figuresOf = (samples: Samples): Figures => {
  const sorted = slowestFirst(samples);
  const at = (percentile: Percentile): number | undefined => {
    const above = Math.floor(sorted.length / ONE_IN[percentile]);
    return above === 0 ? undefined : sorted[above];
  };
  const { served, failed } = samples;
  return { served, failed, p50: at('p50'), p99: at('p99'), 'p99.9': at('p99.9') };
};

/**
 * How many requests meet a fault is a matter of chance, and one more can move a percentile from 3 ms
 * to 200. So a percentile stands for all samples within about two standard deviations of its rank.
 */
const rangeOf = (samples: Samples, percentile: Percentile): readonly [number, number] => {
  const sorted = slowestFirst(samples);
  const above = Math.floor(sorted.length / ONE_IN[percentile]);
  const ranks = Math.ceil(2 * Math.sqrt(above)) + 1;
  return [sorted[above + ranks] ?? sorted.at(-1)!, sorted[Math.max(0, above - ranks)]!];
};

/**
 * The figures for the table. A p99.9 rests on one or two samples. It is stable only if the samples
 * of neighbouring ranks are within its tolerance, and otherwise it is neither recorded nor judged.
 */
export const stableFiguresOf = (samples: Samples, spread: Spread): Figures => {
  const figures = figuresOf(samples);
  const [least, most] = rangeOf(samples, 'p99.9');
  const isStable = !exceeds(most, least, tolerancesOf(spread)['p99.9']);
  return isStable ? figures : { ...figures, 'p99.9': undefined };
};

const directionOf = (
  column: Column,
  recorded: number,
  samples: Samples,
  spread: Spread,
): Change['direction'] | undefined => {
  if (column === 'failed' && recorded === 0 && samples.failed > 0) return 'worse';
  const tolerance = tolerancesOf(spread)[column];
  const isCount = column === 'served' || column === 'failed';
  const [least, most] = isCount ? [samples[column], samples[column]] : rangeOf(samples, column);
  if (exceeds(least, recorded, tolerance)) return column === 'served' ? 'better' : 'worse';
  if (exceeds(recorded, most, tolerance)) return column === 'served' ? 'worse' : 'better';
  return undefined;
};

export const shown = (column: Column, figure: number | undefined): string =>
  figure?.toFixed(column in ONE_IN && figure < 100 ? 1 : 0) ?? '-';

/** Returns the figures of `samples` that are beyond the tolerance of the `recorded` ones. */
export const changesOf = (recorded: Figures, samples: Samples, spread: Spread): Change[] => {
  const measured = figuresOf(samples);
  return COLUMNS.flatMap((column) => {
    const [before, now] = [recorded[column], measured[column]];
    // A recorded percentile goes only with the number served, which is compared itself.
    if (before === undefined || now === undefined) return [];
    const direction = directionOf(column, before, samples, spread);
    const text = `${column} was ${shown(column, before)} and is ${shown(column, now)}`;
    return direction === undefined ? [] : [{ direction, text }];
  });
};
