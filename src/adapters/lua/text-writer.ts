/** Builds a long byte string, and charges a step for each byte before it takes memory for it. */
import type { Charge } from '../../core/datatypes/commands/scripts.ts';

/** What is written for each of the 256 bytes within quotes. */
export type Escapes = readonly string[];

export const escapesBy = (escape: (character: string) => string): Escapes =>
  Array.from({ length: 256 }, (_, byte) => escape(String.fromCharCode(byte)));

export class TextWriter {
  readonly #charge: Charge;
  #bytes = Buffer.allocUnsafe(128);
  #length = 0;

  constructor(charge: Charge) {
    this.#charge = charge;
  }

  get text(): string {
    return this.#bytes.toString('latin1', 0, this.#length);
  }

  write(text: string): void {
    this.#reserve(text.length);
    this.#copy(text);
  }

  writeQuoted(text: string, escapes: Escapes): void {
    let length = 0;
    for (let at = 0; at < text.length; at++) length += escapes[text.charCodeAt(at) & 255]!.length;
    this.#reserve(length + 2);
    this.#copy('"');
    if (length === text.length) this.#length += this.#bytes.write(text, this.#length, 'latin1');
    else for (let at = 0; at < text.length; at++) this.#copy(escapes[text.charCodeAt(at) & 255]!);
    this.#copy('"');
  }

  /** Writes `items` with commas between them. */
  writeList<T>(
    open: string,
    items: Iterable<T>,
    close: string,
    writeItem: (item: T) => void,
  ): void {
    this.write(open);
    const start = this.#length;
    for (const item of items) {
      if (this.#length > start) this.write(',');
      writeItem(item);
    }
    this.write(close);
  }

  #reserve(length: number): void {
    this.#charge(length);
    if (this.#length + length <= this.#bytes.length) return;
    const larger = Buffer.allocUnsafe(2 * (this.#length + length));
    this.#bytes.copy(larger, 0, 0, this.#length);
    this.#bytes = larger;
  }

  #copy(text: string): void {
    for (let at = 0; at < text.length; at++) this.#bytes[this.#length++] = text.charCodeAt(at);
  }
}
