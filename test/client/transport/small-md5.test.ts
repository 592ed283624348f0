import * as assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { smallMd5 } from '../../../src/client/transport/small-md5.ts';
import { randomStream } from '../../../src/sim/runtime/random.ts';
import { suite } from '../../suite.ts';

const md5 = suite('the MD5 of the browser bundle');

md5('is that of Node.js for keys of every length', () => {
  const random = randomStream(1, 'md5');
  for (let length = 0; length <= 1024; length++) {
    const key = random.bytes(length + 3).subarray(3);
    const expected = createHash('md5').update(key).digest('hex');
    assert.equal(Buffer.from(smallMd5(key)).toString('hex'), expected, `${length} bytes`);
  }
});

md5.run();
