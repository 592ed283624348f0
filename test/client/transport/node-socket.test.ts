/** The sockets of a client in Node.js, against a real server. */
import * as assert from 'node:assert/strict';
import { once } from 'node:events';
import { WebSocketServer } from 'ws';
import { nodeSockets } from '../../../src/client/transport/node-socket.ts';
import { eventually } from '../../eventually.ts';
import { suite } from '../../suite.ts';

const sockets = suite('sockets in Node.js');

sockets('a connection that is abandoned for silence is reset (RULES A17)', async () => {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0, autoPong: false });
  try {
    await once(server, 'listening');
    const seen = {};
    server.on('connection', (_, { socket }) => {
      socket.on('error', ({ code }) => (seen.error = code));
      socket.on('close', () => (seen.isClosed = true));
    });
    nodeSockets.dial(`ws://127.0.0.1:${server.address().port}`, {
      opened: () => undefined,
      closed: (code) => (seen.code = code),
    });
    await eventually('both ends have closed', () => seen.isClosed && seen.code !== undefined);
    assert.deepEqual(seen, { error: 'ECONNRESET', isClosed: true, code: 1006 });
  } finally {
    server.close();
  }
});

sockets.run();
