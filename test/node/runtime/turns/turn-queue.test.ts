/** Pieces of work that share one place in the rotation. */
import * as assert from 'node:assert/strict';
import { TurnQueue } from '../../../../src/node/runtime/turns/turn-queue.ts';
import { Turns } from '../../../../src/node/runtime/turns/turns.ts';
import { suite } from '../../../suite.ts';

const queues = suite('a queue of work');

queues('pieces run in order as turns allow, and others wait for only one of them', () => {
  const [ends, done] = [[], []];
  const turns = new Turns({ endOfTurn: (task) => ends.push(task) }, { turnStepsMax: 100 });
  const queue = new TurnQueue(turns);
  const add = (piece) => queue.add(piece, (error) => done.push(error.message));
  const costing = (name, steps) => () => {
    turns.spend(steps);
    done.push(name);
  };
  add(costing('a', 100));
  add(function* () {
    yield 50;
    done.push('b');
  });
  add(() => assert.fail('c'));
  add(costing('d', 100));
  add(costing('e', 1));
  turns.later(costing('other', 1));
  const byTurn = [done.splice(0)];
  while (queue.size > 0) {
    ends.shift()();
    byTurn.push(done.splice(0));
  }
  assert.deepEqual(byTurn, [['a'], ['other'], ['b', 'c', 'd'], ['e']]);
});

queues.run();
