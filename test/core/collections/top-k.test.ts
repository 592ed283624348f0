/** What is asked for most is found in bounded memory, and nothing else is taken for it. */
import * as assert from 'node:assert/strict';
import { TopK } from '../../../src/core/collections/top-k.ts';
import { suite } from '../../suite.ts';

const top = suite('the most asked for');

/** So many different ones, each touched once. */
const touchOnce = (keys: TopK<string>, many: number): void => {
  for (let i = 0; i < many; i++) keys.touch(`once ${i}`);
};

top('keys touched once are none of them, however many there are', () => {
  const keys = new TopK<string>(8);
  touchOnce(keys, 1000);
  assert.deepEqual(keys.top(10), []);
});

top('a key among many others is counted by its own touches, not by theirs', () => {
  const keys = new TopK<string>(8);
  touchOnce(keys, 100);
  for (let i = 0; i < 50; i++) keys.touch('hot');
  assert.deepEqual(keys.top(10), [{ item: 'hot', count: 49 }]);
});

top('a key that has more than its share of the touches is never driven out, in any period', () => {
  const keys = new TopK<string>(8);
  for (const rounds of [500, 20]) {
    keys.turn();
    keys.turn();
    for (let round = 0; round < rounds; round++) {
      keys.touch('hot');
      for (let i = 0; i < 6; i++) keys.touch(`once ${round} ${i}`);
    }
    assert.deepEqual(keys.top(10), [{ item: 'hot', count: rounds }]);
  }
});

top('counts of two periods add up, most first; what is older is forgotten', () => {
  const keys = new TopK<string>(8);
  for (const key of ['a', 'b', 'b']) keys.touch(key);
  keys.turn();
  for (const key of ['a', 'a', 'c']) keys.touch(key);
  assert.deepEqual(keys.top(2), [
    { item: 'a', count: 3 },
    { item: 'b', count: 2 },
  ]);
  keys.turn();
  assert.deepEqual(keys.top(1), [{ item: 'a', count: 2 }]);
});

top.run();
