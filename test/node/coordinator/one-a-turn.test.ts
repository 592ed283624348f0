/** Long pieces of work leave turns of the event loop to others. */
import * as assert from 'node:assert/strict';
import { OneATurn } from '../../../src/node/coordinator/one-a-turn.ts';
import { suite } from '../../suite.ts';

const turns = suite('one piece a turn');

turns('of several pieces each has a turn of its own, in order, and those they add as well', () => {
  const ends: (() => void)[] = [];
  const done: string[] = [];
  const pieces = new OneATurn({ endOfTurn: (task) => void ends.push(task) });
  const endTurn = (): void => {
    for (const task of ends.splice(0)) task();
  };
  pieces.add(() => {
    done.push('first');
    pieces.add(() => done.push('third'));
  });
  pieces.add(() => done.push('second'));
  assert.equal(done.length, 0);
  for (const name of ['first', 'second', 'third']) {
    endTurn();
    assert.equal(done.splice(0).join(), name);
  }
  assert.deepEqual([pieces.size, ends.length], [0, 0]);
  pieces.add(() => done.push('again'));
  endTurn();
  assert.deepEqual(done, ['again']);
});

turns.run();
