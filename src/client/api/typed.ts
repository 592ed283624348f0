/** A client whose values pass through one codec: `client.as(json<Cart>())`. */
import type { Codec } from '../datatypes/codecs.ts';
import type { Applied, Client, GetOptions, UpdateOptions, WriteOptions } from './client.ts';
import type { KeyInput } from './inputs.ts';

/** All siblings of a key, decoded, and the context that lets a put replace them. */
export type TypedValues<T> = {
  readonly values: readonly T[];
  readonly context: Uint8Array;
  /** Present if fewer than R owners answered. */
  readonly degraded?: true;
};

/** Reads and writes values of one type; made by `client.as(codec)`. */
export class TypedClient<T> {
  readonly #client: Client;
  readonly #codec: Codec<T>;

  constructor(client: Client, codec: Codec<T>) {
    this.#client = client;
    this.#codec = codec;
  }

  /** All siblings, decoded. Throws CoterieError BAD_ARGUMENT on a value the codec cannot decode. */
  async get(key: KeyInput, options: GetOptions = {}): Promise<TypedValues<T>> {
    const read = await this.#client.get(key, options);
    const typed = { values: read.decoded(this.#codec), context: read.context };
    return read.degraded ? { ...typed, degraded: true } : typed;
  }

  async put(key: KeyInput, value: T, options: WriteOptions = {}): Promise<Applied> {
    return this.#client.put(key, this.#codec.encode(value), options);
  }

  async delete(key: KeyInput, options: WriteOptions = {}): Promise<Applied> {
    return this.#client.delete(key, options);
  }

  /** Like `Client.update`; `change` gets all siblings, an empty list if there are none. */
  async update(
    key: KeyInput,
    change: (siblings: readonly T[]) => T | Promise<T>,
    options: UpdateOptions = {},
  ): Promise<Applied> {
    const made = async (siblings: readonly Uint8Array[]): Promise<Uint8Array> =>
      this.#codec.encode(await change(siblings.map((each) => this.#codec.decode(each))));
    return this.#client.update(key, made, options);
  }
}
