/** The sources of scripts by their SHA-1, for EVALSHA. The least recently used ones give way. */

const SCRIPTS_MAX = 10_000;
const BYTES_MAX = 16 * 1024 * 1024;

export class ScriptCache {
  readonly #sha1: (bytes: Uint8Array) => string;
  readonly #sources = new Map<string, Uint8Array>();
  #bytes = 0;

  /** `sha1` returns lower-case hex. */
  constructor(sha1: (bytes: Uint8Array) => string) {
    this.#sha1 = sha1;
  }

  get size(): number {
    return this.#sources.size;
  }

  /** Returns the digest. */
  add(source: Uint8Array): string {
    const digest = this.#sha1(source);
    if (this.get(digest) !== undefined) return digest;
    // A view would keep all that was received with it.
    this.#sources.set(digest, new Uint8Array(source));
    this.#bytes += source.length;
    for (const [oldest, { length }] of this.#sources) {
      if (oldest === digest || (this.size <= SCRIPTS_MAX && this.#bytes <= BYTES_MAX)) break;
      this.#sources.delete(oldest);
      this.#bytes -= length;
    }
    return digest;
  }

  get(digest: string): Uint8Array | undefined {
    const source = this.#sources.get(digest);
    if (source === undefined) return undefined;
    this.#sources.delete(digest);
    this.#sources.set(digest, source);
    return source;
  }

  clear(): void {
    this.#sources.clear();
    this.#bytes = 0;
  }
}
