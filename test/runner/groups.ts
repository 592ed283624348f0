/** Which test files belong to which run, and in what order they start. */

export type Group = {
  /** Beginnings of paths below `test`, without `.test.ts`. */
  readonly paths: readonly string[];
  /** How long one file may take before it counts as hung. */
  readonly fileSecondsMax: number;
};

/** A file belongs to the first group that names it, so a new file is part of `npm test`. */
export const GROUPS: Readonly<Record<string, Group>> = {
  browser: { paths: ['browser/'], fileSecondsMax: 400 },
  interop: { paths: ['interop/'], fileSecondsMax: 400 },
  upgrade: { paths: ['upgrade/'], fileSecondsMax: 500 },
  long: { paths: ['endurance/'], fileSecondsMax: 500 },
  quick: { paths: [''], fileSecondsMax: 180 },
};

/** The slowest kinds start first, so that no core idles while a last slow file runs. */
const SLOWEST_FIRST: readonly string[] = ['endurance/', 'live/', 'sim/', 'contract/', 'node/', ''];

export const groupOf = (name: string): string =>
  Object.keys(GROUPS).find((group) => GROUPS[group]!.paths.some((path) => name.startsWith(path)))!;

export const inStartingOrder = (names: readonly string[]): string[] => {
  const rank = (name: string): number => SLOWEST_FIRST.findIndex((path) => name.startsWith(path));
  return [...names].sort().sort((a, b) => rank(a) - rank(b));
};
