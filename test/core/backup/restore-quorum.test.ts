import * as assert from 'node:assert/strict';
import { neededOf, restoredUnder } from '../../../src/core/backup/restore-quorum.ts';
import { suite } from '../../suite.ts';

const quorums = suite('the quorum of a restored page');

const USUAL = { n: 3, w: 2 };

/** Each node is a letter. */
const viewOf = (owners, next = owners, { version = 0, quorum = USUAL } = {}) => ({
  version,
  owners: [...owners],
  newcomers: [...next].filter((node) => !owners.includes(node)),
  next: [...next],
  nextW: neededOf(next.length, quorum),
});
const from = (nodes, view) => [...nodes].map((node) => ({ node, ...view }));
const isRestored = (receipts, w = 2) => restoredUnder(receipts, w) !== undefined;

quorums('it needs W owners, or all if there are fewer', () => {
  assert.ok(!isRestored([]));
  assert.ok(!isRestored(from('a', viewOf('abc'))));
  assert.ok(!isRestored(from('ax', viewOf('abc'))));
  assert.ok(isRestored(from('ac', viewOf('abc'))));
  assert.ok(isRestored(from('a', viewOf('a'))));
});

quorums('in a move it also needs W of the owners after the next step', () => {
  const moving = viewOf('abc', 'abd');
  assert.deepEqual(
    ['ab', 'ac', 'ad', 'acd'].map((nodes) => isRestored(from(nodes, moving))),
    [true, false, false, true],
  );
  const growing = viewOf('a', 'ab', { quorum: { n: 2, w: 2 } });
  assert.deepEqual(
    [isRestored(from('a', growing)), isRestored(from('ab', growing))],
    [false, true],
  );
});

quorums('answers count together only under one entry, and for every next step they name', () => {
  const [stable, moving] = [viewOf('abc'), viewOf('abc', 'abd')];
  assert.ok(
    !isRestored([...from('a', stable), ...from('b', viewOf('abc', 'abc', { version: 1 }))]),
  );
  assert.ok(!isRestored([...from('a', stable), ...from('b', viewOf('abd'))]));
  assert.ok(!isRestored([...from('c', stable), ...from('a', moving)]));
  // A newcomer that has not heard of its join has taken nothing.
  assert.ok(!isRestored([...from('ac', moving), ...from('d', stable)]));
});

quorums.run();
