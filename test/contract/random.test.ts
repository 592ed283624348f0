/** Put ids and nonces come from bytes that are drawn ahead. */
import * as assert from 'node:assert/strict';
import { systemRandom } from '../../src/adapters/system-random.ts';
import { hexOf } from '../../src/core/base/ids.ts';
import { suite } from '../suite.ts';

const random = suite('the random bytes of Node.js');

random('have the length asked for, are never given twice, and stay as they are', () => {
  const lengths = Array.from({ length: 3000 }, (_, i) => (i % 1000 === 0 ? 5000 : 12 + (i % 7)));
  const drawn = lengths.map((length) => systemRandom.bytes(length));
  assert.deepEqual(
    drawn.map(({ buffer }) => buffer.byteLength),
    lengths,
  );
  assert.equal(new Set(drawn.map((bytes) => hexOf(bytes.slice(0, 12)))).size, lengths.length);
});

random.run();
