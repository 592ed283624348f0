/** The chunks that a connection has received and not yet given to its parser. */
import { Line } from '../../core/collections/line.ts';

type Chunk = { readonly bytes: Uint8Array; before: Chunk | undefined; after: Chunk | undefined };

/** What a chunk costs to keep, besides its bytes. */
const CHUNK_BYTES = 400;

export class InputQueue {
  #chunks = new Line<Chunk>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#chunks.size === 0;
  }

  /** The memory that it takes, roughly. */
  get bytes(): number {
    return this.#bytes;
  }

  add(bytes: Uint8Array): void {
    this.#chunks.add({ bytes, before: undefined, after: undefined });
    this.#bytes += CHUNK_BYTES + bytes.length;
  }

  take(): Uint8Array | undefined {
    const { first } = this.#chunks;
    if (first === undefined) return undefined;
    this.#chunks.delete(first);
    this.#bytes -= CHUNK_BYTES + first.bytes.length;
    return first.bytes;
  }

  clear(): void {
    this.#chunks = new Line();
    this.#bytes = 0;
  }
}
