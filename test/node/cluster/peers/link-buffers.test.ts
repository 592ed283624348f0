/** The total of what is queued for other nodes. */
import * as assert from 'node:assert/strict';
import { bufferLimitOf } from '../../../../src/node/cluster/peers/link-buffers.ts';
import { suite } from '../../../suite.ts';

const buffers = suite('the buffers of all links');

/** Returns whether each link still takes messages, given what each has queued. */
const takers = (allPeersBytesMax, queued) => {
  const all = queued.map((bytes) => ({ connection: { bufferedBytes: () => bytes } }));
  const config = { peerBufferBytesMax: 32, allPeersBytesMax };
  return all.map((link, at) => queued[at] <= bufferLimitOf(link, new Map(all.entries()), config));
};

buffers('beyond the total, only links with more than an equal share drop messages', () => {
  assert.deepEqual(takers(64, [30, 30, 2, 0]), [true, true, true, true]);
  assert.deepEqual(takers(64, [30, 30, 16, 0]), [false, false, true, true]);
  assert.deepEqual(takers(0, [30, 30, 30, 33]), [true, true, true, false]);
  assert.deepEqual(takers(1, [32, 32]), [true, true]);
});

buffers.run();
