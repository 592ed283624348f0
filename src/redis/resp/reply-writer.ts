/** Encodes results as RESP2 or RESP3, and gathers small ones into one write. */
import { ByteWriter } from '../../core/base/byte-writer.ts';
import { isBytes } from '../../core/base/realms.ts';
import { BYTES_PER_STEP, ENTRY_STEPS, SLICE_STEPS, whole } from '../../core/base/slices.ts';
import type { Slices } from '../../core/base/slices.ts';
import { Listing, countOfItems, eachItemOf, isList, isLong } from '../../core/datatypes/listing.ts';
import type { ListResult } from '../../core/datatypes/listing.ts';
import type { Result } from '../../core/datatypes/results.ts';

export type Protocol = 2 | 3;

const GATHERED_BYTES_MAX = 64 * 1024;
const AGGREGATE_SIGNS = { array: '*', set: '~', map: '%' } as const;
const PUSH_SIGNS = { 2: '*', 3: '>' } as const;
/** What a small reply costs to keep, roughly. */
const REPLY_BYTES = 16;
/** A field and its value are two items. */
const ITEM_STEPS = ENTRY_STEPS / 2;
const utf8 = new TextEncoder();
const LINE_END = utf8.encode('\r\n');
/** A longer payload is not copied into its push, since each pattern has a push of its own. */
const COPIED_BYTES_MAX = 256;

/** All writers share it, so each must `flush` before another one writes. */
const gathered = new Uint8Array(GATHERED_BYTES_MAX);
let length = 0;

/** A reply of a kind that only RESP has. Its `text` is short ASCII, and begins with its sign. */
export class RespLine {
  readonly type = 'status';
  readonly isEncoded = true;
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** Any number of pushes in place of one reply. RESP2 has arrays for them. */
export class Pushes {
  readonly type = 'array';
  readonly items: readonly { readonly type: 'array'; readonly items: readonly Result[] }[];

  constructor(pushes: readonly (readonly Result[])[]) {
    this.items = pushes.map((items) => ({ type: 'array', items }));
  }
}

/** The parts of a push of byte strings and then `payload`, to be written to many connections. */
export const encodedPush = (
  words: readonly string[],
  payload: Uint8Array,
  protocol: Protocol,
): readonly Uint8Array[] => {
  const bulks = words.map((word) => `$${word.length}\r\n${word}\r\n`).join('');
  const writer = new ByteWriter();
  writer.byteString(`${PUSH_SIGNS[protocol]}${words.length + 1}\r\n${bulks}$${payload.length}\r\n`);
  const isCopied = payload.length <= COPIED_BYTES_MAX;
  if (isCopied) {
    writer.raw(payload);
    writer.raw(LINE_END);
  }
  // It waits as long as the slowest subscriber, so it must not lie in a shared block.
  const first = writer.take(new Uint8Array(writer.length));
  return isCopied ? [first] : [first, payload, LINE_END];
};

export class ReplyWriter {
  readonly #output: (bytes: Uint8Array) => void;

  /** `output` must copy the bytes that it keeps. */
  constructor(output: (bytes: Uint8Array) => void) {
    this.#output = output;
  }

  write(result: Result, protocol: Protocol): void {
    if (result === null) this.#line(protocol === 3 ? '_' : '$-1');
    else if (typeof result === 'bigint') this.#line(`:${result}`);
    else if (isBytes(result)) {
      this.#line(`$${result.length}`);
      this.writeEncoded(result);
      this.#line('');
    } else if (result instanceof RespLine) this.#line(result.text);
    else if ('text' in result) this.#text(result.type === 'error' ? '-' : '+', result.text);
    else whole(this.writeList(result, protocol));
  }

  /** Whoever suspends it must `flush`, and write nothing else to this connection until it has ended. */
  *writeList(list: ListResult, protocol: Protocol, sign?: string): Slices<void> {
    const isPushes = list instanceof Pushes;
    const type = protocol === 3 ? list.type : 'array';
    const count = countOfItems(list) / (type === 'map' ? 2 : 1);
    if (!isPushes) this.#line(`${sign ?? AGGREGATE_SIGNS[type]}${count}`);
    let steps = 0;
    for (const item of eachItemOf(list)) {
      if (isList(item))
        yield* this.writeList(item, protocol, isPushes ? PUSH_SIGNS[protocol] : undefined);
      else this.write(item, protocol);
      steps += isBytes(item) ? ITEM_STEPS + item.length / BYTES_PER_STEP : ITEM_STEPS;
      if (steps < SLICE_STEPS.value) continue;
      yield steps;
      steps = 0;
    }
    if (steps > 0) yield steps;
  }

  flush(): void {
    if (length === 0) return;
    const bytes = gathered.subarray(0, length);
    length = 0;
    this.#output(bytes);
  }

  /** A line break in `text` would let the rest of it pass for another reply. */
  #text(sign: string, text: string): void {
    if (text === 'OK' && sign === '+') return this.#line('+OK');
    this.writeEncoded(utf8.encode(sign + text.replace(/[\r\n]/g, ' ')));
    this.#line('');
  }

  /** `ascii` is short. */
  #line(ascii: string): void {
    if (length + ascii.length + 2 > GATHERED_BYTES_MAX) this.flush();
    for (let at = 0; at < ascii.length; at++) gathered[length++] = ascii.charCodeAt(at);
    gathered[length++] = 13;
    gathered[length++] = 10;
  }

  writeEncoded(bytes: Uint8Array): void {
    if (length + bytes.length > GATHERED_BYTES_MAX) this.flush();
    if (bytes.length > GATHERED_BYTES_MAX) return this.#output(bytes);
    gathered.set(bytes, length);
    length += bytes.length;
  }
}

/** Returns a small result with bytes of its own, so that it keeps no larger buffer from being freed. */
export const copyOf = (result: Result): Result => {
  if (isBytes(result)) return result.length < GATHERED_BYTES_MAX ? new Uint8Array(result) : result;
  if (!isList(result) || result instanceof Listing || result instanceof Pushes) return result;
  return isLong(result.items.length)
    ? result
    : { type: result.type, items: result.items.map(copyOf) };
};

/** About how many bytes the reply holds until it is written, or how many are then written. */
export const sizeOf = (result: Result, which: 'heldBytes' | 'bytes' = 'heldBytes'): number => {
  if (result === null || typeof result === 'bigint') return REPLY_BYTES;
  if (isBytes(result)) return REPLY_BYTES + result.length;
  if ('text' in result) return REPLY_BYTES + result.text.length;
  if (result instanceof Listing) {
    return (
      REPLY_BYTES +
      (which === 'bytes' ? REPLY_BYTES * result.count + result.bytes : result.heldBytes)
    );
  }
  return result.items.reduce<number>((sum, item) => sum + sizeOf(item, which), REPLY_BYTES);
};
