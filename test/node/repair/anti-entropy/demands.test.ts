/** Demands to compare anew, whose messages may be lost, late or repeated (RULES C11). */
import * as assert from 'node:assert/strict';
import { suite } from '../../../suite.ts';
import { OTHER, PEER, SELF, caughtUpNode, keysOf } from './catch-up-bench.ts';

const demands = suite('demands to catch up');

const ASK = { type: 'catch-up.ask', request: 7, sources: [PEER], hasMissedWrites: false };
const DONE = { to: PEER, type: 'catch-up.done', request: 7 };

demands('a node that has missed writes compares with all co-owners before it answers', () => {
  const node = caughtUpNode();
  node.peers[OTHER].keys = keysOf(1);
  node.hear(PEER, { ...ASK, sources: [], hasMissedWrites: true });
  node.untilSent('catch-up.done');
  assert.deepEqual(node.taken, keysOf(1));
});

demands('a repeated demand is answered only once it is met, and then every time', () => {
  const node = caughtUpNode();
  node.hear(PEER, ASK);
  node.hear(PEER, ASK);
  assert.deepEqual(node.sentOf('catch-up.done'), []);
  node.wait();
  node.hear(PEER, ASK);
  assert.deepEqual(node.sentOf('catch-up.done'), [DONE, DONE]);
  assert.deepEqual(node.sourcesOf(SELF), []);
});

demands('a demand that arrives while the actor restarts is not met by older comparisons', () => {
  const node = caughtUpNode();
  node.stopActor();
  node.peers[PEER].keys = keysOf(1);
  node.hear(PEER, ASK);
  node.wait();
  assert.deepEqual(node.sentOf('catch-up.done'), []);

  node.startActor();
  node.untilSent('catch-up.done');
  assert.deepEqual(node.taken, keysOf(1));
});

demands('a repeated answer does not end the report of a later demand', () => {
  const node = caughtUpNode();
  const lastAnswer = () => ({
    type: 'catch-up.done',
    request: node.sentOf('catch-up.ask').at(-1).request,
  });
  node.behind.mayLack(PEER, SELF);
  node.untilSent('catch-up.ask');
  const first = lastAnswer();
  node.behind.mayLack(PEER, OTHER);
  node.hear(PEER, first);
  node.hear(PEER, first);
  assert.deepEqual(node.sourcesOf(PEER), [OTHER]);

  node.hear(PEER, lastAnswer());
  assert.deepEqual(node.sourcesOf(PEER), []);
});

demands.run();
