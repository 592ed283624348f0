/** What waits in a socket takes about the memory that is counted for it (RULES A20). */
import * as assert from 'node:assert/strict';
import { Writable } from 'node:stream';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { SocketWriter } from '../../src/adapters/socket-writer.ts';
import { suite } from '../suite.ts';

const writes = suite('writes to a socket');

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc');

const usedBytes = () => {
  // The buffers that one collection finds are freed by the start of the next.
  collect();
  collect();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
};

for (const batchBytes of [Infinity, 100]) {
  writes(`small writes that wait hold about what is counted, in batches of ${batchBytes}`, () => {
    const writer = new SocketWriter(new Writable({ write: () => undefined }), batchBytes);
    const before = usedBytes();
    for (let count = 0; count < 5000; count++) {
      writer.write([Buffer.from('+PONG\r\n')], undefined);
      // Other connections use the rest of the pool's slab.
      for (let part = 0; part < 4; part++) Buffer.allocUnsafe(Buffer.poolSize / 4);
    }
    const heldBytes = usedBytes() - before;
    const counted = writer.bufferedBytes;
    assert.ok(heldBytes < 2 * counted, `${heldBytes} held, ${counted} counted`);
  });
}

writes('a slow client frees its writes batch by batch, and gets them in order', () => {
  const batches = [];
  const socket = new Writable({ writev: (chunks, done) => batches.push({ chunks, done }) });
  const writer = new SocketWriter(socket, 3000);
  const numbers = [...Array(20).keys()];
  for (const at of numbers) writer.write([Buffer.alloc(at === 0 ? 5000 : 1000, at)], undefined);
  for (const { chunks, done } of batches) {
    const before = writer.bufferedBytes;
    done();
    assert.ok(chunks.length <= 3 && writer.bufferedBytes < before);
  }
  const sent = batches.flatMap(({ chunks }) => chunks.map(({ chunk }) => chunk[0]));
  assert.deepEqual([sent, writer.bufferedBytes], [numbers, 0]);
});

writes.run();
