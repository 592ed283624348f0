import * as assert from 'node:assert/strict';
import { SourceLink } from '../../../../src/node/repair/streaming/source-link.ts';
import { suite } from '../../../suite.ts';

const link = suite('the link to the source of a stream');

link('the time allowed grows with each silence, until a page with rows comes quickly', () => {
  const source = new SourceLink();
  for (const factor of [2, 4, 8]) {
    source.compared(300);
    source.paged(300, 0, 1024, true);
    source.silent(0);
    assert.equal(source.timeoutFactor, factor);
  }
  source.paged(2400, 500, 1024, true);
  assert.equal(source.timeoutFactor, 8);
  source.paged(300, 500, 1024, true);
  assert.equal(source.timeoutFactor, 1);
});

link(
  'pages grow although most of their rows are equal, but only to a multiple of what came',
  () => {
    const source = new SourceLink();
    const first = source.pageBytes;
    source.compared(1);
    source.paged(2, first / 100, first, true);
    assert.equal(source.pageBytes, first);
    source.paged(2, first / 4, first, true);
    assert.equal(source.pageBytes, 2 * first);
  },
);

link.run();
