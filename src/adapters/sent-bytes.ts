/** Measures how much a socket has sent, which shows that a slow client still reads. */
import type { Socket } from 'node:net';

type Handle = {
  readonly bytesWritten?: number;
  readonly writeQueueSize?: number;
  /** Under TLS, this is the handle of the TCP connection. */
  readonly _parent?: Handle;
};

/**
 * Returns how many bytes the system has taken. Node.js joins waiting writes into one, and only the
 * socket's handle shows progress within that. In a runtime without one, only finished writes count.
 */
export const sentBytesOf = (socket: Socket): number => {
  const { _handle: handle } = socket as { readonly _handle?: Handle | null };
  const { _parent: tcp = handle } = handle ?? {};
  if (tcp?.bytesWritten === undefined || tcp.writeQueueSize === undefined)
    return socket.bytesWritten - socket.writableLength;
  return tcp.bytesWritten - tcp.writeQueueSize;
};
