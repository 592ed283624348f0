/**
 * Connections that carry binary frames in order and may lose the last ones when they close. The
 * layer above (`src/node/cluster/peers/peers.ts`, `client-port.ts`) identifies the other side, keeps one
 * connection per pair, reconnects, and reads the frames. Both ws and the simulated network pass
 * `test/contract/links.ts`.
 */
export type Links = {
  /** Connects to `address` (`ws://host:port`). `opened` or `closed` follows, never within this call. */
  dial(address: string, purpose: LinkPurpose, events: ConnectionEvents): Connection;
  /** Calls `accept` for every incoming connection, which is open already; it returns the handlers. */
  listen(accept: (connection: Connection, purpose: LinkPurpose) => ConnectionEvents): void;
  /** Closes every connection and stops listening. */
  close(done: () => void): void;
};

/** The close code of a dial that was answered, but failed in the TLS handshake (RFC 6455, 7.4.1). */
export const TLS_REFUSED = 1015;

/** `client` speaks the client protocol (subprotocol `coterie.1.cbor`), `peer` the node-to-node one. */
export type LinkPurpose = 'client' | 'peer';

export type Connection = {
  /** The address of the other side, for logs only: it proves no identity. */
  readonly remote: string;
  /** The names in the other side's certificate; absent without a trusted one. */
  readonly names?: readonly string[] | undefined;
  /** Why its certificate is not trusted, if it showed one. */
  readonly distrust?: string | undefined;
  /** Sends a frame, whose bytes must not change afterwards. Dropped if the connection is closing. */
  send(frame: Uint8Array): void;
  /** Like `send` for a frame in parts, without a copy. Where it would need one, it sends nothing and returns false. */
  sendShared?(parts: readonly Uint8Array[]): boolean;
  /** Tells that the other side has identified itself; until then it may send only small frames. */
  greeted(): void;
  /**
   * Sent bytes that the other side's kernel has not taken yet: check it, or memory grows without
   * bound.
   */
  bufferedBytes(): number;
  /** The bytes that the system has taken so far. */
  sentBytes?(): number;
  /** About how many bytes have arrived of a frame that is not whole yet. */
  partBytes?(): number;
  /** Whether to read. Frames that have been read already may still arrive. */
  setReading?(isReading: boolean): void;
  /** Closes after the frames sent before, if they can still arrive. `code`: a WebSocket close code. */
  close(code: number, reason: string): void;
  /** Closes at once, without a close frame. */
  terminate(): void;
};

export type ConnectionEvents = {
  /** Only for dialled connections: frames can be sent from now on. */
  opened(): void;
  /** `frame` is valid only during the call: copy what you keep. */
  received(frame: Uint8Array): void;
  /** `partBytes` has grown, or `bufferedBytes` has shrunk. Only accepted connections of clients tell. */
  buffersChanged?(): void;
  /** Calls `write` late in this turn. It sends the frames that a client's connection has gathered. */
  writeLater?(write: () => void): void;
  /** Called exactly once, last; also when a dial fails (code 1006, or `TLS_REFUSED`). */
  closed(code: number, reason: string): void;
};
