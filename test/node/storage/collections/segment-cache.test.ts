import * as assert from 'node:assert/strict';
import { SegmentCache } from '../../../../src/node/storage/collections/segment-cache.ts';
import { suite } from '../../../suite.ts';

const caches = suite('the cache of segments');

caches('checks a segment once, at its first use, and drops one that fails', () => {
  const cache = new SegmentCache(100, () => undefined);
  let checks = 0;
  const isSound = ([first]) => ++checks > 0 && first === 1;
  cache.set('k', 'sound', Uint8Array.of(1), isSound);
  cache.set('k', 'damaged', Uint8Array.of(2), isSound);
  assert.equal(checks, 0);
  const found = ['sound', 'damaged', 'sound', 'damaged'].map((id) => cache.get('k', id)?.[0]);
  assert.deepEqual([found, checks, cache.bytes], [[1, undefined, 1, undefined], 2, 1]);
});

caches.run();
