/** What the inspector is told of a command's result. */
import * as assert from 'node:assert/strict';
import { errorPrefixOf } from '../../src/redis/error-prefixes.ts';
import { suite } from '../suite.ts';

const prefixes = suite('the prefixes of errors');
const error = (text) => ({ type: 'error', text });

prefixes("a script's own prefix is not shown, since it may be a key or value", () => {
  assert.equal(errorPrefixOf('eval', error('SECRET is locked')), 'ERR');
  assert.equal(errorPrefixOf('eval', error('WRONGTYPE of SECRET')), 'WRONGTYPE');
});

prefixes('EXEC fails with the first of its commands that does', () => {
  assert.equal(
    errorPrefixOf('exec', { type: 'array', items: [1n, error('REFUSED x')] }),
    'REFUSED',
  );
  assert.equal(errorPrefixOf('exec', { type: 'array', items: [1n, null] }), undefined);
});

prefixes.run();
