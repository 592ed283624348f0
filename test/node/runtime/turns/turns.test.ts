/** The budget of a turn: who goes on when. */
import * as assert from 'node:assert/strict';
import { Turns } from '../../../../src/node/runtime/turns/turns.ts';
import { suite } from '../../../suite.ts';

const budget = suite('the budget of a turn');

const setUp = () => {
  const due = [];
  const turns = new Turns({ endOfTurn: (task) => due.push(task) }, { turnStepsMax: 100 });
  const log = [];
  function* work(name, slices) {
    for (let slice = 0; slice < slices; slice++) {
      log.push(name);
      yield 25;
    }
  }
  /** Runs the next turn, and returns its log. */
  const nextTurn = () => {
    log.length = 0;
    for (const task of due.splice(0)) task();
    return log.join('');
  };
  const start = (name, slices) => turns.run(work(name, slices), assert.fail);
  return { turns, log, due, start, nextTurn };
};

budget('work goes on at once until the turn is spent, and then shares the next turns', () => {
  const { log, due, start, nextTurn } = setUp();
  start('a', 10);
  start('b', 3);
  assert.equal(log.join(''), 'aaaab');
  assert.deepEqual([nextTurn(), nextTurn(), nextTurn()], ['aabb', 'aa', 'aa']);
  nextTurn();
  assert.equal(due.length, 0);
});

budget('only one long work goes on at a time, and shorter work passes it', () => {
  const { start, nextTurn } = setUp();
  start('a', 40);
  start('b', 40);
  const early = Array.from({ length: 9 }, nextTurn).join('');
  start('c', 4);
  const rest = Array.from({ length: 40 }, nextTurn).join('');
  assert.match(early, /ab.*ba/);
  assert.match(rest, /^[ac]*c[ac]*ab+$/);
});

budget('work that throws is told so, and makes room for the next long one', () => {
  const { turns, start, nextTurn } = setUp();
  const errors = [];
  function* failing() {
    yield 1000;
    throw new Error('broken');
  }
  turns.run(failing(), (error) => errors.push(error.message));
  start('a', 30);
  assert.equal(Array.from({ length: 20 }, nextTurn).join('').length, 29);
  assert.deepEqual(errors, ['broken']);
});

budget('nothing goes on after a stop', () => {
  const { turns, due, start, nextTurn } = setUp();
  start('a', 10);
  turns.stop();
  assert.equal(nextTurn(), '');
  assert.equal(due.length, 0);
});

budget.run();
