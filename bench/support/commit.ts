/** Builds a commit from the git history of this checkout. */
import { execFileSync } from 'node:child_process';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

type Locked = Readonly<Record<string, { readonly dev?: true; readonly version?: string }>>;

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

const lockedIn = (root: string): Locked =>
  JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages;

/**
 * Builds `commit` in the empty folder `cwd`. It runs with the packages of its own lock file, which
 * are installed only if ours differ.
 */
export const buildCommit = (commit: string, cwd: string): void => {
  const input = execFileSync('git', ['archive', commit], { cwd: ROOT, maxBuffer: 2 ** 28 });
  execFileSync('tar', ['-x', '--exclude=test', '--exclude=bench'], { cwd, input });
  const ours = lockedIn(ROOT);
  const hasOurPackages = Object.entries(lockedIn(cwd)).every(
    ([path, { dev, version }]) => path === '' || dev || version === ours[path]?.version,
  );
  if (hasOurPackages) symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'));
  else execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd });
  execFileSync(join(cwd, 'node_modules/.bin/tsc'), ['--noCheck', '--declaration', 'false'], {
    cwd,
  });
};
