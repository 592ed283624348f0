/** The house rules: what stays outside the adapters. Who may import whom is in layout.test.ts. */
import * as assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { ROOT, pathsIn } from './checkout.ts';
import { suite } from './suite.ts';

const tidy = suite('the house');

const under = (folder: string): string[] => pathsIn(folder).filter((path) => /\.tsx?$/.test(path));

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

/** The room a file stands in: a folder of src, actors, or `root` for src/index.ts. */
const roomOf = (path: string): string => {
  const [top, folder, inner] = path.split('/');
  if (top !== 'src') return top!;
  if (folder === 'inspector' && (inner === 'page' || inner === 'build'))
    return `${folder}/${inner}`;
  return path.split('/').length === 2 ? 'root' : folder!;
};

const importsOf = (text: string): string[] =>
  [
    ...text.matchAll(/(?:^|\n)\s*(?:import|export)\b[^'";]*?from '([^']+)'|import\('([^']+)'\)/g),
  ].map((match) => (match[1] ?? match[2])!);

const files = [...under('src'), ...under('actors')];

tidy(
  'time, chance, timers, environment and console stay in adapters, client sockets and cli',
  () => {
    const banned =
      /\bDate\.now\(|\bnew Date\b(?!\([^)])|\bMath\.random\(|(?<![.\w])(?:setTimeout(?!\(task:)|setInterval|setImmediate|queueMicrotask)\(|\bprocess\.(?:env|exit|stderr|stdout)\b|\bconsole\./;
    const free = (file: string): boolean =>
      ['adapters', 'build', 'cli', 'root', 'server', 'inspector/page', 'inspector/build'].includes(
        roomOf(file),
      ) ||
      [
        'src/sim/simulator.ts',
        'src/client/transport/node-socket.ts',
        'src/client/transport/web-socket.ts',
      ].includes(file);
    const broken = files.filter((file) => !free(file) && banned.test(read(file)));
    assert.deepEqual(broken, []);
  },
);

tidy('actors neither await nor wrap promises, and nobody casts to any', () => {
  const actors = files.filter((file) => roomOf(file) === 'actors');
  assert.deepEqual(
    actors.filter((file) =>
      /\basync\b|\bawait\b|fromPromise|getSnapshot\(|sendParent/.test(read(file)),
    ),
    [],
  );
  assert.deepEqual(
    files.filter((file) => /\bas any\b|: any\b/.test(read(file))),
    [],
  );
});

const filesEndingIn = (ending: RegExp): string[] =>
  ['.', 'actors', 'bench', 'src', 'test'].flatMap(pathsIn).filter((path) => ending.test(path));

const documents = filesEndingIn(/\.md$/);

/** A page that has moved leaves a heading and one line, which only old links should reach. */
const pointers = documents.filter((path) => read(path).trim().split('\n').length <= 3);

/** As hosts of repositories name a heading. */
const anchorsOf = (text: string): string[] =>
  [...text.matchAll(/^#+ (.*)$/gm)].map(([, heading]) =>
    heading!
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );

const isThere = (target: string, anchor: string | undefined): boolean =>
  existsSync(join(ROOT, target)) &&
  !pointers.includes(target) &&
  (anchor === undefined ||
    anchorsOf(read(target)).includes(anchor) ||
    read(target).includes(`<a id="${anchor}"></a>`));

tidy('documents lead to places that are there', () => {
  assert.ok(documents.length > 8);
  const broken = documents.flatMap((document) =>
    [...read(document).matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]+))?\)/g)].flatMap((link) => {
      const [, path = '', anchor] = link;
      const target = path === '' ? document : posix.join(dirname(document), path);
      return isThere(target, anchor) ? [] : [`${document}: ${link[0]}`];
    }),
  );
  assert.deepEqual(broken, []);
});

tidy('source files cite pages that are there, by their path or the end of it', () => {
  // The test of the manual names the pointers on purpose.
  const sources = filesEndingIn(/\.(?:tsx?|py|cddl|css|ya?ml)$/).filter(
    (file) => file !== 'test/manual.test.ts',
  );
  const citations = sources.flatMap((file) =>
    [...read(file).matchAll(/(\w[\w/-]*\.md)\b(?:#([\w-]+))?/g)].map((found) => ({ file, found })),
  );
  assert.ok(citations.length > 20);
  const broken = citations.filter(
    ({ found: [, path, anchor] }) =>
      !documents.some((page) => `/${page}`.endsWith(`/${path}`) && isThere(page, anchor)),
  );
  assert.deepEqual(
    broken.map(({ file, found }) => `${file}: ${found[0]}`),
    [],
  );
});

tidy('no test file forgets to run its suite, or takes one that can pass without a word', () => {
  const tests = under('test').filter((file) => file.endsWith('.test.ts'));
  assert.deepEqual(
    tests.filter((file) => importsOf(read(file)).includes('uvu')),
    [],
  );
  assert.ok(tests.length > 3);
  assert.deepEqual(
    tests.filter((file) => !/\.run\(\);?\s*$/.test(read(file))),
    [],
  );
});

tidy('properties are checked through the suite, which waits for their results', () => {
  const direct = /\bfc\.(?:assert|check)\(|\b(?:assert|check)\b[^;]*\} from 'fast-check'/;
  const tests = under('test').filter((file) => !/^test\/(?:suite|tidy\.test)\.ts$/.test(file));
  assert.deepEqual(
    tests.filter((file) => direct.test(read(file))),
    [],
  );
});

tidy.run();
