/** Writes to a socket so that what waits there takes about as much memory as is counted for it. */
import type { Writable } from 'node:stream';
import { compacted } from '../core/base/bytes.ts';
import { Line } from '../core/collections/line.ts';

/** A write that waits costs so much to keep, besides its bytes. */
const WRITE_BYTES = 300;

type Write = {
  readonly parts: readonly Uint8Array[];
  readonly done: () => void;
  before: Write | undefined;
  after: Write | undefined;
};

export class SocketWriter {
  readonly #socket: Writable;
  readonly #batchBytes: number;
  readonly #queue = new Line<Write>();
  #queuedBytes = 0;
  #waitingWrites = 0;

  /**
   * Node.js joins all writes that wait, and frees none until the last is sent. So the socket gets
   * only about `batchBytes` at a time. With such a limit, nobody else may write to it.
   */
  constructor(socket: Writable, batchBytes = Infinity) {
    this.#socket = socket;
    this.#batchBytes = batchBytes;
  }

  get bufferedBytes(): number {
    const bytes = this.#socket.writableLength + this.#queuedBytes;
    return bytes === 0 ? 0 : bytes + WRITE_BYTES * this.#waitingWrites;
  }

  /** Writes `parts` in one go. They must never change. */
  write(parts: readonly Uint8Array[], written: (() => void) | undefined): void {
    if (this.#waitingWrites === 0 && this.#socket.writableLength === 0)
      return writeAll(this.#socket, parts, written);
    // The callback must not refer to `parts`, or it would keep their buffers alive.
    const count = parts.length;
    const done = (): void => {
      this.#waitingWrites -= count;
      this.flush(this.#batchBytes);
      written?.();
    };
    // The first write that waits is always passed on, since its callback passes on the next ones.
    const isFull = this.#waitingWrites > 0 && this.#socket.writableLength >= this.#batchBytes;
    this.#waitingWrites += count;
    const kept = parts.map(compacted);
    if (!isFull && this.#queue.size === 0) return writeAll(this.#socket, kept, done);
    this.#queue.add({ parts: kept, done, before: undefined, after: undefined });
    this.#queuedBytes += lengthOf(kept);
  }

  /** Passes queued writes to the socket until that holds `bytes`. Call it before ending the socket. */
  flush(bytes = Infinity): void {
    if (this.#queue.size === 0) return;
    const socket = this.#socket;
    socket.cork();
    while (this.#queue.first !== undefined && socket.writableLength < bytes) {
      const { first } = this.#queue;
      this.#queue.delete(first);
      this.#queuedBytes -= lengthOf(first.parts);
      writeAll(socket, first.parts, first.done);
    }
    socket.uncork();
  }
}

const lengthOf = (parts: readonly Uint8Array[]): number =>
  parts.reduce((sum, { length }) => sum + length, 0);

const writeAll = (socket: Writable, parts: readonly Uint8Array[], written?: () => void): void => {
  if (parts.length === 1) return void socket.write(parts[0], written);
  socket.cork();
  for (const part of parts.slice(0, -1)) socket.write(part);
  socket.write(parts.at(-1), written);
  socket.uncork();
};
