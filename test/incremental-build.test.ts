/** The build, on a project of a few files. */
import * as assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join, sep } from 'node:path';
import { ROOT } from './release/build.ts';
import { suite } from './suite.ts';

const builds = suite('the build');

const writerOf = (...paths) => `import * as fs from 'node:fs';
  import { dirname } from 'node:path';
  for (const path of ${JSON.stringify(paths)}) {
    fs.mkdirSync(dirname(path), { recursive: true });
    fs.writeFileSync(path, '');
  }`;

const builtProject = () => {
  const cwd = fs.mkdtempSync(join(tmpdir(), 'coterie-build-'));
  const dist = join(cwd, 'dist');
  const write = (path, text) => {
    fs.mkdirSync(dirname(join(cwd, path)), { recursive: true });
    fs.writeFileSync(join(cwd, path), text);
  };
  const outputs = () =>
    fs
      .readdirSync(dist, { recursive: true })
      .filter((it) => fs.statSync(join(dist, it)).isFile())
      .map((path) => path.replaceAll(sep, '/'));
  const PATH = join(ROOT, 'node_modules/.bin') + delimiter + process.env.PATH;
  /** Returns the files that were written, or `failed`. */
  const build = (...steps) => {
    for (const path of outputs()) fs.utimesSync(join(dist, path), 0, 0);
    const args = [join(ROOT, 'dist/src/build/build.js'), ...steps];
    if (spawnSync(process.execPath, args, { cwd, env: { PATH } }).status !== 0) return 'failed';
    return outputs().filter((path) => fs.statSync(join(dist, path)).mtimeMs > 0);
  };
  const settings = JSON.parse(fs.readFileSync(join(ROOT, 'tsconfig.json'), 'utf8'));
  settings.compilerOptions.typeRoots = [join(ROOT, 'node_modules/@types')];
  write('tsconfig.json', JSON.stringify(settings));
  write('package.json', '{ "type": "module" }');
  write('src/inspector/build/page.ts', writerOf('dist/src/inspector/page/page.js'));
  write('src/build/bundles.ts', writerOf('dist/client/coterie.js', 'dist/src/bundle/command.js'));
  write('src/a.ts', "export { b } from './b.ts';");
  write('src/b.ts', 'export const b: number = 1;');
  write('test/a.test.ts', "import '../src/a.ts';");
  write('dist/unknown.js', '');
  build(...ALL_STEPS);
  const remove = (path = '.') => fs.rmSync(join(cwd, path), { recursive: true });
  return { write, remove, build, outputs, [Symbol.dispose]: remove };
};

const ALL_STEPS = ['source', 'inspector', 'library', 'tests'];
const DERIVED = [
  'client/coterie.js',
  'src/a.d.ts',
  'src/bundle/command.js',
  'src/inspector/page/page.js',
];

builds('writes only what has changed, and leaves nothing stale', () => {
  using project = builtProject();
  const { write, remove, build, outputs } = project;
  const present = (paths) => paths.filter((path) => outputs().includes(path));
  assert.deepEqual(build(...ALL_STEPS), []);

  write('test/a.test.ts', "import '../src/b.ts';");
  assert.deepEqual(build(...ALL_STEPS), ['.built', 'test/a.test.js']);
  assert.deepEqual(present([...DERIVED, 'unknown.js']), DERIVED);

  write('src/a.ts', "import { b } from './b.ts'; export const a: string = b;");
  assert.deepEqual(build('source', 'tests'), ['.built', 'src/a.js']);
  assert.deepEqual(present(DERIVED), []);
  assert.equal(build(...ALL_STEPS), 'failed');

  remove('src/a.ts');
  remove('test/a.test.ts');
  assert.ok(build(...ALL_STEPS).includes('src/b.d.ts'));
  assert.deepEqual(present(['src/a.js', 'src/a.d.ts', 'test/a.test.js']), []);
});

builds('compiles a file again when a change that failed is undone', () => {
  using project = builtProject();
  project.write('src/b.ts', 'export const b: number = (;');
  assert.equal(project.build('source'), 'failed');
  project.write('src/b.ts', 'export const b: number = 1;');
  assert.deepEqual(project.build('source'), ['.built', 'src/b.js']);
});

builds.run();
