import * as assert from 'node:assert/strict';
import { Overload } from '../../../../src/node/requests/background/overload.ts';
import { suite } from '../../../suite.ts';

const test = suite('the overload of clients');

/** Of 200 requests, `count` are of this type, and take `ms` or fail with `code`. */
const after = (count, type, ms, code) => {
  const overload = new Overload({ requestTimeoutMs: 5000 });
  const reply = code === undefined ? { type: 'value' } : { type: 'failed', code };
  for (let i = 0; i < count; i++) overload.answered({ type }, reply, ms);
  for (let i = count; i < 200; i++) overload.answered({ type: 'get' }, { type: 'value' }, 1);
  return overload;
};

test('more than one read or write in a hundred must be slow or fail', () => {
  assert.equal(after(3, 'get', 1001).check(0), true);
  assert.equal(after(3, 'operate', 0, 'OVERLOADED').check(0), true);
  assert.equal(after(2, 'get', 1001).check(0), false);
  assert.equal(after(200, 'get', 1000).check(0), false);
  assert.equal(after(200, 'watch', 60_000).check(0), false);
  assert.equal(after(200, 'put', 1, 'CONDITION_NOT_MET').check(0), false);
});

test('it ends three seconds after it was last seen', () => {
  const overload = after(3, 'put', 2000);
  assert.deepEqual(
    [0, 2999, 3000].map((ms) => overload.check(ms)),
    [true, true, false],
  );
});

test.run();
