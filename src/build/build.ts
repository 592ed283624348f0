/**
 * Builds the steps named on the command line into `dist`, and skips those that are up to date.
 * `npm ci` builds the package, so the `npm start` after it builds nothing.
 *
 * Node 20 cannot run TypeScript: `npm run build:steps` pipes this file through esbuild, so it must
 * not import other files of the project.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';

const STEPS: Readonly<Record<string, readonly string[]>> = {
  /** What a node and the command run. */
  node: ['tsc --noCheck --declaration false', 'node dist/src/inspector/build/page.js'],
  /** What only programs need: the types, which are checked here, and the client for pages. */
  library: ['tsc --emitDeclarationOnly', 'node dist/src/build/browser-bundle.js'],
  /** Tests and benchmarks, compiled without checking their types. */
  tests: ['tsc -p test'],
};

const INPUTS: readonly string[] = [
  'src',
  'actors',
  'test',
  'bench',
  'tsconfig.json',
  'package.json',
  'package-lock.json',
];

/** Holds the fingerprint of the inputs, then the name of each step that was built from them. */
const STAMP = 'dist/.built';

const filesAt = (path: string): string[] => {
  if (!existsSync(path)) return [];
  if (!statSync(path).isDirectory()) return path.endsWith('.md') ? [] : [path];
  return readdirSync(path)
    .sort()
    .flatMap((name) => filesAt(join(path, name)));
};

const fingerprintOf = (files: readonly string[]): string => {
  const hash = createHash('sha256');
  for (const file of files) hash.update(`${file}\0`).update(readFileSync(file));
  return hash.digest('hex');
};

const run = (command: string): void => {
  // npm reads the name of a packed tarball from stdout, so the tools write to stderr.
  const { status } = spawnSync(command, { shell: true, stdio: ['ignore', 2, 2] });
  if (status !== 0) process.exit(status ?? 1);
};

const fingerprint = fingerprintOf(INPUTS.flatMap(filesAt));
let built = existsSync(STAMP) ? readFileSync(STAMP, 'utf8').split('\n') : [];
if (built[0] !== fingerprint) {
  // Otherwise the output of a deleted source file would still be run and packed.
  rmSync('dist', { recursive: true, force: true });
  mkdirSync('dist');
  built = [fingerprint];
}
for (const step of process.argv.slice(2)) {
  const commands = STEPS[step];
  if (commands === undefined) {
    throw new Error(`expected one of ${Object.keys(STEPS).join(', ')}, found ${step}`);
  }
  if (built.includes(step)) continue;
  process.stderr.write(`building: ${step}\n`);
  for (const command of commands) run(command);
  built.push(step);
  writeFileSync(STAMP, built.join('\n'));
}
