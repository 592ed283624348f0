/** A planted bug passes only if it is caught for the right reason. */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { changed } from './mutant.ts';
import { catchByStory, checkChanges } from './trials.ts';

const trials = suite('the trial of a planted bug');

const FILE = 'src/core/quorum/key-page';
const storyWith = (to, claim = 'a page ends where the first') => ({
  name: 'a bug',
  changes: [[FILE, 'return a.length - b.length;', to]],
  story: ['test/core/quorum/key-page', claim],
});

trials('a change matches across lines, and takes both of its texts literally', () => {
  assert.equal(changed('if (a.b)\n    c();', [FILE, '(a.b) c()', '($&)']), 'if ($&);');
});

trials('a change that matches twice or not at all is refused', () => {
  assert.throws(() => changed('a + a', [FILE, 'a', 'b']), /found it 2 times/);
  assert.throws(() => checkChanges({ changes: [[FILE, 'no such code', '']] }), /found it 0 times/);
});

trials('only the named tests count, and only if they fail by the bug itself', () => {
  const claim = 'a prefix comes first';
  assert.match(catchByStory(storyWith('return 0;', claim)), /\w/);
  assert.throws(() => catchByStory(storyWith('return 0;')), /passes with the bug/);
  assert.throws(() => catchByStory(storyWith('return renamed;', claim)), /does not run/);
  assert.throws(() => catchByStory(storyWith('return 0;', 'no such test')), /has no test/);
});

trials.run();
