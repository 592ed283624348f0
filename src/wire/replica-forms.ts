/**
 * The binary forms of the four messages that every get and put sends between nodes. They are what
 * shapes in peer-codec.ts would make, written out: one function that walks all shapes looks up each
 * field by its name, and each form by a call that V8 cannot inline.
 *
 * An optional field is a byte 0, or a byte 1 and the field. New ones go to the end.
 */
import {
  bytes,
  flag,
  isThere,
  key,
  list,
  maybe,
  node,
  oneOf,
  sortKey,
  text,
  uint,
  uint64,
} from './binary.ts';
import type { Form } from './binary.ts';
import type { PeerMessage, SentRow } from './peer-messages.ts';

type Message<Type> = Extract<PeerMessage, { readonly type: Type }>;
type Draft<Type> = { -readonly [Field in keyof Message<Type>]: Message<Type>[Field] };

const nodes = list(node);
const want = oneOf('with-values', 'header');
const role = oneOf('owner', 'fallback');

export const write: Form<Message<'write'>> = {
  write: (writer, message) => {
    writer.varint(message.request);
    key.write(writer, message.key);
    bytes.write(writer, message.record);
    flag.write(writer, message.durable);
    writer.varint(message.round);
    maybe(writer, node, message.hintFor);
    maybe(writer, text, message.cause);
    maybe(writer, uint, message.register);
    maybe(writer, uint64, message.over);
    maybe(writer, nodes, message.next);
    maybe(writer, nodes, message.owners);
    maybe(writer, uint64, message.hash);
  },
  read: (reader) => {
    const message: Draft<'write'> = {
      type: 'write',
      request: reader.varint(),
      key: key.read(reader),
      record: bytes.read(reader),
      durable: flag.read(reader),
      round: reader.varint(),
    };
    if (isThere(reader)) message.hintFor = node.read(reader);
    if (isThere(reader)) message.cause = text.read(reader);
    if (isThere(reader)) message.register = reader.varint();
    if (isThere(reader)) message.over = reader.uint64();
    if (isThere(reader)) message.next = nodes.read(reader);
    if (isThere(reader)) message.owners = nodes.read(reader);
    if (isThere(reader)) message.hash = reader.uint64();
    return message;
  },
};

export const written: Form<Message<'written'>> = {
  write: (writer, message) => {
    writer.varint(message.request);
    flag.write(writer, message.durable);
  },
  read: (reader) => ({ type: 'written', request: reader.varint(), durable: flag.read(reader) }),
};

export const read: Form<Message<'read'>> = {
  write: (writer, message) => {
    writer.varint(message.request);
    key.write(writer, message.key);
    want.write(writer, message.want);
    maybe(writer, text, message.cause);
    maybe(writer, flag, message.evenIfIncomplete);
  },
  read: (reader) => {
    const message: Draft<'read'> = {
      type: 'read',
      request: reader.varint(),
      key: key.read(reader),
      want: want.read(reader),
    };
    if (isThere(reader)) message.cause = text.read(reader);
    if (isThere(reader)) message.evenIfIncomplete = flag.read(reader);
    return message;
  },
};

export const answer: Form<Message<'answer'>> = {
  write: (writer, message) => {
    writer.varint(message.request);
    role.write(writer, message.role);
    writer.varint(message.round);
    maybe(writer, bytes, message.record);
  },
  read: (reader) => {
    const message: Draft<'answer'> = {
      type: 'answer',
      request: reader.varint(),
      role: role.read(reader),
      round: reader.varint(),
    };
    if (isThere(reader)) message.record = bytes.read(reader);
    return message;
  },
};

/** One of the many rows in an answer to a range. */
export const sentRow: Form<SentRow> = {
  write: (writer, row) => {
    sortKey.write(writer, row.sort);
    bytes.write(writer, row.record);
  },
  read: (reader) => ({ sort: sortKey.read(reader), record: bytes.read(reader) }),
};
