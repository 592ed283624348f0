/** The check of Node.js's version. `.ci/try-old-node` runs it on a real, older Node.js. */
import * as assert from 'node:assert/strict';
import manifest from '../../package.json' with { type: 'json' };
import { runtimeRefusal } from '../../src/adapters/runtime-version.ts';
import { suite } from '../suite.ts';

const version = suite('the version of Node.js');
const required = Number(manifest.engines.node.replace('>=', ''));

version('is refused below the one in engines, and both are named', () => {
  const older = `${required - 1}.9.0`;
  assert.ok(runtimeRefusal({ node: older }).includes(`${required} or later, but this is ${older}`));
  for (const node of [`${required}.0.0`, '100.1.0']) {
    assert.equal(runtimeRefusal({ node }), undefined);
  }
});

version('is not checked in Bun and Deno, which emulate one', () => {
  for (const runtime of ['bun', 'deno']) {
    assert.equal(runtimeRefusal({ node: '24.3.0', [runtime]: '1.0.0' }), undefined);
  }
});

version.run();
