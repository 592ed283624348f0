/** Builds a commit from the git history of this checkout. */
import { execFileSync } from 'node:child_process';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

type Locked = Readonly<Record<string, { readonly version?: string }>>;

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** The oldest release whose nodes today's client accepts. */
export const OLDEST_COMMIT = 'f57984e1';

const lockedIn = (root: string): Locked =>
  JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages;

/**
 * Unpacks `commit` into the empty folder `cwd`. It gets the packages of its own lock file, which are
 * installed only if ours differ.
 */
export const unpackCommit = (commit: string, cwd: string): void => {
  const input = execFileSync('git', ['archive', commit], { cwd: ROOT, maxBuffer: 2 ** 28 });
  execFileSync('tar', ['-x'], { cwd, input });
  const ours = lockedIn(ROOT);
  const hasOurPackages = Object.entries(lockedIn(cwd)).every(
    ([path, { version }]) => path === '' || version === ours[path]?.version,
  );
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'];
  if (hasOurPackages) symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'));
  else execFileSync('npm', ['ci', '--include=dev', ...flags], { cwd });
};

/** Unpacks `commit`, and runs its own build. */
export const buildCommit = (commit: string, cwd: string): void => {
  unpackCommit(commit, cwd);
  execFileSync('npm', ['run', '--silent', 'build'], { cwd });
};
