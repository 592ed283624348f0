/** The benchmark of work on the whole data: that it runs, and that its checks can fail. */
import * as assert from 'node:assert/strict';
import { Data } from '../../bench/bulk/data.ts';
import { rootsIn } from '../../bench/bulk/files.ts';
import { Original, writeKeys } from '../../bench/bulk/original.ts';
import { reportOf } from '../../bench/bulk/report.ts';
import { THIS_BUILD, rowsOf } from '../../bench/bulk/run.ts';
import { Trial } from '../../bench/bulk/trial.ts';
import { suite } from '../suite.ts';

const test = suite('the benchmark of work on the whole data');

test('a node takes a copy for its own directory, and a key that it lacks is found', async () => {
  const options = { build: THIS_BUILD, deadlineMs: performance.now() + 120_000 };
  const original = new Original(new Data(300, 20, 'plain'), options);
  const trial = new Trial(options);
  try {
    await trial.start(await original.filled());
    const { streams, notes } = await trial.operator.status(2);
    assert.equal(streams.records, 0);
    assert.doesNotMatch(notes.join(), /copy/);
    const figures = await trial.measure(300, undefined, () => trial.copiesEqual());
    const more = new Data(301, 20, 'plain');
    const { problems } = await trial.checked(figures, more, [2]);
    assert.deepEqual(problems, ['n3 holds 300 of its 301 keys']);

    await writeKeys([trial.dirOf(0)], more, 300, 1);
    assert.equal(await more.heldIn(trial.dirOf(0)), 301);
    assert.notDeepEqual(await rootsIn(trial.dirOf(0)), await rootsIn(trial.dirOf(2)));
    assert.deepEqual(await rootsIn(trial.dirOf(1)), await rootsIn(trial.dirOf(2)));
  } finally {
    await trial.remove();
    await original.remove();
  }
});

test('a backup and its restore are measured with real nodes', async () => {
  const plan = { builds: [THIS_BUILD], keys: 300, valueBytes: 20, minutes: 2 };
  const rows = [];
  for await (const row of rowsOf({ ...plan, only: ['restore', 'backup'] })) rows.push(row);
  assert.deepEqual(
    rows.map(({ name, problems, commandMb }) => [name, problems, commandMb > 10]),
    [
      ['backup', [], true],
      ['restore', [], true],
    ],
  );
});

test('the report gives another build as a multiple of this one, and names problems', () => {
  const row = { name: 'outage', keys: 1000 };
  const lines = reportOf([
    { ...row, build: 'old', seconds: 10, cpuSeconds: 6, problems: ['a key is lost'] },
    { ...row, build: 'this', seconds: 2, cpuSeconds: 2, problems: [] },
  ]).split('\n');
  assert.equal(lines[2].replaceAll(' ', ''), '|outage|old|1,000|10|100|6,000|5|3|');
  assert.equal(lines.at(-1), 'outage, old: a key is lost');
});

test.run();
