import * as assert from 'node:assert/strict';
import { globMatches } from '../../../../src/core/datatypes/commands/glob.ts';
import { suite } from '../../../suite.ts';

const glob = suite('glob patterns');

glob('match as those of Redis do', () => {
  for (const [pattern, matched, unmatched] of [
    ['', [''], ['a']],
    ['h?llo', ['hello', 'h\xffllo'], ['hllo', 'helloo']],
    ['a*b*', ['ab', 'axxbyy', 'abb'], ['a', 'ba']],
    ['*ab', ['aab', 'abab'], ['aba']],
    ['[a-c]', ['a', 'c'], ['d', '-', '']],
    ['[c-a]x', ['bx'], ['dx']],
    ['[^a\\]]', ['b'], ['a', ']']],
    ['[ab', ['a'], ['[', 'ab']],
    ['\\*\\', ['*\\'], ['a\\', '*']],
  ]) {
    for (const text of matched) assert.ok(globMatches(pattern, text), `${pattern} ${text}`);
    for (const text of unmatched) assert.ok(!globMatches(pattern, text), `${pattern} ${text}`);
  }
});

glob('many stars do not take exponential time', () => {
  assert.equal(globMatches(`${'a*'.repeat(200)}b`, 'a'.repeat(1000)), false);
});

glob.run();
