/** The binary forms of what acceptors store and send (RULES S). They belong to data format 3. */
import { ByteReader } from '../core/base/byte-reader.ts';
import { ByteWriter } from '../core/base/byte-writer.ts';
import type { Floor, Row, Votes } from '../core/strong/acceptor.ts';
import type { Ballot, Stamp } from '../core/strong/ballots.ts';
import { isShardId } from '../core/strong/epochs.ts';
import type { Acceptor, Epoch, ShardId } from '../core/strong/epochs.ts';
import type { Effect, Forgotten, Recent, RecentWrite } from '../core/strong/recent.ts';
import { EMPTY_REGISTER } from '../core/strong/register.ts';
import type { Register, StrongState, StrongValue } from '../core/strong/register.ts';
import {
  bytes,
  flag,
  list,
  node,
  object,
  optional,
  text,
  textOf,
  uint,
  variants,
} from './binary.ts';
import type { Form, Shapes } from './binary.ts';
import { results } from './result-forms.ts';

export type ShardEpoch = { readonly shard: ShardId; readonly epoch: Epoch };

/** A proposal for the first epochs of a home site (S2): the acceptors of each partition. */
export type FirstEpochs = {
  readonly ballot: Ballot;
  readonly table: readonly (readonly Acceptor[])[];
};

export const shard: Form<ShardId> = textOf('a shard', isShardId);
export const ballot: Form<Ballot> = object({ number: uint, proposer: text });
export const stamp: Form<Stamp> = object({
  epoch: uint,
  number: uint,
  proposer: text,
  sequence: uint,
});

/** 16 hex digits. */
export const writeId: Form<string> = {
  write: (writer, id) => writer.hex(id),
  read: (reader) => reader.hex(8),
};

const acceptors = list(object<Acceptor>({ node, disk: text }));
const forgotten = object<Forgotten>({ any: uint, retry: uint });

export const epoch: Form<Epoch> = object({
  number: uint,
  acceptors,
  sources: acceptors,
  isRecovery: flag,
  versionFloor: optional(uint),
});
export const shardEpochs: Form<readonly ShardEpoch[]> = list(object({ shard, epoch }));
export const firstEpochs: Form<FirstEpochs> = object({ ballot, table: list(acceptors) });
export const floor: Form<Floor> = object({ stamp, version: uint, forgotten });
export const votes: Form<Votes> = object({ epoch: uint, promised: ballot, floor });
export const row: Form<Row> = object({ stamp, isDoubtful: flag, value: bytes });

export const strongValue: Form<StrongValue> = object({
  bytes,
  isTyped: flag,
  expiresAt: optional(uint),
});
export const strongState: Form<StrongState> = object({
  version: uint,
  writtenAt: uint,
  value: optional(strongValue),
});

export const EFFECT_SHAPES: Shapes<Effect> = {
  written: { version: uint },
  operated: { results },
  'condition not met': {},
  'wrong type': { found: text },
  forgotten: {},
};

const effect = variants<Effect>(EFFECT_SHAPES);
const writes = list(object<RecentWrite>({ id: writeId, issuedAt: uint, isRetry: flag, effect }));
const register = object<Register>({
  state: strongState,
  recent: object<Recent>({ writes, forgotten }),
});

export const encodeAs = <T>(form: Form<T>, value: T): Uint8Array => {
  const writer = new ByteWriter();
  form.write(writer, value);
  return writer.take();
};

/** Throws RangeError on bytes that `form` has not written. */
export const decodeAs = <T>(form: Form<T>, encoded: Uint8Array): T =>
  form.read(new ByteReader(encoded));

export const encodeRegister = (value: Register): Uint8Array => encodeAs(register, value);

/** No bytes stand for a key that has no row. */
export const decodeRegister = (encoded: Uint8Array): Register =>
  encoded.length === 0 ? EMPTY_REGISTER : decodeAs(register, encoded);

/** Reads only the state, with which an encoded register begins. */
export const stateIn = (encoded: Uint8Array): StrongState =>
  encoded.length === 0 ? EMPTY_REGISTER.state : decodeAs(strongState, encoded);
