/** What a node waits for before it counts as caught up (RULES C11). */
import * as assert from 'node:assert/strict';
import { suite } from '../../../suite.ts';
import { OTHER, PEER, SELF, keysOf, startedNode } from './catch-up-bench.ts';

const tracking = suite('tracking co-owners');

tracking('equal roots settle a partition only once the buffered records are durable', () => {
  const node = startedNode();
  const awaitingCommit = [];
  node.store.whenAllDurable = (task) => awaitingCommit.push(task);
  node.wait();
  assert.deepEqual(node.sourcesOf(SELF), [PEER, OTHER]);

  for (const task of awaitingCommit) task();
  assert.deepEqual(node.sourcesOf(SELF), []);
});

tracking('a partition that a rebuild is filling is compared afterwards', () => {
  const node = startedNode();
  node.peers[PEER].keys = keysOf(1);
  node.rebuild.isFilling = () => true;
  node.wait();
  assert.deepEqual([node.sentOf('roots.ask'), node.sourcesOf(SELF)], [[], [PEER, OTHER]]);

  node.rebuild.isFilling = () => false;
  node.wait();
  assert.deepEqual([node.taken, node.sourcesOf(SELF)], [keysOf(1), []]);
});

tracking.run();
