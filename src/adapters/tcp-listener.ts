/** Accepts byte streams over TCP, or over TLS if there is a certificate. */
import { createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import { clearTimeout, setTimeout } from 'node:timers';
import { createServer as createTlsServer } from 'node:tls';
import type { ByteStream, ByteStreamEvents } from '../ports/byte-stream.ts';
import type { TlsMaterial } from '../ports/credentials.ts';
import { areDescriptorsLow } from './descriptors.ts';
import { sentBytesOf } from './sent-bytes.ts';
import { SocketWriter } from './socket-writer.ts';
import { listening } from './strangers.ts';
import { contextOf, renewServer } from './tls.ts';
import type { WsLimits } from './ws-links.ts';

export type TcpListenerOptions = {
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
  readonly tls: TlsMaterial | undefined;
  readonly limits: Pick<
    WsLimits,
    'connectionsMax' | 'handshakeTimeoutMs' | 'heartbeatMs' | 'closeTimeoutMs'
  >;
  readonly accept: (stream: ByteStream) => ByteStreamEvents;
  /** What a connection is told if there is no room for it. */
  readonly refusal: string;
  readonly crowded: (how: 'refusedForDescriptors' | 'refusedAtLimit') => void;
};

export type TcpListener = {
  /** `host:port`. */
  readonly place: string;
  /** Changes the certificate for new connections; ignored if there was none. */
  renewTls(tls: TlsMaterial): void;
  /** Open connections go on. */
  stopAccepting(): void;
  /** Resolves when all connections are gone. They get `withinMs`, and at least `closeTimeoutMs`. */
  close(withinMs: number): Promise<void>;
};

/** Connections beyond the limit that are told so. Further ones are dropped without a word. */
const REFUSED_MAX = 16;
/** Parts below this mean size cost less to copy than to keep apart, in time and in memory. */
const COPIED_BYTES = 256;
/** The memory of a slow client's replies is freed in steps of about this size. */
const BATCH_BYTES = 1024 * 1024;

/** Rejects with the system's error if it cannot listen there. */
export const openTcpListener = async (options: TcpListenerOptions): Promise<TcpListener> => {
  const { limits, accept, refusal, crowded } = options;
  /** Also those in a TLS handshake. */
  const sockets = new Set<Socket>();
  const server = serverOf(options, (socket) => {
    socket.on('error', () => socket.destroy());
    const isAtLimit = sockets.size > limits.connectionsMax;
    if (!isAtLimit && !areDescriptorsLow()) return serve(socket, limits.closeTimeoutMs, accept);
    crowded(isAtLimit ? 'refusedAtLimit' : 'refusedForDescriptors');
    socket.end(refusal, () => socket.destroy());
  });
  server.maxConnections = limits.connectionsMax + REFUSED_MAX;
  server.on('drop', () => crowded('refusedAtLimit'));
  server.prependListener('connection', (socket: Socket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
  });
  const { place } = await listening(server, options);
  const closed = new Promise<void>((resolve) => server.once('close', resolve));
  const stopAccepting = (): void => {
    if (server.listening) server.close();
  };
  return {
    place,
    renewTls: (tls) => renewServer(server, tls),
    stopAccepting,
    close: async (withinMs) => {
      stopAccepting();
      const ms = Math.max(withinMs, limits.closeTimeoutMs);
      const cut = setTimeout(() => sockets.forEach((each) => each.destroy()), ms);
      await closed;
      clearTimeout(cut);
    },
  };
};

const serverOf = (
  { tls, limits }: TcpListenerOptions,
  connected: (socket: Socket) => void,
): Server => {
  // Pools keep idle connections open, so only the system's probes find a client that is gone.
  const keepAlive = { keepAlive: true, keepAliveInitialDelay: limits.heartbeatMs };
  const shared = { ...keepAlive, allowHalfOpen: true, noDelay: true };
  if (tls === undefined) return createServer(shared, connected);
  const secure = { ...shared, ...contextOf(tls), handshakeTimeout: limits.handshakeTimeoutMs };
  const server = createTlsServer(secure, connected);
  return server.on('tlsClientError', (_error, socket) => socket.destroy());
};

const serve = (
  socket: Socket,
  closeTimeoutMs: number,
  accept: TcpListenerOptions['accept'],
): void => {
  const sent = (): void => events.sent();
  const received = (bytes: Buffer): void => events.received(bytes);
  const writer = new SocketWriter(socket, BATCH_BYTES);
  let cut: NodeJS.Timeout | undefined;
  const { localAddress = '', localPort = 0 } = socket;
  const events = accept({
    remote: `${socket.remoteAddress}:${socket.remotePort}`,
    local: { host: localAddress.replace(/^::ffff:(?=\d+\.)/, ''), port: localPort },
    write: (bytes) => writer.write([Buffer.from(bytes)], sent),
    writeShared: (parts) => {
      const bytes = parts.reduce((sum, { length }) => sum + length, 0);
      writer.write(bytes < parts.length * COPIED_BYTES ? [Buffer.concat(parts)] : parts, sent);
    },
    bufferedBytes: () => writer.bufferedBytes,
    sentBytes: () => sentBytesOf(socket),
    setReading: (isReading) => void (isReading ? socket.resume() : socket.pause()),
    end: () => {
      // Closed with unread input, a socket is reset, and the other end may lose what was sent.
      socket.off('data', received).resume();
      writer.flush();
      socket.end(() => {
        if (!socket.destroyed) cut = setTimeout(() => socket.destroy(), closeTimeoutMs);
      });
    },
    terminate: () => void socket.destroy(),
  });
  socket.on('data', received);
  socket.on('end', () => events.ended());
  socket.on('close', () => {
    clearTimeout(cut);
    events.closed();
  });
};
