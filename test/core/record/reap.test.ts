/** RULES A9: what a record holds that may be forgotten, and that pruning takes no more than that. */
import * as assert from 'node:assert/strict';
import { excessKind, excessOf, isDead, pruned } from '../../../src/core/record/reap.ts';
import { BLIND, EMPTY_RECORD, contextOf } from '../../../src/core/record/record.ts';
import { NO_PUTS } from '../../../src/core/record/seen-puts.ts';
import { suite } from '../../suite.ts';
import { actor, wrote } from './histories.ts';

const reaping = suite('what may be forgotten');

/** Written by three, one over the other. */
const first = wrote(EMPTY_RECORD, BLIND, { by: 1, id: 1, text: 'one' });
const second = wrote(first, contextOf(first), { by: 2, id: 2, text: 'two' });
const lived = wrote(second, contextOf(second), { by: 3, id: 3, text: 'three' });
const NOW = 5000;

reaping('a record is dead once all of it is deleted or has expired, and not before', () => {
  const deleted = wrote(lived, contextOf(lived), { by: 1, id: 4 });
  const [sibling] = lived.siblings;
  const expiring = { ...lived, siblings: [{ ...sibling!, expiresAt: NOW }] };
  const half = { ...expiring, siblings: [...expiring.siblings, ...first.siblings] };
  assert.deepEqual(
    [deleted, expiring, half, lived].map((record) => isDead(record, NOW)),
    [true, true, false, false],
  );
  assert.equal(isDead(expiring, NOW - 1), false);
});

reaping('of a record that lives goes what no value needs, once it is worth it', () => {
  assert.equal(excessOf(lived), 4, 'two writers, and the two puts that were overwritten');
  assert.deepEqual([excessKind(lived, NOW, 4), excessKind(lived, NOW, 5)], ['heavy', undefined]);
  const left = pruned(lived);
  assert.deepEqual(
    left.vector.map((dot) => dot.actor),
    [actor(3)],
  );
  assert.deepEqual([left.siblings, left.seen], [lived.siblings, NO_PUTS]);
  assert.equal(excessOf(left), 0);
});

reaping.run();
