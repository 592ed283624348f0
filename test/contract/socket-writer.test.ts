/** What waits in a socket takes about the memory that is counted for it (RULES A20). */
import * as assert from 'node:assert/strict';
import { Writable } from 'node:stream';
import { SocketWriter } from '../../src/adapters/socket-writer.ts';
import { suite } from '../suite.ts';

const writes = suite('writes to a socket');

writes('small writes that wait are counted, and keep no slab of the pool', () => {
  const taken = [];
  const socket = new Writable({
    write: () => undefined,
    writev: (chunks) => taken.push(...chunks.map(({ chunk }) => chunk)),
  });
  const writer = new SocketWriter(socket);
  socket.cork();
  for (let count = 0; count < 1000; count++) {
    writer.write([Buffer.from('+PONG\r\n')], undefined);
    Buffer.allocUnsafe(4000);
  }
  socket.uncork();
  const buffers = [...new Set(taken.map(({ buffer }) => buffer))];
  const heldBytes = buffers.reduce((sum, { byteLength }) => sum + byteLength, 0);
  assert.equal(taken.length, 1000);
  assert.ok(heldBytes < writer.bufferedBytes, `${heldBytes} held, ${writer.bufferedBytes} counted`);
});

writes.run();
