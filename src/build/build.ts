/**
 * Builds the steps named on the command line into `dist`. It compiles only the files that have
 * changed, and deletes all output that is out of date, so that nothing stale is run or packed.
 *
 * Node 20 cannot run TypeScript: `npm run build:steps` pipes this file through esbuild, so it must
 * not import other files of the project.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';

/** The steps that compile folders file by file, without checking types. */
const FOLDERS: Readonly<Record<string, readonly string[]>> = {
  source: ['src', 'actors'],
  tests: ['test', 'bench'],
};

/** The steps that read the whole source. They run after `source`, and again after any change to it. */
const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  inspector: ['node dist/src/inspector/build/page.js'],
  /** What only programs need: the types, which are checked here, and the bundles. */
  library: ['tsc --emitDeclarationOnly', 'node dist/src/build/bundles.js'],
};

/** What `COMMANDS` and the light package write. */
const BUNDLES_AND_TYPES =
  /^dist\/(?:client\/|coterie-client|src\/(?:bundle|inspector\/page)\/)|\.d\.ts$/;

/** A change to one of these files may change every output. */
const SETTINGS = ['tsconfig.json', 'package.json', 'package-lock.json', 'src/build/build.ts'];

/** What `dist` holds. An output leaves it before it is changed, since a build may be interrupted. */
type Stamp = {
  readonly settingsHash: string;
  /** The hash of each input whose output is up to date. */
  readonly inputs: Record<string, string>;
  /** The steps of `COMMANDS` that are up to date. */
  steps: string[];
};

const STAMP = 'dist/.built';

const filesIn = (folder: string): string[] =>
  (existsSync(folder) ? readdirSync(folder, { withFileTypes: true }) : []).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return filesIn(path);
    return entry.isFile() ? [path] : [];
  });

const hashOf = (file: string): string =>
  existsSync(file) ? createHash('sha256').update(readFileSync(file)).digest('base64') : '';

const isOfPage = (file: string): boolean => file.startsWith('src/inspector/page/');
const isInput = (file: string): boolean => file.endsWith('.ts') || isOfPage(file);

const run = (command: string): void => {
  // npm reads the name of a packed tarball from stdout, so the tools write to stderr.
  const { status } = spawnSync(command, { shell: true, stdio: ['ignore', 2, 2] });
  if (status !== 0) process.exit(status ?? 1);
};

const openStamp = (): Stamp => {
  const settingsHash = SETTINGS.map(hashOf).join();
  try {
    const stored = JSON.parse(readFileSync(STAMP, 'utf8')) as Stamp;
    if (stored.settingsHash === settingsHash) return stored;
  } catch {
    // Without a stamp, nothing in `dist` can be trusted.
  }
  rmSync('dist', { recursive: true, force: true });
  mkdirSync('dist');
  return { settingsHash, inputs: {}, steps: [] };
};

const stamp = openStamp();
const saveStamp = (): void => writeFileSync(STAMP, JSON.stringify(stamp));

/** With `verbatimModuleSyntax`, the output of a file does not depend on the files that it imports. */
const compile = (files: readonly string[]): void => {
  const project = 'dist/tsconfig.json';
  const settings = {
    extends: '../tsconfig.json',
    compilerOptions: {
      noCheck: true,
      noResolve: true,
      declaration: false,
      removeComments: true,
      types: [],
    },
    include: [],
    files: files.map((file) => `../${file}`),
  };
  writeFileSync(project, JSON.stringify(settings));
  run(`tsc -p ${project}`);
  rmSync(project);
};

const compileChanges = (step: string, folders: readonly string[]): void => {
  const inputs = folders.flatMap(filesIn).filter(isInput);
  const hashes = new Map(inputs.map((file) => [file, hashOf(file)]));
  const changed = inputs.filter((file) => stamp.inputs[file] !== hashes.get(file));
  const deleted = Object.keys(stamp.inputs).filter(
    (file) => folders.includes(file.split('/')[0]!) && !hashes.has(file),
  );
  const stale = [...changed, ...deleted];
  if (stale.length === 0) return;
  process.stderr.write(`building: ${step}\n`);

  for (const file of stale) stamp.inputs[file] = 'stale';
  if (step === 'source') stamp.steps = [];
  saveStamp();
  const outputs = stale.map((file) => `dist/${file.replace(/\.ts$/, '.js')}`);
  if (step === 'source') outputs.push(...filesIn('dist').filter((f) => BUNDLES_AND_TYPES.test(f)));
  for (const file of outputs) rmSync(file, { force: true });

  const modules = changed.filter((file) => !isOfPage(file));
  if (modules.length > 0) compile(modules);
  for (const file of changed) stamp.inputs[file] = hashes.get(file)!;
  for (const file of deleted) delete stamp.inputs[file];
  saveStamp();
};

const runOnce = (step: string, commands: readonly string[]): void => {
  if (stamp.steps.includes(step)) return;
  process.stderr.write(`building: ${step}\n`);
  for (const command of commands) run(command);
  stamp.steps.push(step);
  saveStamp();
};

for (const step of process.argv.slice(2)) {
  if (step in FOLDERS) compileChanges(step, FOLDERS[step]!);
  else if (step in COMMANDS) runOnce(step, COMMANDS[step]!);
  else {
    const steps = Object.keys({ ...FOLDERS, ...COMMANDS });
    throw new Error(`expected one of ${steps.join(', ')}, found ${step}`);
  }
}
