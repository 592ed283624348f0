/** Dials a WebSocket that carries text. */
import { WebSocket } from 'ws';

export type TextSocket = {
  send(text: string): void;
  bufferedBytes(): number;
  /** Ends it at once, in any state. */
  close(): void;
};

export type TextSocketEvents = {
  opened(): void;
  received(text: string): void;
  /** Exactly once, last; also if it never opened. */
  closed(reason: string): void;
};

const HANDSHAKE_TIMEOUT_MS = 5000;

/** `token` is sent as a bearer token, and must be fit for a header. */
export const dialText = (url: string, events: TextSocketEvents, token?: string): TextSocket => {
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const ws = new WebSocket(url, { headers, handshakeTimeout: HANDSHAKE_TIMEOUT_MS });
  let failure = '';
  ws.on('open', () => events.opened());
  ws.on('message', (data: Buffer) => events.received(data.toString()));
  // If a name has several addresses and all refuse, the error has a code and no message.
  ws.on('error', ({ message, code = '' }: NodeJS.ErrnoException) => (failure ||= message || code));
  ws.on('close', (_, reason) => events.closed(failure || String(reason) || 'the connection ended'));
  return {
    send: (text) => ws.send(text),
    bufferedBytes: () => ws.bufferedAmount,
    close: () => ws.terminate(),
  };
};
