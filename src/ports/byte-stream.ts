/** A connection that carries bytes without frames, such as TCP. Each direction ends by itself. */
export type ByteStream = {
  /** `host:port` of the other end. */
  readonly remote: string;
  /** The address of this end. An IPv4 address is never in its IPv6 form. */
  readonly local: { readonly host: string; readonly port: number };
  /** The caller may change `bytes` as soon as the call returns. */
  write(bytes: Uint8Array): void;
  /** Writes `parts` in one go. They must never change, since it need not copy them. */
  writeShared(parts: readonly Uint8Array[]): void;
  /** Written, but not yet taken by the system. */
  bufferedBytes(): number;
  /** The bytes that the system has taken so far. */
  sentBytes?(): number;
  /** Whether to read. While it does not, the sender is slowed down. */
  setReading(isReading: boolean): void;
  /** Closes once all that was written has been sent. What still arrives is dropped. */
  end(): void;
  terminate(): void;
};

/** None of these is called within a call of the stream. */
export type ByteStreamEvents = {
  /** The receiver may keep `bytes`. */
  received(bytes: Uint8Array): void;
  /** The other end sends no more, but may still read. */
  ended(): void;
  /** The system has taken some of the buffered bytes. */
  sent(): void;
  closed(): void;
};
