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

writes('small writes that wait hold about what is counted, and no slab of the pool', () => {
  const writer = new SocketWriter(new Writable({ write: () => undefined }));
  const before = usedBytes();
  for (let count = 0; count < 5000; count++) {
    writer.write([Buffer.from('+PONG\r\n')], undefined);
    // Other connections use the rest of the slab.
    for (let part = 0; part < 4; part++) Buffer.allocUnsafe(Buffer.poolSize / 4);
  }
  const heldBytes = usedBytes() - before;
  const counted = writer.bufferedBytes;
  assert.ok(heldBytes > counted / 2 && heldBytes < 2 * counted, `${heldBytes} held of ${counted}`);
});

writes.run();
