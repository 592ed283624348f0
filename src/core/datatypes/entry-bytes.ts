/** The binary form of a member and of a field, within a state or in a segment (RULES L1). */
import type { ByteReader } from '../base/byte-reader.ts';
import { ByteWriter } from '../base/byte-writer.ts';
import { fnv1a } from '../base/fnv.ts';
import { fieldValueOf } from './content.ts';
import { encodeEntry } from './segments/entries.ts';
import type { EntryKind } from './segments/segmented-map.ts';
import { NO_COUNTER } from './state.ts';
import type { Counter, Dotted, Field, Run, WriterId } from './state.ts';

export const ID_BYTES = 8;

export class EntryWriter {
  protected readonly out = new ByteWriter();

  member(dots: readonly Dotted[]): this {
    this.out.varint(dots.length);
    for (const dot of dots) this.dot(dot);
    return this;
  }

  field({ values, counter }: Field): this {
    this.out.varint(values.length);
    for (const each of values) {
      this.dot(each);
      this.out.varint(each.time);
      this.value(each.value);
    }
    this.counter(counter);
    return this;
  }

  take(): Uint8Array {
    return this.out.take();
  }

  protected counter({ runs, removed }: Counter): void {
    for (const list of [runs, removed]) {
      this.out.varint(list.length);
      for (const run of list) {
        this.dot(run);
        this.out.varint(run.since);
        // As text, since a sum is not bound to 64 bits: only the total is.
        this.out.text(run.sum.toString());
      }
    }
  }

  /** States with different writers share a segment, so it spells their ids out. */
  protected dot({ writer, seq }: Dotted): void {
    this.out.hex(writer);
    this.out.varint(seq);
  }

  protected value(value: Uint8Array): void {
    this.out.varint(value.length);
    this.out.raw(value);
  }
}

export class EntryReader {
  protected readonly from: ByteReader;

  constructor(from: ByteReader) {
    this.from = from;
  }

  member(): readonly Dotted[] {
    return this.list(() => ({ writer: this.writer(), seq: this.from.varint() }));
  }

  field(): Field {
    const values = this.list(() => ({
      writer: this.writer(),
      seq: this.from.varint(),
      time: this.from.varint(),
      value: this.value(),
    }));
    return { values, counter: this.counter() };
  }

  protected counter(): Counter {
    const runs = this.list(() => this.#run());
    const removed = this.list(() => this.#run());
    return runs.length + removed.length === 0 ? NO_COUNTER : { runs, removed };
  }

  protected writer(): WriterId {
    return this.from.hex(ID_BYTES);
  }

  protected value(): Uint8Array {
    return this.from.raw(this.from.varint());
  }

  protected list<T>(read: () => T): T[] {
    const list: T[] = [];
    for (let left = this.from.varint(); left > 0; left--) list.push(read());
    return list;
  }

  #run(): Run {
    const [writer, seq, since] = [this.writer(), this.from.varint(), this.from.varint()];
    const sum = this.from.text();
    if (!/^-?\d+$/.test(sum)) throw new RangeError('a sum that is no integer');
    return { writer, seq, since, sum: BigInt(sum) };
  }
}

/** Orders members and fields in their segments, and is the cursor of HSCAN and SSCAN. */
export const hashOfName = (name: string): number => fnv1a(name) >>> 0;

/** What the sort keys of the names with this hash begin with. */
export const prefixOfHash = (hash: number): string =>
  String.fromCharCode(hash >>> 24, (hash >>> 16) & 0xff, (hash >>> 8) & 0xff, hash & 0xff);

const HASH_BYTES = 4;

const sortKeyOf = (name: string): string => prefixOfHash(hashOfName(name)) + name;

export const MEMBERS: EntryKind<readonly Dotted[]> = {
  prefixBytes: HASH_BYTES,
  sortKeyOf,
  encode: (name, dots) => {
    const facts = { size: name.length, isCounting: false };
    return encodeEntry(sortKeyOf(name), facts, new EntryWriter().member(dots).take());
  },
  decode: (body) => new EntryReader(body).member(),
};

export const FIELDS: EntryKind<Field> = {
  prefixBytes: HASH_BYTES,
  sortKeyOf,
  encode: (name, field) => {
    const value = fieldValueOf(field);
    const isCounting = field.counter.runs.length + field.counter.removed.length > 0;
    const facts = { size: value && name.length + value.length, isCounting };
    return encodeEntry(sortKeyOf(name), facts, new EntryWriter().field(field).take());
  },
  decode: (body) => new EntryReader(body).field(),
};
