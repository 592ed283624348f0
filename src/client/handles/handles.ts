/**
 * Handles of the counters, sets and maps that the nodes keep. A handle holds only a key and options;
 * each of its methods is one operation.
 *
 *   const online = db.setOf('online', { ttlMs: 60_000, renew: true });
 *   await online.add('alice', 'bob');
 */
import { CoterieError } from '../../core/base/errors.ts';
import type { Key } from '../../core/base/ids.ts';
import type { TypedContent } from '../../wire/client-messages.ts';
import { contentOfResult } from '../../wire/operation-codec.ts';
import { checkedInteger, expiring, succeeded } from '../calls/commands.ts';
import type { CommandInput, Result } from '../calls/commands.ts';
import { bytesOfPart, keyOf } from '../calls/inputs.ts';
import type { KeyInput, KeyPart } from '../calls/inputs.ts';
import { checkHandleOptions } from '../calls/option-checks.ts';
import { checkNoLifetime } from '../calls/option-place.ts';
import type { HandleOptions, OperateOptions, SiteReadOptions } from '../calls/options.ts';
import { wrongType } from '../calls/values.ts';
import type { Values } from '../calls/values.ts';
import { decoding, text } from '../datatypes/codecs.ts';
import type { Codec } from '../datatypes/codecs.ts';
import type { KeyAccess } from './key-access.ts';
import type { Ttl } from '../datatypes/temporal.ts';

/** The type of the result of an increment by `By`. */
export type Total<By> = By extends bigint ? bigint : number;

export type AllOptions<Item> = HandleOptions & {
  readonly codec?: Codec<Item> | undefined;
  readonly bigint?: boolean | undefined;
};

/**
 * The default codec. `text` would stringify anything, such as an array that was meant to be spread.
 */
const ONLY_TEXT: Codec<string> = {
  encode: (item) => bytesOfPart(item, 'a member or a value without a codec'),
  decode: text.decode,
};

/** The base of all handles. `Whole` is the key's content, and `Item` is what the codec encodes. */
export abstract class Handle<Whole, Item> {
  readonly #access: KeyAccess;
  readonly #key: Key;
  readonly #options: OperateOptions;
  /** The commands that apply the TTL, which are appended to each change. */
  readonly #expiry: readonly CommandInput[];
  protected readonly codec: Codec<Item>;
  protected readonly isBig: boolean;

  /** Throws CoterieError for a wrong key or option. */
  constructor(access: KeyAccess, key: KeyInput, given: AllOptions<Item>) {
    checkHandleOptions(given);
    const { ttlMs, renew = false, codec, bigint = false, ...options } = given;
    if (renew && ttlMs === undefined) throw new CoterieError('BAD_ARGUMENT', 'renew needs ttlMs');
    this.#access = access;
    this.#key = keyOf(key);
    this.#options = options;
    this.#expiry = ttlMs === undefined ? [] : expiring(ttlMs, renew);
    this.codec = codec ?? (ONLY_TEXT as Codec<unknown> as Codec<Item>);
    this.isBig = bigint;
  }

  /** Yields what `read` would: the present content, and then newer ones, as `Client.watch` does. */
  watch(options: SiteReadOptions = {}): AsyncGenerator<Whole, void, void> {
    const { r, timeoutMs, signal } = this.#options;
    const all = { r, timeoutMs, signal, ...options, lastWriteWins: true };
    return this.#access.watch(this.#key, all, (state) =>
      decoding(this.#key, () => this.wholeOf(state)),
    );
  }

  /** Deletes the key, whatever its type. Resolves to whether there was one. */
  async clear(): Promise<boolean> {
    return (await this.#run([['del']])) === 1n;
  }

  /** Lets the key expire in `ttlMs`; with `Infinity`, never. Resolves to whether there is a key. */
  async expire(ttlMs: Ttl): Promise<boolean> {
    return (await this.#run(expiring(ttlMs, true))) === 1n;
  }

  /** The time until the key expires: `Infinity` if it never does, undefined if there is no key. */
  async ttlMs(): Promise<number | undefined> {
    const ms = Number(await this.ask(['pttl']));
    return ms >= 0 ? ms : ms === -1 ? Infinity : undefined;
  }

  /** Throws CoterieError WRONG_TYPE. */
  protected abstract wholeOf(state: Shown): Whole;

  protected ask(command: CommandInput): Promise<Result> {
    return this.#run([command], true);
  }

  protected change(...commands: CommandInput[]): Promise<Result> {
    return this.#run([...commands, ...this.#expiry]);
  }

  /**
   * Runs the command `name`, and returns how many entries it added or removed. Without arguments it
   * sends nothing.
   */
  protected async count(name: string, args: readonly Uint8Array[]): Promise<number> {
    return args.length === 0 ? 0 : Number(await this.change([name, ...args]));
  }

  protected async readWith(command: CommandInput, type?: TypedContent['type']): Promise<Whole> {
    const content = contentOfResult(await this.ask(command), type);
    return decoding(this.#key, () => this.wholeOf({ values: [], content }));
  }

  protected encoded(items: readonly Item[]): readonly Uint8Array[] {
    return items.map((item) => this.codec.encode(item));
  }

  protected decoded(result: Result): Item | undefined {
    return result === null
      ? undefined
      : decoding(this.#key, () => this.codec.decode(result as Uint8Array));
  }

  /** The result of the first command. The others only trim or set the expiry, which cannot fail. */
  #run(commands: readonly CommandInput[], isRead = false): Promise<Result> {
    return this.#access.traced(commands[0]![0].toUpperCase(), this.#key, async () => {
      const { results } = await this.#access.operate(this.#key, commands, this.#options, isRead);
      return succeeded(results[0]!);
    });
  }
}

export type Shown = Pick<Values, 'values' | 'content'>;

/** The content if it is of `type`, or undefined if there is no key. Throws WRONG_TYPE. */
export const contentAs = <Type extends TypedContent['type']>(
  type: Type,
  { values, content }: Shown,
): Extract<TypedContent, { readonly type: Type }> | undefined => {
  const found = content?.type ?? (values.length > 0 ? 'plain value' : type);
  if (found !== type) throw wrongType(found, `a ${type}`);
  return content as Extract<TypedContent, { readonly type: Type }> | undefined;
};

/** Throws OVERFLOW with `outcome` if a number cannot hold `total` exactly. */
const totalOf = (total: bigint, isBig: boolean, outcome: 'refused' | 'unknown'): unknown => {
  if (isBig) return total;
  if (Number.isSafeInteger(Number(total))) return Number(total);
  const message = `the counter is now ${total}, which a number cannot hold: use bigints`;
  throw new CoterieError('OVERFLOW', message, { outcome, total: String(total) });
};

/** A signed integer of 64 bits, to which concurrent increments add up; made by `db.counterOf`. */
export class CounterHandle<N extends number | bigint = number> extends Handle<N, string> {
  /** 0 if there is no key. */
  async read(): Promise<N> {
    const value = (await this.ask(['get'])) as Uint8Array | null;
    return this.wholeOf({ values: value === null ? [] : [value] });
  }

  /** Resolves to the new total. */
  async increment(by: number | bigint = 1): Promise<N> {
    checkNoLifetime(arguments, 1);
    const total = await this.change(['incrby', checkedInteger(by, 'the amount to add')]);
    return totalOf(total as bigint, this.isBig, 'unknown') as N;
  }

  /** Replaces a key of any type, and keeps its expiry. Concurrent increments are added. */
  async set(total: number | bigint): Promise<void> {
    checkNoLifetime(arguments, 1);
    await this.change(['set', checkedInteger(total, 'the total'), 'keepttl']);
  }

  protected wholeOf(state: Shown): N {
    const [value] = state.values;
    if (value === undefined) contentAs('counter', state);
    const digits = value === undefined ? '0' : String.fromCharCode(...value.subarray(0, 32));
    if (!/^(0|-?[1-9]\d{0,29})$/.test(digits)) {
      throw new CoterieError('NOT_AN_INTEGER', 'value is not an integer');
    }
    return totalOf(BigInt(digits), this.isBig, 'refused') as N;
  }
}

/** A set in which an add beats a concurrent delete; made by `db.setOf`. */
export class SetHandle<T = string> extends Handle<T[], T> {
  /** The members, in no order. */
  read(): Promise<T[]> {
    return this.readWith(['smembers']);
  }

  async size(): Promise<number> {
    return Number(await this.ask(['scard']));
  }

  async has(member: T): Promise<boolean> {
    return (await this.ask(['sismember', this.codec.encode(member)])) === 1n;
  }

  /** Resolves to how many were new. */
  async add(...members: T[]): Promise<number> {
    return this.count('sadd', this.encoded(members));
  }

  /** Resolves to how many there were. */
  async delete(...members: T[]): Promise<number> {
    return this.count('srem', this.encoded(members));
  }

  protected wholeOf(state: Shown): T[] {
    return contentAs('set', state)?.members.map((member) => this.codec.decode(member)) ?? [];
  }
}

const fieldOf = (field: KeyPart): Uint8Array => bytesOfPart(field, 'a field');

/** A map in which the later value of a field wins, and beats a concurrent delete; made by `db.mapOf`. */
export class MapHandle<T = string> extends Handle<Map<string, T>, T> {
  /** All fields, in no order. */
  read(): Promise<Map<string, T>> {
    return this.readWith(['hgetall']);
  }

  async size(): Promise<number> {
    return Number(await this.ask(['hlen']));
  }

  async has(field: KeyPart): Promise<boolean> {
    return (await this.ask(['hexists', fieldOf(field)])) === 1n;
  }

  async get(field: KeyPart): Promise<T | undefined> {
    return this.decoded(await this.ask(['hget', fieldOf(field)]));
  }

  /** Resolves to whether the field was new. */
  async set(field: KeyPart, value: T): Promise<boolean> {
    checkNoLifetime(arguments, 2);
    return (await this.setAll([[field, value]])) === 1;
  }

  /** Sets these fields at once, and leaves the others. Resolves to how many were new. */
  async setAll(
    fields: Iterable<readonly [KeyPart, T]> | Readonly<Record<string, T>>,
  ): Promise<number> {
    checkNoLifetime(arguments, 1);
    const pairs = Symbol.iterator in fields ? [...fields] : Object.entries(fields);
    const args = pairs.flatMap(([field, value]) => [fieldOf(field), this.codec.encode(value)]);
    return this.count('hset', args);
  }

  /** Resolves to how many there were. */
  async delete(...fields: KeyPart[]): Promise<number> {
    return this.count('hdel', fields.map(fieldOf));
  }

  /** Treats the field as a counter, in decimal text. Resolves to the new total. */
  async increment<By extends number | bigint = number>(
    field: KeyPart,
    by: By = 1 as By,
  ): Promise<Total<By>> {
    checkNoLifetime(arguments, 2);
    const total = await this.change([
      'hincrby',
      fieldOf(field),
      checkedInteger(by, 'the amount to add'),
    ]);
    return totalOf(total as bigint, typeof by === 'bigint', 'unknown') as Total<By>;
  }

  protected wholeOf(state: Shown): Map<string, T> {
    const fields = contentAs('map', state)?.fields ?? [];
    const map = new Map<string, T>();
    for (const field of fields) map.set(text.decode(field[0]), this.codec.decode(field[1]));
    return map;
  }
}
