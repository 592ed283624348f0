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
  // From 0.4.0 on, programs load bundles, whose build needs esbuild and the declarations.
  const isBundled = readFileSync(join(cwd, 'package.json'), 'utf8').includes('dist/src/bundle/');
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'];
  if (hasOurPackages) symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'));
  else execFileSync('npm', ['ci', ...flags, isBundled ? '--include=dev' : '--omit=dev'], { cwd });
  const tsc = join(ROOT, 'node_modules/.bin/tsc');
  execFileSync(tsc, ['--noCheck', '--types', '', '--declaration', String(isBundled)], { cwd });
  if (isBundled) execFileSync(process.execPath, ['dist/src/build/bundles.js'], { cwd });
};
