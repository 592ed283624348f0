/**
 * Memory for the rows of the write log, used again once a pass has placed their records. Rows live
 * for seconds, so only a full collection would free them, and such garbage makes V8 begin one
 * sooner: on a busy node these pauses were most of the slowest buffered puts.
 *
 *   free ──room──▶ in use, oldest first ──release──▶ free
 */

/** A row lies in `bytes` from `at` on. */
export type Room = { readonly bytes: Uint8Array; readonly at: number };

type Block = { readonly bytes: Uint8Array; used: number; lastRow: number };

export class LogMemory {
  readonly #blockBytes: number;
  readonly #freeBytesMax: number;
  readonly #inUse: Block[] = [];
  readonly #free: Uint8Array[] = [];

  /** Free blocks beyond `freeBytesMax` are left to the collector. */
  constructor(blockBytes: number, freeBytesMax: number) {
    this.#blockBytes = blockBytes;
    this.#freeBytesMax = freeBytesMax;
  }

  /** Room for the log row numbered `sequence`, until that is released. It is not cleared. */
  room(bytes: number, sequence: number): Room {
    if (bytes > this.#blockBytes) return { bytes: new Uint8Array(bytes), at: 0 };
    let block = this.#inUse.at(-1);
    if (block === undefined || block.used + bytes > this.#blockBytes) {
      block = { bytes: this.#free.pop() ?? new Uint8Array(this.#blockBytes), used: 0, lastRow: 0 };
      this.#inUse.push(block);
    }
    const room = { bytes: block.bytes, at: block.used };
    block.used += bytes;
    block.lastRow = sequence;
    return room;
  }

  /** Nobody may read the rows up to `sequence` any more. */
  release(sequence: number): void {
    while ((this.#inUse[0]?.lastRow ?? Infinity) <= sequence) {
      const { bytes } = this.#inUse.shift()!;
      if (this.#free.length * this.#blockBytes < this.#freeBytesMax) this.#free.push(bytes);
    }
  }
}
