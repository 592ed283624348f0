/** CI gives the same code the same seeds. */
import * as assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { ROOT } from './release/build.ts';
import { suite } from './suite.ts';

const seeds = suite('the first seed of CI');
const onLinux = seeds.onLinux('the script needs the tools of Debian, where CI runs');

const seedOf = (changes) => {
  const cwd = mkdtempSync(join(tmpdir(), 'coterie-seed-'));
  try {
    for (const [path, text] of Object.entries({ 'src/a.ts': '', 'actors/a.ts': '', ...changes })) {
      mkdirSync(dirname(join(cwd, path)), { recursive: true });
      writeFileSync(join(cwd, path), text);
    }
    return execFileSync(join(ROOT, '.ci/first-seed'), { cwd, encoding: 'utf8' });
  } finally {
    rmSync(cwd, { recursive: true });
  }
};

onLinux('changes with the code, and not with pages or tests', () => {
  const seed = seedOf({});
  assert.match(seed, /^\d+\n$/);
  assert.equal(
    seedOf({ 'src/docs/cli.md': 'new', 'actors/README.md': 'new', 'test/suite.ts': 'new' }),
    seed,
  );
  for (const path of ['src/a.ts', 'actors/a.ts']) assert.notEqual(seedOf({ [path]: 'new' }), seed);
});

seeds.run();
