/** HTTP requests that Node's own client would not send. */
import { connect } from 'node:net';

/** Each ends the headers of a request, and leaves its body unfinished. */
export const PENDING_BODIES = [
  'content-length: 100000\r\n\r\nsome',
  'transfer-encoding: chunked\r\n\r\n4\r\nsome\r\n',
];

/** The headers of a WebSocket handshake, without the empty line that ends them. */
export const handshakeAt = (path) =>
  `GET ${path} HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: websocket\r\n` +
  `sec-websocket-version: 13\r\nsec-websocket-key: ${'A'.repeat(22)}==\r\n`;

/** Resolves to all that the server sends until it closes the connection. */
export const answerTo = (port, request) =>
  new Promise((resolve) => {
    let text = '';
    const socket = connect(port, '127.0.0.1');
    socket.on('data', (bytes) => (text += bytes));
    socket.on('error', () => socket.destroy());
    socket.on('close', () => resolve(text));
    socket.write(request);
  });
