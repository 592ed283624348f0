/** Writes to a socket so that what waits there takes about as much memory as is counted for it. */
import type { Writable } from 'node:stream';

/** A write that waits costs so much to keep, besides its bytes. */
const WRITE_BYTES = 300;
/** Bytes that wait may keep a buffer of up to this many times their size from being freed. */
const BUFFER_FACTOR_MAX = 2;

export class SocketWriter {
  readonly #socket: Writable;
  #waitingWrites = 0;

  constructor(socket: Writable) {
    this.#socket = socket;
  }

  get bufferedBytes(): number {
    const { writableLength } = this.#socket;
    return writableLength === 0 ? 0 : writableLength + WRITE_BYTES * this.#waitingWrites;
  }

  /** Writes `parts` in one go. They must never change. */
  write(parts: readonly Uint8Array[], written: (() => void) | undefined): void {
    const socket = this.#socket;
    if (socket.writableLength === 0) return writeAll(socket, parts, written);
    // The callback must not refer to `parts`, or it would keep their buffers alive.
    const count = parts.length;
    this.#waitingWrites += count;
    writeAll(socket, parts.map(compacted), () => {
      this.#waitingWrites -= count;
      written?.();
    });
  }
}

const writeAll = (socket: Writable, parts: readonly Uint8Array[], written?: () => void): void => {
  if (parts.length === 1) return void socket.write(parts[0], written);
  socket.cork();
  for (const part of parts.slice(0, -1)) socket.write(part);
  socket.write(parts.at(-1), written);
  socket.uncork();
};

/** A small Buffer is a view of a pool's slab, which has 64 KiB in Node.js 26. */
const compacted = (bytes: Uint8Array): Uint8Array =>
  bytes.buffer.byteLength > BUFFER_FACTOR_MAX * bytes.length ? new Uint8Array(bytes) : bytes;
