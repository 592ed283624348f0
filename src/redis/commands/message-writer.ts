/** Writes the messages of one Redis connection, as fast as its client reads and the turn allows. */
import { BYTES_PER_STEP } from '../../core/base/slices.ts';
import type { Delivery, TopicKind } from '../../core/base/topics.ts';
import type { Traffic } from '../../node/clients/client-api/connections.ts';
import type { Mailbox } from '../../node/features/pubsub/mailboxes.ts';
import type { ByteStream } from '../../ports/byte-stream.ts';
import { encodedPush } from '../resp/reply-writer.ts';
import type { Protocol } from '../resp/reply-writer.ts';
import type { RedisServer } from './plan.ts';

export type MessageStream = Pick<ByteStream, 'writeShared' | 'bufferedBytes'>;

/** The names of commands and pushes begin with these letters, as in `psubscribe` and `pmessage`. */
export const LETTERS: Readonly<Record<TopicKind, string>> = {
  channel: '',
  pattern: 'p',
  shard: 's',
};

/** One write has at most this size, since TLS keeps a copy of it for each connection. */
const WRITE_BYTES = 128 * 1024;
/** A write, and each of its parts, costs this many steps besides its bytes. */
const [WRITE_STEPS, PART_STEPS] = [1000, 10];

export class MessageWriter {
  readonly #server: RedisServer;
  readonly #stream: MessageStream;
  readonly #traffic: Traffic;
  /** These parts of the current messages are still unwritten. They are in reverse order. */
  #parts: Uint8Array[] = [];
  /** This mailbox still counts the memory of the messages that are being written. */
  #lender: Mailbox | undefined;
  #writtenBytes = 0;

  constructor(server: RedisServer, stream: MessageStream, traffic: Traffic) {
    this.#traffic = traffic;
    this.#server = server;
    this.#stream = stream;
  }

  /** Returns whether a message is partly written, so that nothing else may be written. */
  get isWithinMessage(): boolean {
    return this.#parts.length > 0;
  }

  /** Continues the partly written messages, and returns whether they are complete. */
  finish(mailbox: Mailbox): boolean {
    while (this.isWithinMessage && this.#mayWrite(mailbox)) this.#writeParts();
    return !this.isWithinMessage;
  }

  write(mailbox: Mailbox, protocol: Protocol): void {
    while (this.finish(mailbox) && mailbox.bytes > 0 && this.#mayWrite(mailbox)) {
      this.#lender = mailbox;
      this.#parts = partsOf(mailbox.lend(WRITE_BYTES / 2), protocol).toReversed();
    }
  }

  /** Writes all messages without backpressure, since the connection is about to end. */
  writeAll(mailbox: Mailbox, protocol: Protocol): void {
    this.#parts = [...partsOf(mailbox.take(Infinity), protocol).toReversed(), ...this.#parts];
    while (this.isWithinMessage) this.#writeParts();
  }

  /**
   * Releases messages that have been sent. Returns the stream's bytes that a mailbox still counts.
   */
  settle(): number {
    if (this.#lender === undefined) return 0;
    const bytes = Math.min(this.#writtenBytes, this.#stream.bufferedBytes());
    if (bytes > 0 || this.isWithinMessage) return bytes;
    this.#lender.release();
    this.#lender = undefined;
    return 0;
  }

  drop(): void {
    this.#parts = [];
  }

  #mayWrite(mailbox: Mailbox): boolean {
    if (this.#stream.bufferedBytes() > 0) return false;
    if (!this.#server.node.turns.isSpent) return true;
    mailbox.schedule();
    return false;
  }

  #writeParts(): void {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    while (this.isWithinMessage && bytes < WRITE_BYTES) {
      const part = this.#parts.pop()!;
      const length = Math.min(part.length, WRITE_BYTES - bytes);
      if (length < part.length) this.#parts.push(part.subarray(length));
      parts.push(length < part.length ? part.subarray(0, length) : part);
      bytes += length;
    }
    this.#server.statistics.outputBytes += bytes;
    this.#traffic.bytesOut += bytes;
    this.#server.node.turns.spend(WRITE_STEPS + parts.length * PART_STEPS + bytes / BYTES_PER_STEP);
    this.#writtenBytes = bytes;
    this.#stream.writeShared(parts);
  }
}

export const wordsOf = ({ topic: { kind, name }, message }: Delivery): readonly string[] => [
  `${LETTERS[kind]}message`,
  ...(kind === 'pattern' ? [name] : []),
  message.channel,
];

const partsOf = (deliveries: readonly Delivery[], protocol: Protocol): readonly Uint8Array[] => {
  const parts: Uint8Array[] = [];
  for (const delivery of deliveries) {
    const { encoded, message } = delivery;
    encoded[protocol] ??= encodedPush(wordsOf(delivery), message.payload, protocol);
    for (const part of encoded[protocol]) parts.push(part);
  }
  return parts;
};
