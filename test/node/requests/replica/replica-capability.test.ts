import * as assert from 'node:assert/strict';
import { replication } from '../../../../src/node/requests/replica/replica-capability.ts';
import { suite } from '../../../suite.ts';

const replica = suite('a node as a replica');

replica('that has left ignores the reap rounds that it missed, also while it stops', () => {
  const heardBy = [];
  for (const self of ['member', 'gone']) {
    const { messages } = replication({
      self,
      state: () => 'draining',
      map: { ring: { hasLeft: (node) => node === 'gone' } },
      rounds: { hear: () => heardBy.push(self) },
    });
    messages['round.at']('peer', { round: 3, floor: 3, entered: 3, forgotten: 3 });
  }
  assert.deepEqual(heardBy, ['member']);
});

replica.run();
