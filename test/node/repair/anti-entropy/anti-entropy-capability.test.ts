/** The events that make a node compare anew with its co-owners (RULES C11). */
import * as assert from 'node:assert/strict';
import { suite } from '../../../suite.ts';
import { OTHER, PARTITION, PEER, SELF, caughtUpNode, keysOf } from './catch-up-bench.ts';

const opening = suite('what opens a partition');

const setHealth = (node, health) => {
  node.peers[PEER].health = health;
  node.on.healthChanged();
};

opening('a node that has lost records compares with all its co-owners', () => {
  const node = caughtUpNode();
  node.peers[OTHER].keys = keysOf(1);
  node.on.recordsLost([PARTITION]);
  assert.deepEqual(node.sourcesOf(SELF), [PEER, OTHER]);
  node.wait();
  assert.deepEqual([node.taken, node.sourcesOf(SELF)], [keysOf(1), []]);
});

opening('when a peer returns as a suspect, both have to compare', () => {
  const node = caughtUpNode();
  setHealth(node, 'down');
  node.peers[PEER].keys = keysOf(1);
  setHealth(node, 'suspect');
  assert.deepEqual([node.sourcesOf(SELF), node.sourcesOf(PEER)], [[PEER], [SELF]]);
  node.wait();
  assert.deepEqual([node.taken, node.sourcesOf(SELF)], [keysOf(1), []]);
});

opening('a suspect that was never down opens nothing', () => {
  const node = caughtUpNode();
  setHealth(node, 'suspect');
  assert.deepEqual([node.sourcesOf(SELF), node.sourcesOf(PEER)], [[], []]);
});

opening.run();
