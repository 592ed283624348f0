/** Decides in which figures a cell is worse than in the release. */
import type { Figures } from './driver.ts';

export type Regression = {
  readonly figure: string;
  readonly ours: number;
  readonly theirs: number;
};

type IsWorse = (ours: number, theirs: number) => boolean;

const isDoubled: IsWorse = (ours, theirs) => ours > 0 && ours >= 2 * theirs;
const byMargin =
  (factor: number, more: number): IsWorse =>
  (ours, theirs) =>
    ours > theirs && ours >= factor * theirs && ours >= theirs + more;

/** Each figure of one seed, with its name and its rule. A count that a seed lacks is 0. */
const listOf = ({ failures, wrongs, medianMs, slowestMs, bytes }: Figures) =>
  new Map<string, readonly [number, IsWorse]>([
    ['failures', [Object.values(failures).reduce((sum, count) => sum + count, 0), isDoubled]],
    ...Object.entries(wrongs).map(([name, count]) => [name, [count, isDoubled]]),
    ['median ms', [medianMs, byMargin(1.5, 20)]],
    ['slowest ms', [slowestMs, byMargin(2, 100)]],
    ...Object.entries(bytes).map(([name, count]) => [`${name} bytes`, [count, byMargin(1.25, 0)]]),
  ]);

/**
 * Compares our best seed with the release's worst, figure by figure. More seeds can therefore only
 * remove regressions from the result.
 */
export const regressionsOf = (
  ourSeeds: readonly Figures[],
  theirSeeds: readonly Figures[],
): Regression[] => {
  const [ourLists, theirLists] = [ourSeeds.map(listOf), theirSeeds.map(listOf)];
  return [...ourLists[0]].flatMap(([figure, [, isWorse]]) => {
    const valueIn = (list) => list.get(figure)?.[0] ?? 0;
    const ours = Math.min(...ourLists.map(valueIn));
    const theirs = Math.max(...theirLists.map(valueIn));
    return isWorse(ours, theirs) ? [{ figure, ours, theirs }] : [];
  });
};
