import * as assert from 'node:assert/strict';
import { Stages } from '../../../../src/node/runtime/turns/stages.ts';
import { suite } from '../../../suite.ts';

const test = suite('the stages of a turn');

const setUp = () => {
  const [ends, ran] = [[], []];
  const stages = new Stages(
    { endOfTurn: (task) => ends.push(task) },
    { log: (_level, event) => ran.push(event) },
  );
  /** Takes a request through the stages of `path`. */
  const walk = (name, [stage, ...path]) =>
    stages.add(stage, () => {
      ran.push(`${name} ${stage}`);
      if (path.length > 0) walk(name, path);
    });
  const turn = () => {
    assert.equal(ends.length, 1);
    ends.pop()();
    return ran.splice(0);
  };
  return { stages, ends, ran, walk, turn };
};

test('requests take each stage together, and all stages in one turn', () => {
  const { ends, walk, turn } = setUp();
  const path = ['decode', 'route', 'read', 'apply', 'replicate', 'answer', 'write'];
  for (const name of ['a', 'b']) walk(name, path);
  assert.deepEqual(
    turn(),
    path.flatMap((stage) => [`a ${stage}`, `b ${stage}`]),
  );
  assert.equal(ends.length, 0);
});

test('the next round follows the write of the last, and the next command the turn', () => {
  const { walk, turn } = setUp();
  walk('next', ['apply', 'read', 'write', 'route']);
  walk('last', ['apply', 'replicate']);
  assert.deepEqual(turn().slice(2), ['last replicate', 'next read', 'next write']);
  assert.deepEqual(turn(), ['next route']);
});

test('a task that throws is logged, and the others go on', () => {
  const { stages, walk, turn } = setUp();
  stages.add('apply', assert.fail);
  walk('a', ['apply', 'write']);
  assert.deepEqual(turn(), ['coordinator.crashed', 'a apply', 'a write']);
});

test('a flush runs the operations at once, except within their own stages', () => {
  const { stages, ran, walk, turn } = setUp();
  walk('a', ['read', 'apply', 'write']);
  stages.add('read', () => stages.flushOperations());
  stages.flushOperations();
  assert.deepEqual(ran.splice(0), ['a read', 'a apply']);
  assert.deepEqual(turn(), ['a write']);
});

test.run();
