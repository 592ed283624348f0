/** Which test files belong to which run, and in what order they start. */

export type Group = {
  /** Beginnings of paths below `test`, without `.test.ts`. */
  readonly paths: readonly string[];
  /** How long one file may take before it counts as hung. */
  readonly fileSecondsMax: number;
  readonly installsPackages?: boolean;
};

/** Run by `npm run test:long`: files that start many processes or take over 15 s of CPU time. */
const LONG: readonly string[] = [
  'bench/bulk',
  'bench/paper',
  'contributing',
  'endurance/',
  'live/address-space',
  'live/always-writable',
  'live/backup',
  'live/catch-up',
  'live/clocks',
  'live/cluster',
  'live/cluster-command',
  'live/command',
  'live/coordination',
  'live/doc-programs',
  'live/everyday-commands',
  'live/export',
  'live/hung-disk',
  'live/keys-and-values',
  'live/membership',
  'live/one-link',
  'live/operations',
  'live/operator',
  'live/repair',
  'live/restore',
  'live/restore-overwrite',
  'live/restore-trial',
  'live/rolling',
  'live/security',
  'live/shell',
  'live/signed-tokens',
  'live/site-counter',
  'live/slow-wire',
  'live/space',
  'live/spellings',
  'live/strange-peers',
  'live/strong',
  'live/trouble',
  'live/unread-log',
  'sim/admission-stories',
  'sim/backup-page-stories',
  'sim/backup-stories',
  'sim/group-stories',
  'sim/heavy-requests',
  'sim/merger',
  'sim/move-stories',
  'sim/narrow-stories',
  'sim/reap-stories',
  'sim/repair-stories',
  'sim/strict-move-stories',
  'sim/swarm',
];

/** A file belongs to the first group that names it, so a new file is part of `npm test`. */
export const GROUPS: Readonly<Record<string, Group>> = {
  browser: { paths: ['browser/'], fileSecondsMax: 900 },
  interop: { paths: ['interop/'], fileSecondsMax: 600, installsPackages: true },
  upgrade: { paths: ['upgrade/'], fileSecondsMax: 1200, installsPackages: true },
  long: { paths: LONG, fileSecondsMax: 1200 },
  quick: { paths: [''], fileSecondsMax: 400 },
};

/** The slowest kinds start first, so that no core idles while a last slow file runs. */
const SLOWEST_FIRST: readonly string[] = [
  'browser/inspector',
  'upgrade/',
  'interop/',
  'browser/',
  'sim/swarm',
  'sim/heavy-requests',
  'endurance/',
  'release/release',
  'core/strong/model',
  'live/',
  'sim/merger',
  'packaging',
  'sim/',
  'release/',
  'bench/',
  'contract/',
  'node/',
  '',
];

/** These files need the inspector's page, the browser bundle or the package's types. */
const FULL_BUILD: readonly string[] = [
  'browser/',
  'interop/',
  'live/admin',
  'live/cluster-command',
  'live/doc-programs',
  'live/embedded',
  'live/inspector',
  'live/security',
  'packaging',
  'release/release',
];

export const needsFullBuild = (name: string): boolean =>
  FULL_BUILD.some((path) => name.startsWith(path));

export const groupOf = (name: string): string =>
  Object.keys(GROUPS).find((group) => GROUPS[group]!.paths.some((path) => name.startsWith(path)))!;

export const inStartingOrder = (names: readonly string[]): string[] => {
  const rank = (name: string): number => SLOWEST_FIRST.findIndex((path) => name.startsWith(path));
  return [...names].sort().sort((a, b) => rank(a) - rank(b));
};
