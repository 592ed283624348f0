/**
 * The rows of the write log, which hold the records of a commit one after another.
 *
 *   sequence (8)  →  count │ kind, key, length of each record │ CRC-32 (4) of that │ values
 *
 * Each value is a row of the records table with its own checksum, so a flipped bit in it costs only
 * that record, as it would in its place. One in the frame before the values could cost all of them:
 * such a log is refused.
 */
import { ByteReader } from '../../../core/base/byte-reader.ts';
import { ByteWriter } from '../../../core/base/byte-writer.ts';
import { kept } from '../../../core/base/bytes.ts';
import { knob } from '../../../core/base/knobs.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { StorageOp } from '../../../ports/storage.ts';
import type { LogMemory, Room } from './log-memory.ts';

/**
 * Bytes of a log row, unless a single record is larger: what fits into one page of LMDB beside its
 * header. LMDB gives such a row a page of its own. Larger ones need adjacent pages, and finding
 * those among its free pages costs more than the random writes that the log spares.
 */
const LOG_ROW_BYTES = knob('log.rowBytes', 4096 - 24, [200, 1000]);
/** Of a row at most, besides its records: their count and the CRC-32. */
const ROW_FRAME_BYTES = 6;
/** Of a record at most, besides its key and value: its kind, and the lengths of both. */
const RECORD_FRAME_BYTES = 5;
/** `placed`: the value, or its removal, went straight to its place and is not in the log. */
const KIND = { removed: 0, put: 1, placed: 2 } as const;
type Kind = (typeof KIND)[keyof typeof KIND];

const NO_BYTES: Uint8Array = new Uint8Array(0);

/** One record of a log row, as offsets into `bytes`, which other rows may share: views cost more. */
export class LogEntry {
  bytes = NO_BYTES;
  kind: Kind = KIND.removed;
  keyAt = 0;
  keyEnd = 0;
  valueAt = 0;
  valueEnd = 0;

  become(other: LogEntry): void {
    this.bytes = other.bytes;
    this.kind = other.kind;
    this.keyAt = other.keyAt;
    this.keyEnd = other.keyEnd;
    this.valueAt = other.valueAt;
    this.valueEnd = other.valueEnd;
  }

  get isPlaced(): boolean {
    return this.kind === KIND.placed;
  }

  /** A view. */
  get key(): Uint8Array {
    return this.bytes.subarray(this.keyAt, this.keyEnd);
  }

  /** A view; undefined if the log has no value. */
  get value(): Uint8Array | undefined {
    return this.kind === KIND.put ? this.bytes.subarray(this.valueAt, this.valueEnd) : undefined;
  }

  copyOfValue(): Uint8Array | undefined {
    return this.kind === KIND.put ? kept(this.bytes, this.valueAt, this.valueEnd) : undefined;
  }
}

/** What the front of a row says of one record. */
type Frame = {
  readonly kind: Kind;
  readonly keyAt: number;
  readonly keyEnd: number;
  readonly valueBytes: number;
};

/** Packs the records of one commit into log rows. */
export class LogWriter {
  readonly rows: Uint8Array[] = [];
  /** The records in `rows`, in order. */
  readonly entries: LogEntry[] = [];
  readonly #digest: Digest;
  readonly #memory: LogMemory;
  readonly #first: number;
  #ops: StorageOp[] = [];
  #kinds: Kind[] = [];
  #bytes = ROW_FRAME_BYTES;

  /** `first`: the sequence number of its first row. */
  constructor(digest: Digest, memory: LogMemory, first: number) {
    this.#digest = digest;
    this.#memory = memory;
    this.#first = first;
  }

  add(op: StorageOp, how: 'logged' | 'placed'): void {
    const kind = how === 'placed' ? KIND.placed : KIND[op.type === 'put' ? 'put' : 'removed'];
    const bytes = RECORD_FRAME_BYTES + op.key.length + valueBytesOf(op, kind);
    if (this.#bytes + bytes > LOG_ROW_BYTES.value) this.end();
    this.#bytes += bytes;
    this.#ops.push(op);
    this.#kinds.push(kind);
  }

  /** Ends the current row, if one was begun. */
  end(): void {
    const [ops, kinds] = [this.#ops, this.#kinds];
    if (ops.length === 0) return;
    const writer = new ByteWriter();
    writer.varint(ops.length);
    const frames = ops.map((op, i): Frame => {
      const kind = kinds[i]!;
      const valueBytes = valueBytesOf(op, kind);
      writer.byte(kind);
      writer.varint(op.key.length);
      writer.raw(op.key);
      const keyEnd = writer.length;
      if (kind === KIND.put) writer.varint(valueBytes);
      return { kind, keyAt: keyEnd - op.key.length, keyEnd, valueBytes };
    });
    writer.uint32(this.#digest.crc32(writer.view()));
    const valuesAt = writer.length;
    ops.forEach((op, i) => {
      if (op.type === 'put' && kinds[i] === KIND.put) writer.raw(op.value);
    });
    const room = this.#memory.room(writer.length, this.#first + this.rows.length);
    this.rows.push(writer.take(room.bytes.subarray(room.at, room.at + writer.length)));
    for (const entry of entriesOf(room, frames, valuesAt)) this.entries.push(entry);
    this.#ops = [];
    this.#kinds = [];
    this.#bytes = ROW_FRAME_BYTES;
  }
}

const entriesOf = (
  { bytes, at }: Room,
  frames: readonly Frame[],
  valuesAt: number,
): readonly LogEntry[] => {
  let valueAt = at + valuesAt;
  return frames.map(({ kind, keyAt, keyEnd, valueBytes }) => {
    const entry = new LogEntry();
    entry.bytes = bytes;
    entry.kind = kind;
    entry.keyAt = at + keyAt;
    entry.keyEnd = at + keyEnd;
    entry.valueAt = valueAt;
    entry.valueEnd = valueAt += valueBytes;
    return entry;
  });
};

/** Bytes that the value takes in the log. */
const valueBytesOf = (op: StorageOp, kind: Kind): number =>
  op.type === 'put' && kind === KIND.put ? op.value.length : 0;

/** Throws RangeError if the row's frame is damaged. */
export const decodeLogRow = (digest: Digest, row: Uint8Array): readonly LogEntry[] => {
  const reader = new ByteReader(row);
  const frames: Frame[] = [];
  let valueBytesInAll = 0;
  for (let left = reader.varint(); left > 0; left--) {
    const kind = reader.byte() as Kind;
    const keyBytes = reader.varint();
    reader.skip(keyBytes);
    const keyEnd = reader.offset;
    const valueBytes = kind === KIND.put ? reader.varint() : 0;
    valueBytesInAll += valueBytes;
    frames.push({ kind, keyAt: keyEnd - keyBytes, keyEnd, valueBytes });
  }
  const checked = row.subarray(0, reader.offset);
  const isWhole = digest.crc32(checked) === reader.uint32();
  if (!isWhole || row.length !== reader.offset + valueBytesInAll) {
    throw new RangeError('a row of the write log is damaged');
  }
  return entriesOf({ bytes: row, at: 0 }, frames, reader.offset);
};

export const logKey = (sequence: number): Uint8Array => {
  const writer = new ByteWriter();
  writer.uint53(sequence);
  return writer.take();
};

export const sequenceOf = (key: Uint8Array): number => Number(new ByteReader(key).uint64());
