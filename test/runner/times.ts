/** Says where the time of a run went. */

const SHOWN_MAX = 10;

const longestOf = (seconds: ReadonlyMap<string, number>): string[] =>
  [...seconds]
    .toSorted(([, a], [, b]) => b - a)
    .slice(0, SHOWN_MAX)
    .map(([name, took]) => `${took.toFixed(0).padStart(6)} s  ${name}`);

export const timesOf = (secondsByFile: ReadonlyMap<string, number>): string => {
  const byFolder = new Map<string, number>();
  for (const [name, seconds] of secondsByFile) {
    const folder = name.replace(/\/.*/, '/');
    byFolder.set(folder, (byFolder.get(folder) ?? 0) + seconds);
  }
  return [
    'The slowest folders, with the times of their files added up:',
    ...longestOf(byFolder),
    'The slowest files:',
    ...longestOf(secondsByFile),
  ].join('\n');
};
