/** When a cell fails, how many seeds run, and the list of deliberate changes. */
import * as assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { RELEASES, ROOT } from '../../release/build.ts';
import { suite } from '../../suite.ts';
import { compare } from './compare.ts';
import { DELIBERATE, SINCE } from './deliberate.ts';
import { IN_GATE, SITUATIONS } from './situations.ts';
import { regressionsOf } from './verdict.ts';

const comparison = suite('the comparison with the last release');

const seed = (figures) => ({
  failures: {},
  wrongs: {},
  medianMs: 0,
  slowestMs: 0,
  bytes: {},
  ...figures,
});
const failing = (count) => ({ failures: { TIMEOUT: count } });

for (const [ours, theirs, worse] of [
  [failing(1), {}, ['failures']],
  [failing(4), failing(2), ['failures']],
  [failing(3), failing(2), []],
  [{ failures: { OVERLOADED: 2 } }, failing(2), []],
  [{ wrongs: { 'lost write': 1 } }, { wrongs: { 'two winners': 9 } }, ['lost write']],
  [{ wrongs: { 'two winners': 17 } }, { wrongs: { 'two winners': 9 } }, []],
  [{ medianMs: 60 }, { medianMs: 40 }, ['median ms']],
  [{ medianMs: 24 }, { medianMs: 5 }, []],
  [{ medianMs: 149 }, { medianMs: 100 }, []],
  [{ slowestMs: 200 }, { slowestMs: 100 }, ['slowest ms']],
  [{ slowestMs: 109 }, { slowestMs: 10 }, []],
  [{ slowestMs: 1999 }, { slowestMs: 1000 }, []],
  [{ bytes: { peer: 125, disk: 124 } }, { bytes: { peer: 100, disk: 100 } }, ['peer bytes']],
  [{ bytes: { disk: 0 } }, { bytes: { disk: 0 } }, []],
]) {
  comparison(`${JSON.stringify(ours)} against ${JSON.stringify(theirs)}`, () => {
    const found = regressionsOf([seed(ours)], [seed(theirs)]);
    assert.deepEqual(
      found.map(({ figure }) => figure),
      worse,
    );
  });
}

/** Each list has the failures of one side, by seed. Returns the findings and how many seeds ran. */
const outcomeOf = async (ours, theirs, isDeliberate = () => false) => {
  let seeds = 0;
  const sideOf = (counts) => async (_, index) => {
    seeds += 0.5;
    return { get: seed(failing(counts[index] ?? counts.at(-1))) };
  };
  const findings = await compare(
    { ours: sideOf(ours), theirs: sideOf(theirs), isDeliberate },
    'a kill',
  );
  return [findings.map(({ name }) => name), seeds];
};

comparison('a situation stops once our best seed is no worse than their worst', async () => {
  assert.deepEqual(await outcomeOf([1], [1]), [[], 1]);
  assert.deepEqual(await outcomeOf([4, 4, 0], [0]), [[], 3]);
  assert.deepEqual(await outcomeOf([4], [0, 0, 0, 0, 3]), [[], 5]);
});

comparison('five further seeds may clear a cell', async () => {
  assert.deepEqual(await outcomeOf([1, 1, 1, 1, 1, 1, 0], [0]), [[], 7]);
  assert.deepEqual(await outcomeOf([1], [0]), [['a kill / get / failures'], 10]);
});

comparison('a deliberate change is not reported, and costs no further seed', async () => {
  assert.deepEqual(await outcomeOf([1], [0], (name) => /^a kill . get/.test(name)), [[], 1]);
});

comparison('the deliberate changes are since the last release, and in the changelog', () => {
  assert.equal(SINCE, RELEASES.at(-1), 'empty the list, and raise SINCE');
  const [, newest] = readFileSync(join(ROOT, 'src/docs/changelog.md'), 'utf8').split(/^## /m);
  assert.deepEqual(
    DELIBERATE.filter(({ changelog }) => !newest.includes(changelog)),
    [],
  );
});

comparison('the gate names situations of the table', () => {
  assert.ok(IN_GATE.length > 0);
  assert.deepEqual(
    IN_GATE.filter((name) => !(name in SITUATIONS)),
    [],
  );
});

comparison.run();
