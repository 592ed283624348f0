/** The tour of README.md, run by a shell as it stands there. */
import * as assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from '../suite.ts';
import { LiveCluster } from './harness.ts';

const readme = suite('README.md');
const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const TEXT = readFileSync(join(ROOT, 'README.md'), 'utf8');

const blocks = (language: string): readonly string[] =>
  [...TEXT.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'gms'))].map(
    ([, code]) => code!,
  );

const blockWith = (language: string, part: string): string => {
  const block = blocks(language).find((code) => code.includes(part));
  assert.ok(block !== undefined, `README.md shows ${part}`);
  return block;
};

const run = (
  file: string,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<{ readonly code: number; readonly stdout: string; readonly stderr: string }> =>
  new Promise((resolve) => {
    const options = { cwd: ROOT, env: { ...process.env, FORCE_COLOR: '0', ...env } };
    execFile(file, args, options, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : 1, stdout, stderr }),
    );
  });

readme('the tour makes siblings and one value of them', async () => {
  const cluster = await LiveCluster.start(3);
  try {
    const main = join(ROOT, 'dist/src/cli/main.js');
    const coterie = `coterie() { ${process.execPath} ${main} "$@"; }; set -e\n`;
    const env = { COTERIE_URL: cluster.urls[0]! };
    const tour = blockWith('sh', 'put cart:alice milk').replace(/^alias .*$/m, '');
    const first = await run('bash', ['-c', coterie + tour], env);
    assert.equal(first.code, 0, first.stderr);
    assert.match(first.stdout, /^applied: on .*n1/);
    assert.match(first.stdout, /"values":\["milk"\]/);
    assert.match(first.stdout, /^(milk\neggs|eggs\nmilk)$/m);
    assert.match(first.stdout, /^NODE +STATE/m);
    const next = await run('bash', ['-c', coterie + blockWith('sh', '--context')], env);
    assert.equal(next.code, 0, next.stderr);
    assert.match(next.stdout, /\nmilk, eggs\n$/);
    assert.doesNotMatch(next.stderr, /siblings/);
  } finally {
    await cluster.end();
  }
});

readme.run();
