/** No test file drops out of CI. */
import * as assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../release/build.ts';
import { suite } from '../suite.ts';
import { FULL_ONLY } from './tiers.ts';

const tiers = suite('the tiers of CI');
const onLinux = tiers.onLinux('the script needs the tools of Debian, where CI runs');
const RUN = join(ROOT, '.ci/run');

const leftOutBy = (...args) => {
  const listed = execFileSync(RUN, ['--list', ...args], { encoding: 'utf8' }).split('\n');
  return readdirSync(join(ROOT, 'test'), { recursive: true })
    .flatMap((path) => /^(.*)\.test\.\w+$/.exec(path)?.[1] ?? [])
    .filter((name) => !listed.includes(name))
    .toSorted();
};

onLinux('the full run has every test file', () => assert.deepEqual(leftOutBy('full'), []));

onLinux('the gate leaves out only the files on its list', () => {
  assert.deepEqual(leftOutBy(), FULL_ONLY.toSorted());
});

onLinux('the workflow has a job for each stage', () => {
  const usage = spawnSync(RUN, ['--help'], { encoding: 'utf8' }).stderr;
  const [, gate, full] = /stages are (.*), and after full also (.*)\./.exec(usage);
  const workflow = readFileSync(join(ROOT, '.github/workflows/ci.yml'), 'utf8');
  assert.equal(/stage: \[(.*)\]/.exec(workflow)[1].replaceAll(',', ''), `${gate} ${full}`);
  assert.equal(workflow.match(/(?<=tier: gate, stage: )\w+/g).join(' '), full);
});

tiers.run();
