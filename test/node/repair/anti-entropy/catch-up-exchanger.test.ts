/** A comparison settles a partition only if it has brought all that the peer held (RULES C11). */
import * as assert from 'node:assert/strict';
import { suite } from '../../../suite.ts';
import { PEER, SELF, keysOf, startedNode } from './catch-up-bench.ts';

const exchanges = suite('an exchange that catches up');

/** A node that lacks `count` keys of one peer. */
const lacking = (count) => {
  const node = startedNode();
  node.peers[PEER].keys = keysOf(count);
  return node;
};

exchanges('a stream that fails settles nothing, and another follows', () => {
  const node = lacking(600);
  node.wait();
  assert.equal(node.pulls.length, 1);
  node.pulls[0].ended();
  node.wait();
  assert.deepEqual(node.sourcesOf(SELF), [PEER]);
  assert.equal(node.pulls.length, 2);

  node.pulls[1].done({ begunAtMs: node.nowMs(), rows: 600 });
  node.pulls[1].ended();
  assert.deepEqual(node.sourcesOf(SELF), []);
});

for (const question of ['records.ask', 'fetch']) {
  exchanges(`a walk settles nothing if the disk fills up during its ${question}`, () => {
    const node = lacking(1);
    node.untilSent(question);
    node.store.refusal = 'INSUFFICIENT_STORAGE';
    node.wait();
    assert.deepEqual(node.taken, []);
    assert.ok(node.sourcesOf(SELF).includes(PEER));

    node.store.refusal = undefined;
    node.wait();
    assert.deepEqual([node.taken, node.sourcesOf(SELF)], [keysOf(1), []]);
  });
}

exchanges('a peer that is being rebuilt is compared once it is complete', () => {
  const node = lacking(1);
  node.peers[PEER].isComplete = false;
  node.wait();
  assert.deepEqual([node.taken, node.sourcesOf(SELF)], [[], [PEER]]);

  Object.assign(node.peers[PEER], { keys: keysOf(2), isComplete: true });
  node.wait();
  assert.deepEqual([node.taken, node.sourcesOf(SELF)], [keysOf(2), []]);
});

exchanges('a comparison that began before a demand does not meet it', () => {
  const node = lacking(1);
  node.untilSent('fetch');
  node.peers[PEER].keys = keysOf(2);
  node.hear(PEER, { type: 'catch-up.ask', request: 1, sources: [PEER], hasMissedWrites: false });
  node.untilSent('catch-up.done');
  assert.deepEqual(new Set(node.taken), new Set(keysOf(2)));
});

exchanges.run();
