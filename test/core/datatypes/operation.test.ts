import * as assert from 'node:assert/strict';
import { NO_LIMITS } from '../../../src/core/datatypes/limits.ts';
import { applyOperations, isAborted } from '../../../src/core/datatypes/operation.ts';
import { EMPTY_STATE } from '../../../src/core/datatypes/state.ts';
import { commandIn } from '../../../src/sim/runner/typed-requests.ts';
import { suite } from '../../suite.ts';
import { oneKey, plain } from './commands/one-key.ts';

const operations = suite('operations of many commands');

const listOf = (length, itemAt) => Array.from({ length }, (_, at) => itemAt(at));

operations('each command sees the changes before it, and none after it', () => {
  const steps = [
    ['hset a 1', 1n],
    ['hscan 0 match ?', ['0', ['a', '1']]],
    ['hset b 2', 1n],
    ['hscan 0 match ?', ['0', ['a', '1', 'b', '2']]],
    ['hscan 0 match b', ['0', ['b', '2']]],
    ['hdel a b', 2n],
    ['sadd c', 1n],
    ['sscan 0 match ?', ['0', ['c']]],
    ['srem c', 1n],
    ['append ab', 2n],
    ['append c', 3n],
    ['get', 'abc'],
    ['append d', 4n],
    ['getset xyz', 'abcd'],
    ['append e', 4n],
    ['get', 'xyze'],
  ];
  const results = oneKey().results(steps.map(([line]) => line.split(' ')));
  assert.deepEqual(
    results.map(plain),
    steps.map(([, result]) => result),
  );
});

operations('a thousand scans of the largest set run, unless each must search all of it', () => {
  const key = oneKey();
  key.run('sadd', ...listOf(1000, (at) => 'a'.repeat(1000) + at));
  const lastOf = (patternAt) =>
    plain(key.results(listOf(1000, (at) => ['sscan', 0, 'match', patternAt(at)])).at(-1));
  assert.deepEqual(
    lastOf((at) => `b${at}*`),
    ['0', []],
  );
  assert.deepEqual(
    lastOf((at) => `*${at}b`),
    ['0', []],
  );
  assert.deepEqual(
    lastOf(() => '*b*'),
    ['0', []],
  );
  assert.match(
    lastOf((at) => `*b${at}*`),
    /^-TOOLARGE not run/,
  );
});

operations('a round keeps the operations around those that it aborts, each once', () => {
  const id = '0'.repeat(16);
  const limits = { ...NO_LIMITS, resultBytesMax: 20 };
  const [short, long] = [2, 9].map((length) => ({
    commands: listOf(length, () => commandIn('hincrby a 1')),
    abortsAtLimit: true,
  }));
  const apply = (...round) =>
    applyOperations(EMPTY_STATE, round, { nowMs: 1, id, writer: id, mark: '', limits }, {});
  const { state, results } = apply(short, long, short, long, short);
  assert.deepEqual(
    results.map((own) => (own.every(isAborted) ? own.length : own)),
    [[1n, 2n], 9, [3n, 4n], 9, [5n, 6n]],
  );
  assert.deepEqual(state, apply(short, short, short).state);
  assert.equal(apply(long).state, EMPTY_STATE);
});

operations.run();
