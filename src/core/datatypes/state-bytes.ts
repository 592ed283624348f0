/**
 * The binary form of a typed state: the value of a typed sibling. Each part is a count and then its
 * items, so an empty part takes one byte. A dot names its writer by its index.
 *
 *   format 1 │ writers │ floor │ strings │ counter │ members │ fields │ expiries
 */
import { ByteReader } from '../base/byte-reader.ts';
import { ByteWriter } from '../base/byte-writer.ts';
import { byteString } from '../base/ids.ts';
import { NO_COUNTER, NO_ENTRIES, NO_STAMP } from './state.ts';
import type { Counter, Dotted, Run, Stamp, State, WriterId } from './state.ts';

const FORMAT = 1;
const ID_BYTES = 8;

export const encodeState = (state: State): Uint8Array => new StateWriter(state).bytes();

/** Throws RangeError on anything that `encodeState` did not make. Values are views of `bytes`. */
export const decodeState = (bytes: Uint8Array): State => new StateReader(bytes).state();

class StateWriter {
  readonly #out = new ByteWriter();
  readonly #state: State;
  readonly #indexes = new Map<WriterId, number>();

  constructor(state: State) {
    this.#state = state;
  }

  bytes(): Uint8Array {
    const out = this.#out;
    const { writers, floor, strings, counter, members, fields, expiries } = this.#state;
    out.byte(FORMAT);
    out.varint(writers.size);
    for (const [id, { seq, mark }] of writers) {
      this.#indexes.set(id, this.#indexes.size);
      out.hex(id);
      out.varint(seq);
      out.varint(mark.length / 2);
      out.hex(mark);
    }
    this.#stamp(floor);
    out.varint(strings.length);
    for (const { stamp, value, expiresAt } of strings) {
      this.#stamp(stamp);
      this.#expiry(expiresAt);
      this.#value(value);
    }
    this.#counter(counter);
    out.varint(members.size);
    for (const [member, dots] of members) {
      this.#name(member);
      out.varint(dots.length);
      for (const dot of dots) this.#dot(dot);
    }
    out.varint(fields.size);
    for (const [name, field] of fields) {
      this.#name(name);
      out.varint(field.values.length);
      for (const each of field.values) {
        this.#dot(each);
        out.varint(each.time);
        this.#value(each.value);
      }
      this.#counter(field.counter);
    }
    out.varint(expiries.length);
    for (const expiry of expiries) {
      this.#dot(expiry);
      this.#expiry(expiry.at);
      this.#stamp(expiry.over);
    }
    return out.take();
  }

  #counter({ runs, removed }: Counter): void {
    for (const list of [runs, removed]) {
      this.#out.varint(list.length);
      for (const run of list) {
        this.#dot(run);
        this.#out.varint(run.since);
        // As text, since a sum is not bound to 64 bits: only the total is.
        this.#out.text(run.sum.toString());
      }
    }
  }

  #dot({ writer, seq }: Dotted): void {
    this.#out.varint(this.#indexes.get(writer)!);
    this.#out.varint(seq);
  }

  #stamp({ time, count, id }: Stamp): void {
    const isNone = time === 0 && count === 0 && id === NO_STAMP.id;
    this.#out.varint(isNone ? 0 : count + 1);
    if (isNone) return;
    this.#out.varint(time);
    this.#out.hex(id);
  }

  /** 0 for none given, 1 for never, otherwise two more than the time. */
  #expiry(at: number | undefined): void {
    this.#out.varint(at === undefined ? 0 : at === Infinity ? 1 : at + 2);
  }

  #name(name: string): void {
    this.#out.varint(name.length);
    this.#out.byteString(name);
  }

  #value(value: Uint8Array): void {
    this.#out.varint(value.length);
    this.#out.raw(value);
  }
}

class StateReader {
  readonly #in: ByteReader;
  readonly #writers: WriterId[] = [];

  constructor(bytes: Uint8Array) {
    this.#in = new ByteReader(bytes);
  }

  state(): State {
    const from = this.#in;
    const format = from.byte();
    if (format !== FORMAT) throw new RangeError(`expected state format ${FORMAT}, found ${format}`);
    const state: State = {
      writers: this.#map(() => {
        const id = from.hex(ID_BYTES);
        this.#writers.push(id);
        return [id, { seq: from.varint(), mark: from.hex(from.varint()) }];
      }),
      floor: this.#stamp(),
      strings: this.#list(() => ({
        stamp: this.#stamp(),
        expiresAt: this.#expiry(),
        value: this.#value(),
      })),
      counter: this.#counter(),
      members: this.#map(() => [
        byteString(this.#value()),
        this.#list(() => ({ writer: this.#writer(), seq: from.varint() })),
      ]),
      fields: this.#map(() => [
        byteString(this.#value()),
        {
          values: this.#list(() => ({
            writer: this.#writer(),
            seq: from.varint(),
            time: from.varint(),
            value: this.#value(),
          })),
          counter: this.#counter(),
        },
      ]),
      expiries: this.#list(() => ({
        writer: this.#writer(),
        seq: from.varint(),
        at: this.#expiry() ?? Infinity,
        over: this.#stamp(),
      })),
    };
    from.end();
    return state;
  }

  #counter(): Counter {
    const [runs, removed] = [this.#list(() => this.#run()), this.#list(() => this.#run())];
    return runs.length + removed.length === 0 ? NO_COUNTER : { runs, removed };
  }

  #run(): Run {
    const [writer, seq, since] = [this.#writer(), this.#in.varint(), this.#in.varint()];
    const sum = this.#in.text();
    if (!/^-?\d+$/.test(sum)) throw new RangeError('a sum that is no integer');
    return { writer, seq, since, sum: BigInt(sum) };
  }

  #writer(): WriterId {
    const writer = this.#writers[this.#in.varint()];
    if (writer === undefined) throw new RangeError('a dot of an unknown writer');
    return writer;
  }

  #stamp(): Stamp {
    const count = this.#in.varint() - 1;
    return count < 0 ? NO_STAMP : { time: this.#in.varint(), count, id: this.#in.hex(ID_BYTES) };
  }

  #expiry(): number | undefined {
    const encoded = this.#in.varint();
    return encoded === 0 ? undefined : encoded === 1 ? Infinity : encoded - 2;
  }

  #value(): Uint8Array {
    return this.#in.raw(this.#in.varint());
  }

  #list<T>(read: () => T): T[] {
    const list: T[] = [];
    for (let left = this.#in.varint(); left > 0; left--) list.push(read());
    return list;
  }

  #map<T>(read: () => readonly [string, T]): ReadonlyMap<string, T> {
    const entries = this.#list(read);
    return entries.length === 0 ? NO_ENTRIES : new Map(entries);
  }
}
