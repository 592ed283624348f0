/**
 * The registers of one site's partitions (RULES C1). A register is persisted before it comes into force,
 * and compared with a random peer in every round of gossip, so that no node misses a change for
 * long.
 */
import { ByteReader } from '../../../core/base/byte-reader.ts';
import { ByteWriter } from '../../../core/base/byte-writer.ts';
import { sameBytes } from '../../../core/base/bytes.ts';
import { nodeId, partitionId } from '../../../core/base/ids.ts';
import type { NodeId, PartitionId } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import { mergeRegisters } from '../../../core/ring/registers.ts';
import type { Register, Registers } from '../../../core/ring/registers.ts';
import { DEFAULT_SITE } from '../../../core/ring/sites.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { Storage, StorageOp } from '../../../ports/storage.ts';
import type { RegisterGossip } from '../../../wire/peer-messages.ts';
import { eachEntry } from '../../storage/rows/stored.ts';

/** In the members table, before the partition: the book itself lies under another name. */
const prefixOf = (site: string): readonly number[] =>
  site === DEFAULT_SITE ? [0x01] : [0x02, ...new TextEncoder().encode(site), 0x00];

export type RegisterStoreParts = {
  /** The id of the site; by default `default`. */
  readonly site?: string;
  readonly storage: Storage;
  readonly digest: Digest;
  /** Whether to adopt what a peer says of a partition. */
  readonly isCredible: (partition: PartitionId, register: Register) => boolean;
  /** Registers have changed and are durable. */
  readonly changed: () => void;
  readonly failed: (reason: string) => void;
};

export class RegisterStore {
  readonly #parts: RegisterStoreParts;
  readonly #site: string;
  #registers: Registers;
  /**
   * Includes registers that are not durable yet. They wait for the commit under way: a newcomer may
   * take over hundreds of partitions within a moment, and each change in force makes a new ring,
   * here and in every client.
   */
  #known: Registers;
  #isCommitting = false;
  /** Of the registers in force, until they change: it is compared in every round of gossip. */
  #digest: Uint8Array | undefined;

  /** Throws RangeError if the storage holds something else under these names. */
  constructor(parts: RegisterStoreParts) {
    this.#parts = parts;
    this.#site = parts.site ?? DEFAULT_SITE;
    const prefix = prefixOf(this.#site);
    const beyond = prefix.with(-1, prefix.at(-1)! + 1);
    const bounds = { from: new Uint8Array(prefix), to: new Uint8Array(beyond) };
    const held = [...eachEntry(parts.storage, 'members', bounds)].flatMap(({ value }) => [
      ...decodeRegisters(value),
    ]);
    this.#registers = new Map(held);
    this.#known = this.#registers;
  }

  get registers(): Registers {
    return this.#registers;
  }

  /** Adopts newer registers, which come into force once they are durable; false if there are none. */
  adopt(theirs: Registers): boolean {
    const merged = mergeRegisters(this.#known, theirs);
    if (merged === this.#known) return false;
    this.#known = merged;
    if (!this.#isCommitting) this.#commit();
    return true;
  }

  #commit(): void {
    const known = this.#known;
    const news = [...known].filter(([each, register]) => this.#registers.get(each) !== register);
    this.#isCommitting = true;
    this.#parts.storage.commit(
      news.map(([partition, register]): StorageOp => {
        const key = new Uint8Array([...prefixOf(this.#site), partition >> 8, partition & 0xff]);
        const value = encodeRegisters(new Map([[partition, register]]));
        return { type: 'put', table: 'members', key, value };
      }),
      (result) => {
        this.#isCommitting = false;
        if (result.type === 'failed') return this.#parts.failed(result.reason);
        this.#registers = known;
        this.#digest = undefined;
        if (this.#known !== known) this.#commit();
        this.#parts.changed();
      },
    );
  }

  /** Asks a peer whether its registers are the same. */
  comparison(): Extract<RegisterGossip, { type: 'registers.digest' }> {
    this.#digest ??= this.#parts.digest.md5(encodeRegisters(this.#registers));
    return { type: 'registers.digest', digest: this.#digest, ...siteField(this.#site) };
  }

  /** Takes in a peer's message and returns the answers, if any. Throws RangeError on nonsense. */
  hear(message: RegisterGossip): readonly RegisterGossip[] {
    if (message.type === 'registers.digest') {
      if (sameBytes(message.digest, this.comparison().digest)) return [];
      return messagesOf(this.#registers, 'answer', this.#site);
    }
    const credible = [...decodeRegisters(message.registers)].filter((each) =>
      this.#parts.isCredible(...each),
    );
    this.adopt(new Map(credible));
    return message.answer ? messagesOf(this.#known, 'no answer', this.#site) : [];
  }
}

/** A message with so many bytes takes no further register: a link refuses frames that are too large. */
const TOLD_BYTES_WANTED = knob('registers.messageBytes', 1024 * 1024, [1, 200]);

/** Tells a peer these registers. To the last message it should `answer` with all that it knows. */
export const messagesOf = (
  registers: Registers,
  wanted: 'answer' | 'no answer',
  site = DEFAULT_SITE,
): readonly RegisterGossip[] => {
  const parts = encodedParts(registers, TOLD_BYTES_WANTED.value);
  return parts.map((part, index) => {
    const answer = wanted === 'answer' && index === parts.length - 1;
    return { type: 'registers.known', registers: part, answer, ...siteField(site) };
  });
};

const siteField = (site: string): { readonly site?: string } =>
  site === DEFAULT_SITE ? {} : { site };

/** Partition, version and owners of each, in order of partitions: equal registers, equal bytes. */
export const encodeRegisters = (registers: Registers): Uint8Array =>
  encodedParts(registers, Infinity)[0]!;

/** At least one part, even of no registers. */
const encodedParts = (registers: Registers, bytesWanted: number): readonly Uint8Array[] => {
  const parts: Uint8Array[] = [];
  let writer = new ByteWriter();
  for (const [partition, { version, owners }] of [...registers].sort(([a], [b]) => a - b)) {
    if (writer.length >= bytesWanted) {
      parts.push(writer.take());
      writer = new ByteWriter();
    }
    writer.varint(partition);
    writer.varint(version);
    writer.varint(owners.length);
    for (const owner of owners) writer.text(owner);
  }
  return [...parts, writer.take()];
};

/** Throws RangeError on what `encodeRegisters` did not make. */
const decodeRegisters = (bytes: Uint8Array): Registers => {
  const reader = new ByteReader(bytes);
  const registers = new Map<PartitionId, Register>();
  while (!reader.atEnd) {
    const partition = partitionId(reader.varint());
    const version = reader.varint();
    const owners = Array.from({ length: reader.varint() }, (): NodeId => nodeId(reader.text()));
    registers.set(partition, { version, owners });
  }
  return registers;
};
