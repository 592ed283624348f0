/** What `coterie plan` warns of. */
import * as assert from 'node:assert/strict';
import { nodeId } from '../../../../src/core/base/ids.ts';
import { creationEvent, parseFounders } from '../../../../src/core/ring/members.ts';
import { placeHistory } from '../../../../src/core/ring/placement.ts';
import { planChange } from '../../../../src/node/cluster/membership/membership-plan.ts';
import { suite } from '../../../suite.ts';

const plans = suite('plans of a change');

plans('more copies than the usual R and W overlap on are warned of, with the R that does', () => {
  const settings = { clusterName: 'c', n: 3, partitions: 32 };
  const event = creationEvent({ ...settings, founders: parseFounders('a,b,c,d,e') });
  const placed = placeHistory([event])!;
  const warningsFor = (n: number, r: number): string =>
    planChange({
      ...{ before: { ...placed.membership, table: placed.table }, after: placed, movingNow: 0 },
      ...{ digest: '', bytesPerPartition: undefined },
      ...{ change: { type: 'set-n', n }, isUp: () => true, usual: { r, w: 2 } },
    }).warnings.join();
  assert.match(warningsFor(5, 2), /R = 2 and W = 2, .* may miss .*set defaultR to 4 on all nodes/);
  assert.equal(warningsFor(5, 4), '');
  assert.equal(warningsFor(3, 2), '');
});

plans('zones are too few only where a copy has to share one', () => {
  const warningsFor = (founders: string): string => {
    const settings = { clusterName: 'c', n: 3, partitions: 8, founders: parseFounders(founders) };
    const placed = placeHistory([creationEvent(settings)])!;
    return planChange({
      ...{ before: { ...placed.membership, table: placed.table }, after: placed, movingNow: 0 },
      ...{ change: { type: 'leave', node: nodeId('d') }, digest: '', bytesPerPartition: undefined },
      ...{ isUp: () => true, usual: { r: 2, w: 2 } },
    }).warnings.join();
  };
  assert.match(
    warningsFor('a@r1,b@r2,c@r2'),
    /2 zones for N = 3, some zones will hold two replicas/,
  );
  assert.equal(
    warningsFor('a@r1,b@r2'),
    'with only 2 nodes, each key will have fewer than N = 3 replicas',
  );
});

plans('a join that leaves too few partitions for each node names how many to take', () => {
  const founders = parseFounders('a,b,c,d');
  const warningsFor = (partitions: number): string => {
    const placed = placeHistory([creationEvent({ clusterName: 'c', n: 3, partitions, founders })])!;
    return planChange({
      ...{ before: { ...placed.membership, table: placed.table }, after: placed, movingNow: 0 },
      change: { type: 'join', node: nodeId('d'), zone: 'default', weight: 1 },
      ...{ digest: '', bytesPerPartition: undefined, isUp: () => true, usual: { r: 2, w: 2 } },
    }).warnings.join();
  };
  assert.match(
    warningsFor(8),
    /^8 partitions are too few for 4 nodes.* --partitions 16 or more\. Then restore/,
  );
  assert.equal(warningsFor(16), '');
});

plans.run();
