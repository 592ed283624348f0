/** A client whose values pass through one codec: `client.as(json<Cart>())`. */
import type { Codec } from '../datatypes/codecs.ts';
import type { Applied, Client, GetOptions, UpdateOptions, WriteOptions } from './client.ts';
import type { KeyInput, KeyPart } from './inputs.ts';
import type {
  DeleteRangeOptions,
  RangeOptions,
  SetOptions,
  SiteReadOptions,
  WatchGroupOptions,
} from './options.ts';
import { withCursor } from './ranges.ts';
import type { Range, Row } from './ranges.ts';
import type { Values } from './values.ts';
import { mapped } from './watch-loop.ts';
import type { GroupChange } from './watches.ts';

/** The fields of what a get returns, with all siblings decoded. */
export type TypedValues<T> = Pick<
  Values,
  'state' | 'content' | 'context' | 'contextText' | 'node' | 'degraded' | 'version' | 'expiresAtMs'
> & { readonly values: readonly T[] };

/** A row of a group, with its siblings decoded. */
export type TypedRow<T> = TypedValues<T> & Pick<Row, 'sort' | 'sortText'>;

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
    return this.#typed(await this.#client.get(key, options));
  }

  /** Like `Client.range`, with the siblings of each row decoded. */
  range(group: KeyPart, options: RangeOptions = {}): Range<TypedRow<T>> {
    const rows = this.#client.range(group, options);
    return withCursor(
      mapped(rows, (row) => this.#typed(row)),
      () => rows.cursor,
    );
  }

  deleteRange(
    group: KeyPart,
    options: DeleteRangeOptions = {},
  ): Promise<{ readonly deleted: number }> {
    return this.#client.deleteRange(group, options);
  }

  /** Like `Client.watch`, with the siblings of each state decoded. */
  watch(
    key: KeyInput,
    options: SiteReadOptions = {},
  ): AsyncGenerator<TypedValues<T> & { readonly reset: boolean }, void, void> {
    return mapped(this.#client.watch(key, options), (state) => this.#typed(state));
  }

  /** Like `Client.watchGroup`, with the siblings of each row decoded. */
  watchGroup(
    group: KeyPart,
    options: WatchGroupOptions = {},
  ): AsyncGenerator<GroupChange<TypedRow<T>>, void, void> {
    return mapped(this.#client.watchGroup(group, options), (change) =>
      change.caughtUp || change.reset ? change : this.#typed(change),
    );
  }

  #typed<Read extends Values>(read: Read): Omit<Read, keyof Values> & TypedValues<T> {
    const typed = { ...read, contextText: read.contextText, values: read.decoded(this.#codec) };
    // Not enumerable, so that a row can be passed to `structuredClone`.
    if ('sortText' in read) Object.defineProperty(typed, 'sortText', { value: read.sortText });
    return typed;
  }

  async set(key: KeyInput, value: T, options: SetOptions = {}): Promise<void> {
    return this.#client.set(key, this.#codec.encode(value), options);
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
    const encode = (value: T): Uint8Array => this.#codec.encode(value);
    const made = (siblings: readonly Uint8Array[]): Uint8Array | Promise<Uint8Array> => {
      const next = change(siblings.map((each) => this.#codec.decode(each)));
      // Only an update whose change is async gives up its turn meanwhile.
      const isAsync = typeof (next as Partial<Promise<T>> | undefined)?.then === 'function';
      return isAsync ? Promise.resolve(next).then(encode) : encode(next as T);
    };
    return this.#client.update(key, made, options);
  }
}
