/** The test runner, on files that pass and on files that go wrong in each way. */
import * as assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from '../suite.ts';
import { GROUPS } from './groups.ts';

const runner = suite('the test runner');
const MAIN = fileURLToPath(new URL('main.js', import.meta.url));
const PASSES = "test('one', () => {}); test('two', () => {});";

/** Runs the runner on test files with these bodies. */
const run = (bodies, ...args) => {
  const dir = mkdtempSync(join(tmpdir(), 'coterie-runner-'));
  try {
    writeFileSync(join(dir, 'package.json'), '{ "type": "module" }');
    for (const [name, body] of Object.entries(bodies)) {
      const path = join(dir, `${name}.test.js`);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(
        path,
        `import { test } from '${import.meta.resolve('uvu')}';${body}test.run();`,
      );
    }
    const options = { encoding: 'utf8', timeout: 60_000 };
    return spawnSync(process.execPath, [MAIN, '--dir', dir, ...args], options);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
};

runner('runs the files that the group and the filters select, and adds them up', () => {
  const files = { 'a/one': PASSES, 'b/one': PASSES, 'b/two': '', 'browser/one': '' };
  const { status, stdout } = run(files, 'one');
  assert.match(stdout, /ok +2 passed +[\d.]+ s {2}a\/one\n/);
  assert.match(stdout, /slowest folders[^]*\d s {2}b\/\n[^]*slowest files[^]*\d s {2}b\/one\n/);
  assert.match(stdout, /Total: +4\s+Passed: +4\s+Failed: +0\s/);
  assert.equal(status, 0);
});

runner('counts skipped tests, and prints their reasons', () => {
  const { status, stdout } = run({
    skips: `import { suite } from '${import.meta.resolve('../suite.js')}';
      const some = suite('some');
      some.skipIf(true, 'the reason')('one', () => { throw new Error(); });
      some.skipIf(false, 'no reason')('two', () => {});
      some.run();`,
  });
  assert.deepEqual(stdout.match(/^SKIP .*/gm), ['SKIP some: one (the reason)']);
  assert.match(stdout, /Total: +1\s+Passed: +1\s+Failed: +0\s+Skipped: +1\s/);
  assert.equal(status, 0);
});

runner('fails when nothing is selected, and names the group that has a match', () => {
  const { status, stderr } = run({ 'browser/one': PASSES }, 'test/browser/one.test.ts');
  assert.match(stderr, /no test file matches.*--group browser/);
  assert.equal(status, 1);
});

runner('fails for a failed test, a failed hook, a file without tests and one that dies', () => {
  const { status, stdout } = run({
    fails: `${PASSES} test('three', () => { throw new Error('the reason'); });`,
    hook: `test.before(() => { throw new Error(); }); ${PASSES}`,
    empty: '',
    dies: "test('one', () => process.kill(process.pid, 'SIGKILL'));",
    late: `${PASSES} process.on('exit', () => { process.exitCode = 7; });`,
  });
  assert.match(stdout, /-- fails: 1 of 3 tests failed\n[^]*"three"\s+the reason/);
  assert.match(stdout, /-- hook: 2 of 2 tests failed/);
  assert.match(stdout, /-- empty: ran no test/);
  const death = process.platform === 'win32' ? 'exit code 1' : 'SIGKILL';
  assert.match(stdout, new RegExp(`-- dies: ended with ${death}`));
  assert.match(stdout, /-- late: ended with exit code 7/);
  assert.match(stdout, /Total: +10\s+Passed: +4\s+Failed: +6\s/);
  assert.equal(status, 1);
});

runner('ends a file that hangs, even one that ignores SIGTERM', () => {
  const hangs = `process.on('SIGTERM', () => {}); setInterval(() => {}, 1000); ${PASSES}`;
  const { status, stdout } = run({ hangs }, '--timeout', '1');
  assert.match(stdout, /-- hangs: did not end within 1 s/);
  assert.equal(status, 1);
});

runner('every path that a group names still has a test file', () => {
  const files = readdirSync(new URL('..', import.meta.url), { recursive: true })
    .filter((path) => path.endsWith('.test.js'))
    .map((path) => path.replaceAll(sep, '/'));
  const stale = Object.values(GROUPS)
    .flatMap(({ paths }) => paths)
    .filter((path) => !files.some((file) => file.startsWith(path)));
  assert.deepEqual(stale, []);
});

runner.run();
