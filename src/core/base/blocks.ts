/** Up to this size V8 keeps the bytes inside the array object and makes no buffer until asked. */
const BYTES_WITHOUT_BUFFER_MAX = 64;

/**
 * Allocates small byte arrays as parts of shared blocks, because an array buffer costs more than
 * all else about a small result. One kept result keeps its whole block, so this is not for results
 * that live long. Larger ones get their own buffer, and the smallest need none.
 */
export class Blocks {
  readonly #blockBytes: number;
  readonly #sharedBytesMax: number;
  #block = new ArrayBuffer(0);
  #used = 0;

  constructor(blockBytes: number, sharedBytesMax: number) {
    this.#blockBytes = blockBytes;
    this.#sharedBytesMax = sharedBytesMax;
  }

  room(bytes: number): Uint8Array {
    if (bytes <= BYTES_WITHOUT_BUFFER_MAX || bytes > this.#sharedBytesMax) {
      return new Uint8Array(bytes);
    }
    if (this.#used + bytes > this.#block.byteLength) {
      this.#block = new ArrayBuffer(this.#blockBytes);
      this.#used = 0;
    }
    // Takes a third of the time of `subarray`.
    const room = new Uint8Array(this.#block, this.#used, bytes);
    this.#used += bytes;
    return room;
  }
}

/** Views of longer beginnings are not worth keeping. */
const KEPT_VIEW_BYTES_MAX = 2048;

/** Memory that is written again and again. A view of it costs more than a copy of a kilobyte. */
export class Scratch {
  readonly bytes: Uint8Array;
  readonly #views: (Uint8Array | undefined)[] = [];

  constructor(bytes: number) {
    this.bytes = new Uint8Array(bytes);
  }

  /** A view of its first `length` bytes. */
  first(length: number): Uint8Array {
    if (length > KEPT_VIEW_BYTES_MAX) return this.bytes.subarray(0, length);
    while (this.#views.length <= length) this.#views.push(undefined);
    return (this.#views[length] ??= this.bytes.subarray(0, length));
  }

  /** A copy with room for at least `bytes`. */
  grown(bytes: number): Scratch {
    const larger = new Scratch(Math.max(2 * this.bytes.length, bytes));
    larger.bytes.set(this.bytes);
    return larger;
  }
}
