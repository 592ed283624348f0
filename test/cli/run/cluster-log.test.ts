/** The lines that `coterie cluster` shows on a terminal. */
import * as assert from 'node:assert/strict';
import { fullLog, quietLog } from '../../../src/cli/run/cluster-log.ts';
import { suite } from '../../suite.ts';

const log = suite('the log of a local cluster');

const line = (level, event, facts = {}) =>
  JSON.stringify({ level, time: 1, node: 'n1', event, ...facts, msg: 'A sentence.' });

log('has the node, the level, the event and the facts', () => {
  const linked = line(30, 'peer.linked', { peer: 'n2', tries: [1] });
  assert.equal(fullLog('n1', linked), 'n1   info  peer.linked peer=n2 tries=[1]');
  assert.equal(fullLog('n1', '{ not JSON'), 'n1   { not JSON');
});

log('shows warnings, errors and plain text before the banner', () => {
  const format = quietLog(() => false);
  assert.match(format('n1', line(40, 'node.stalled')), /warn +node.stalled +A sentence\.$/);
  assert.match(format('n1', line(50, 'disk.low')), /error disk.low/);
  assert.equal(format('n1', 'coterie: the port is in use'), 'n1   coterie: the port is in use');
  assert.equal(format('n1', line(30, 'node.serving')), undefined);
});

log('leaves out the event of a failed start, whose reason follows as text', () => {
  const failed = line(50, 'node.start.failed', { reason: 'the port is in use' });
  for (const format of [fullLog, quietLog(() => false)])
    assert.equal(format('n1', failed), undefined);
});

log('says how many similar lines were omitted', () => {
  assert.equal(
    quietLog(() => true)('n1', line(40, 'peer.unproved', { unsaid: 4 })),
    'n1   warn  peer.unproved  A sentence. The log omitted 4 similar lines.',
  );
});

log('after the banner shows a node that returns, but no routine events', () => {
  const format = quietLog(() => true);
  assert.match(format('n1', line(30, 'node.serving')), /node.serving/);
  for (const event of ['node.phase', 'scrub.done', 'peer.linked', 'cluster.enabled'])
    assert.equal(format('n1', line(30, event)), undefined);
});

log('shows a recovery only after that node has reported the peer down', () => {
  const format = quietLog(() => true);
  const recovered = line(30, 'peer.recovered', { peer: 'n3' });
  assert.equal(format('n1', recovered), undefined);
  format('n1', line(40, 'peer.down', { peer: 'n3' }));
  assert.equal(format('n2', recovered), undefined);
  assert.match(format('n1', recovered), /peer.recovered peer=n3/);
  assert.equal(format('n1', recovered), undefined);
});

log.run();
