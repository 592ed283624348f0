/** The verdict with which the inspector opens. */
import * as assert from 'node:assert/strict';
import { verdictOf } from '../../../src/inspector/data/verdict.ts';
import { suite } from '../../suite.ts';

const verdicts = suite('the verdict on a cluster');

const report = (node, { down, notes = [], siteLinks = [], ...gauges } = {}) => {
  const nodes = ['a1', 'a2', 'b1'].map((id) => ({
    id,
    site: id[0],
    health: id === down ? 'down' : 'healthy',
  }));
  const sites = [{ name: 'a' }, { name: 'b' }];
  return { status: { node, nodes, notes, sites, siteLinks }, hintsByTarget: [], ...gauges };
};
const said = (...reports) => {
  const { headline, findings } = verdictOf(reports[0].status, reports);
  return [headline, ...findings.map((finding) => finding.split(':')[0])];
};
const hintsByTarget = [{ target: 'b1', oldestMs: 3_600_000 }];

verdicts('a healthy cluster needs nothing', () => {
  assert.deepEqual(said(report('a1'), report('a2')), ['3 of 3 up, nothing to do']);
});

verdicts('a node that is down is one finding, however many miss it', () => {
  const reports = ['a1', 'a2'].map((id) => report(id, { down: 'b1', hintsByTarget }));
  assert.deepEqual(said(...reports), ['2 of 3 up, 1 thing to look at', 'b1 is down for a1']);
});

verdicts('what only other nodes know is told too, each thing once', () => {
  const notes = ['4 partitions are still moving'];
  const a2 = report('a2', { down: 'b1', notes, hintsByTarget, usage: { freeBytes: 5 } });
  const b1 = report('b1', { down: 'a2', notes, siteLinks: [{ site: 'a', behindMs: 600_000 }] });
  assert.deepEqual(said(report('a1'), a2, b1), [
    '3 of 3 up, 5 things to look at',
    'the site b is 10 min behind a',
    'the link between a2 and b1 fails',
    'b1 has yet to take writes that are over 30 min old',
    'the disk of a2 has 5 B free',
    ...notes,
  ]);
});

verdicts('that reaping waits is told once, though each node has its own figures', () => {
  const reports = ['a1', 'a2'].map((id) => report(id, { notes: [`reaping waits on ${id}`] }));
  assert.deepEqual(said(...reports).slice(1), ['reaping waits on a1']);
});

verdicts.run();
