/** The verdict of the inspector and of `coterie status`. */
import * as assert from 'node:assert/strict';
import { verdictOf } from '../../../src/inspector/data/verdict.ts';
import { suite } from '../../suite.ts';

const verdicts = suite('the verdict on a cluster');

const report = (node, { down = '', siteOf = (id) => id[0], ...fields } = {}) => {
  const nodes = ['a1', 'a2', 'b1'].map((id) => ({
    id,
    site: siteOf(id),
    address: `ws://${id}`,
    health: down.includes(id) ? 'down' : 'healthy',
  }));
  const sites = [...new Set(nodes.map(({ site }) => site))].map((name) => ({ name }));
  return {
    node,
    site: siteOf(node),
    nodes,
    sites,
    n: 3,
    quorums: { w: 2 },
    notes: [],
    notesByCode: {},
    aside: [],
    tlsRefusals: [],
    siteLinks: [],
    ...fields,
  };
};
const inOneSite = (node, fields) => report(node, { siteOf: () => 'a', ...fields });
const said = (...reports) => {
  const { headline, findings } = verdictOf(reports[0], reports);
  return [headline, ...findings.map((finding) => finding.split(/[:.] /)[0])];
};
/** The fields of a status that has one note for each code. */
const noted = (byCode) => ({
  notes: Object.values(byCode),
  notesByCode: Object.fromEntries(Object.entries(byCode).map(([code, note]) => [code, [note]])),
});
const refusal = (node, peer) => `ws://${peer} and ${node} refuse each other: give all nodes`;

verdicts('a healthy cluster needs nothing', () => {
  assert.deepEqual(said(report('a1'), report('a2')), ['3 of 3 up, nothing to do']);
});

verdicts('a node that is down is one finding, however many miss it', () => {
  const reports = ['a1', 'a2'].map((id) => inOneSite(id, { down: 'b1' }));
  assert.deepEqual(said(...reports), ['2 of 3 up, 1 issue', 'b1 is down or unreachable from a1']);
});

verdicts('what only other nodes know is told too, each thing once', () => {
  const notes = ['4 partitions are still moving'];
  const a2 = report('a2', { notes });
  const b1 = report('b1', { down: 'a2', notes, siteLinks: [{ site: 'a', behindMs: 600_000 }] });
  assert.deepEqual(said(report('a1'), a2, b1), [
    '3 of 3 up, 3 issues',
    'the link between a2 and b1 is down, although both are running',
    'the site b is up to 10 min behind a',
    ...notes,
  ]);
});

verdicts('that reaping waits is told once, though each node has its own figures', () => {
  const reports = ['a1', 'a2'].map((id) =>
    report(id, noted({ 'purging-blocked': `reaping waits on ${id}` })),
  );
  assert.deepEqual(said(...reports).slice(1), ['reaping waits on a1']);
});

verdicts('a wrong secret is one finding and comes first, whichever nodes are asked', () => {
  const [a1, a2] = ['a1', 'a2'].map((id) =>
    inOneSite(id, {
      down: 'b1',
      ...noted({ 'purging-blocked': 'reaping waits', 'peer-refused': refusal(id, 'b1') }),
    }),
  );
  const b1 = inOneSite('b1', {
    down: 'a1 a2',
    shutOut: true,
    ...noted({ 'peer-refused': refusal('b1', 'seed') }),
  });
  for (const reports of [[a1], [a1, a2], [a1, a2, b1], [b1, a1, a2]]) {
    assert.deepEqual(said(...reports), [
      '2 of 3 up, credentials do not match, 2 issues',
      'b1 is running, but b1 and a1 refuse each other',
      'reaping waits',
    ]);
  }
  assert.deepEqual(said(b1), [
    '1 of 3 up, credentials do not match, b1 accepts no writes, 1 issue',
    'ws://seed and b1 refuse each other',
  ]);
});

verdicts('writes need W nodes of the site that are reachable and not full', () => {
  const accepted = [
    inOneSite('a1', { down: 'a2' }),
    inOneSite('a1', { down: 'a2 b1' }),
    inOneSite('a1', { down: 'a2 b1', quorums: { w: 1 } }),
    inOneSite('a1', { down: 'a2', diskFull: true }),
    report('a1', { down: 'a2' }),
    report('b1', { down: 'a1 a2' }),
  ].map((status) => verdictOf(status).acceptsWrites);
  assert.deepEqual(accepted, [true, false, true, false, false, true]);
});

verdicts('full disks come before the warnings of other nodes', () => {
  const full = (id, limit) =>
    inOneSite(id, {
      diskFull: true,
      ...noted({ 'disk-full': `the ${limit} of ${id} is full: it takes no writes` }),
    });
  const a1 = inOneSite('a1', { notes: ['a1 was overloaded'] });
  assert.deepEqual(said(a1, full('a2', 'disk'), full('b1', 'address space')), [
    '3 of 3 up, a1 accepts no writes, 3 issues',
    'the disk of a2 is full',
    'the address space of b1 is full',
    'a1 was overloaded',
  ]);
});

verdicts('a note is found by its code, whatever its text', () => {
  const notesByCode = { overloaded: ['busy'], 'disk-full': ['no space'] };
  const a1 = inOneSite('a1', { notes: ['busy', 'no space'], notesByCode });
  assert.deepEqual(said(a1).slice(1), ['no space', 'busy']);
});

verdicts('a node that blocks transfers and could not be asked is one finding', () => {
  const [a1, a2] = ['a1', 'a2'].map((id, at) => {
    const notes = [`b1 has been down for ${at} s`];
    return inOneSite(id, { down: 'b1', notes, notesByCode: { 'waits-for-node': notes } });
  });
  const { findings } = verdictOf(a1, [a2], ['b1 could not be asked: UNREACHABLE']);
  assert.deepEqual(findings, a1.notes);
});

verdicts.run();
