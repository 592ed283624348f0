/**
 * Checked binary forms, composed from small ones. Each writes a value and reads it back, and throws
 * RangeError on bytes it would never have written. The messages between nodes consist of them
 * (peer-codec.ts), so malformed ones get no further.
 */
import type { ByteReader } from '../core/base/byte-reader.ts';
import type { ByteWriter } from '../core/base/byte-writer.ts';
import { KEY_BYTES_MAX, isNodeId } from '../core/base/ids.ts';
import type { Key, NodeId } from '../core/base/ids.ts';
import {
  PACKED_BYTES_MAX,
  packedKey,
  taggedLength,
  unpackedKey,
  untagged,
} from '../core/base/row-keys.ts';

export type Form<T> = {
  write(writer: ByteWriter, value: T): void;
  read(reader: ByteReader): T;
};

/** A field that may be absent. */
export type OptionalForm<T> = { readonly optional: Form<T> };

export const optional = <T>(form: Form<T>): OptionalForm<T> => ({ optional: form });

/** The forms of an object's fields, in wire order. `type` is not among them: see `variants`. */
export type Shape<Value> = {
  readonly [Field in Exclude<keyof Value, 'type'>]-?: object extends Pick<Value, Field>
    ? OptionalForm<Exclude<Value[Field], undefined>>
    : Form<Value[Field]>;
};

export const uint: Form<number> = {
  write: (writer, value) => writer.varint(value),
  read: (reader) => reader.varint(),
};

/** 64 bits. */
export const uint64: Form<bigint> = {
  write: (writer, value) => writer.uint64(value),
  read: (reader) => reader.uint64(),
};

/** A finite number, 8 bytes. */
export const finite: Form<number> = {
  write: (writer, value) => writer.float64(value),
  read: (reader) => {
    const value = reader.float64();
    if (!Number.isFinite(value)) throw new RangeError(`expected a finite number, found ${value}`);
    return value;
  },
};

export const flag: Form<boolean> = {
  write: (writer, value) => writer.byte(value ? 1 : 0),
  read: (reader) => {
    const byte = reader.byte();
    if (byte > 1) throw new RangeError(`0 or 1 wanted at ${reader.offset - 1}, found ${byte}`);
    return byte === 1;
  },
};

/** One of `words`, written as its index. */
export const oneOf = <Word extends string | number>(...words: readonly Word[]): Form<Word> => ({
  write: (writer, value) => writer.byte(words.indexOf(value)),
  read: (reader) => {
    const word = words[reader.byte()];
    if (word === undefined) throw new RangeError(`expected one of ${words.join(', ')}`);
    return word;
  },
});

/** Read as a copy, which outlives the frame. */
export const bytes: Form<Uint8Array> = {
  write: (writer, value) => {
    writer.varint(value.length);
    writer.raw(value);
  },
  read: (reader) => reader.copy(reader.varint()),
};

export const text: Form<string> = {
  write: (writer, value) => writer.text(value),
  read: (reader) => reader.text(),
};

/** Text that `isOne` accepts; `kind` names it in errors. */
export const textOf = <T extends string>(
  kind: string,
  isOne: (value: unknown) => value is T,
): Form<T> => ({
  write: (writer, value) => writer.text(value),
  read: (reader) => {
    const value = reader.text();
    if (!isOne(value)) throw new RangeError(`expected ${kind}, found ${JSON.stringify(value)}`);
    return value;
  },
});

export const node: Form<NodeId> = textOf('a node id', isNodeId);

/** A key that is not plain is packed, and its length tells so (row-keys.ts). */
export const key: Form<Key> = {
  write: (writer, value) => {
    writer.varint(taggedLength(value));
    writer.byteString(packedKey(value));
  },
  read: (reader) => {
    const tagged = reader.varint();
    if (tagged > 0 && tagged <= KEY_BYTES_MAX) return reader.byteString(tagged) as Key;
    const { length, isPacked } = untagged(tagged);
    if (!isPacked || length > PACKED_BYTES_MAX) throw new RangeError(`a key of ${tagged} bytes`);
    return unpackedKey(reader.byteString(length));
  },
};

/** A sort key or a bound of a range, as a byte string. */
export const sortKey: Form<string> = {
  write: (writer, value) => {
    writer.varint(value.length);
    writer.byteString(value);
  },
  read: (reader) => {
    const length = reader.varint();
    if (length > KEY_BYTES_MAX) throw new RangeError(`a sort key of ${length} bytes`);
    return reader.byteString(length);
  },
};

export const list = <T>(form: Form<T>): Form<readonly T[]> => ({
  write: (writer, items) => {
    writer.varint(items.length);
    for (const item of items) form.write(writer, item);
  },
  read: (reader) => {
    const items: T[] = [];
    // A false count allocates nothing: reading beyond the end throws.
    for (let left = reader.varint(); left > 0; left--) items.push(form.read(reader));
    return items;
  },
});

/** An object with any names, all of whose values have one form. */
export const mapOf = <T>(form: Form<T>): Form<Readonly<Record<string, T>>> => ({
  write: (writer, map) => {
    const entries = Object.entries(map);
    writer.varint(entries.length);
    for (const [name, value] of entries) {
      writer.text(name);
      form.write(writer, value);
    }
  },
  read: (reader) => {
    const entries: [string, T][] = [];
    for (let left = reader.varint(); left > 0; left--) {
      entries.push([reader.text(), form.read(reader)]);
    }
    return Object.fromEntries(entries);
  },
});

type AnyForm = Form<unknown>;
type Field = { readonly name: string; readonly form: AnyForm; readonly isOptional: boolean };

const fieldsOf = (shape: Readonly<Record<string, AnyForm | OptionalForm<unknown>>>): Field[] =>
  Object.entries(shape).map(([name, form]) =>
    'optional' in form
      ? { name, form: form.optional, isOptional: true }
      : { name, form, isOptional: false },
  );

/** Writes an optional field. */
export const maybe = <T>(writer: ByteWriter, form: Form<T>, field: T | undefined): void => {
  writer.byte(field === undefined ? 0 : 1);
  if (field !== undefined) form.write(writer, field);
};

/** Whether an optional field follows. Those at the end are missing if an older node wrote them. */
export const isThere = (reader: ByteReader): boolean => !reader.atEnd && flag.read(reader);

const writeFields = (writer: ByteWriter, fields: readonly Field[], value: object): void => {
  for (const { name, form, isOptional } of fields) {
    const field = (value as Record<string, unknown>)[name];
    if (isOptional) maybe(writer, form, field);
    else form.write(writer, field);
  }
};

const readFields = (
  reader: ByteReader,
  fields: readonly Field[],
  into: Record<string, unknown>,
): Record<string, unknown> => {
  for (const { name, form, isOptional } of fields) {
    if (!isOptional || isThere(reader)) into[name] = form.read(reader);
  }
  return into;
};

export const object = <T extends object>(shape: Shape<T>): Form<T> => {
  const fields = fieldsOf(shape as never);
  return {
    write: (writer, value) => writeFields(writer, fields, value),
    read: (reader) => readFields(reader, fields, {}) as T,
  };
};

type Typed = { readonly type: string };
/** The member of a union whose `type` is `T`, or has `T` among several. */
export type Variant<Union extends Typed, T> = Union extends Typed
  ? T extends Union['type']
    ? Union
    : never
  : never;
/** The shape of each member, or a form that was written out for it. */
export type Shapes<Union extends Typed> = {
  readonly [T in Union['type']]:
    Shape<Variant<Union, T>> | { readonly form: Form<Variant<Union, T>> };
};

export type Variants<Union extends Typed> = Form<Union> & {
  /** Undefined for a type that this version does not know; only its number is read then. */
  readKnown(reader: ByteReader): Union | undefined;
};

/** Objects told apart by `type`. Its number is its index in `shapes`, so new types go to the end. */
export const variants = <Union extends Typed>(shapes: Shapes<Union>): Variants<Union> => {
  const table = Object.entries<object>(shapes).map(([type, shape]): Form<Union> => {
    if ('form' in shape) return shape.form as Form<Union>;
    const fields = fieldsOf(shape as never);
    return {
      write: (writer, value) => writeFields(writer, fields, value),
      read: (reader) => readFields(reader, fields, { type }) as Union,
    };
  });
  const numbers = new Map(Object.keys(shapes).map((type, number) => [type, number]));
  const readKnown = (reader: ByteReader): Union | undefined => table[reader.byte()]?.read(reader);
  return {
    write: (writer, value) => {
      const number = numbers.get(value.type)!;
      writer.byte(number);
      table[number]!.write(writer, value);
    },
    read: (reader) => {
      const value = readKnown(reader);
      if (value === undefined) throw new RangeError('an unknown variant');
      return value;
    },
    readKnown,
  };
};
