/** The subscriptions of one Redis connection, and the messages that wait to be written to it. */
import type { Need } from '../../core/access/access.ts';
import { bytesOfString } from '../../core/base/ids.ts';
import { TOPIC_KINDS, byKind, costOf, prefixOf } from '../../core/base/topics.ts';
import type { Delivery, Subscriber, TopicKind } from '../../core/base/topics.ts';
import { TOO_LARGE } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import type { HandledReply } from '../../wire/client-messages.ts';
import { errorOf, failureOf } from '../requests/failures.ts';
import { Pushes, encodedPush } from '../resp/reply-writer.ts';
import type { Protocol, ReplyWriter } from '../resp/reply-writer.ts';
import type { RedisServer } from './plan.ts';

export type SubscriptionsOwner = {
  readonly writer: ReplyWriter;
  protocol(): Protocol;
  /** Messages wait. The owner has to call `flush` once it has written the replies that are due. */
  received(): void;
  quit(): void;
  /** Closes the connection without another reply. */
  unserved(why: string): void;
};

/** What the names of commands and pushes begin with, as in `psubscribe` and `pmessage`. */
export const LETTERS: Readonly<Record<TopicKind, string>> = {
  channel: '',
  pattern: 'p',
  shard: 's',
};

export const needsOfTopics = (kind: TopicKind, names: readonly string[]): readonly Need[] =>
  names.map((name) => ({ type: 'role', role: 'read', key: prefixOf(kind, name) }));

export class Subscriptions implements Subscriber {
  /** The cost of the messages that wait. */
  bytes = 0;
  readonly #server: RedisServer;
  readonly #owner: SubscriptionsOwner;
  readonly #names = byKind(() => new Set<string>());
  /** The messages that have come since the last command that subscribed or unsubscribed. */
  #waiting: Delivery[] = [];
  /** Such commands without a reply. No message may come before its subscription is confirmed. */
  #unanswered = 0;
  /** The request that tells when the site knows of the earlier changes, and the one for later ones. */
  #round: Promise<unknown> = Promise.resolve();
  #nextRound: Promise<HandledReply> | undefined;
  #isClosed = false;

  constructor(server: RedisServer, owner: SubscriptionsOwner) {
    this.#server = server;
    this.#owner = owner;
  }

  get size(): number {
    return this.#countOf('channel') + this.#countOf('shard');
  }

  /** What the connection's token has to keep granting. */
  get needs(): readonly Need[] {
    return TOPIC_KINDS.flatMap((kind) => needsOfTopics(kind, [...this.#names[kind]]));
  }

  subscribe(kind: TopicKind, names: readonly string[]): Result | Promise<Result> {
    const { config, node } = this.#server;
    const { perConnectionMax } = config.watches;
    const added = [...new Set(names)].filter((name) => !this.#names[kind].has(name));
    if (this.size + added.length > perConnectionMax) {
      return errorOf(`${TOO_LARGE} a connection has at most ${perConnectionMax} subscriptions`);
    }
    const refusal = node.topics.refusalOf(kind, added);
    if (refusal !== undefined) return failureOf(refusal, 'read');
    const confirmations = names.map((name) => {
      this.#names[kind].add(name);
      node.topics.add(this, kind, name);
      return this.#confirmation('subscribe', kind, name);
    });
    return this.#confirm('subscribe', confirmations);
  }

  /** Without names, from all topics of the kind. */
  unsubscribe(kind: TopicKind, given: readonly string[]): Result | Promise<Result> {
    const names = given.length > 0 ? given : [...this.#names[kind]];
    if (names.length === 0) return new Pushes([this.#confirmation('unsubscribe', kind)]);
    const confirmations = names.map((name) => {
      this.#delete(kind, name);
      return this.#confirmation('unsubscribe', kind, name);
    });
    return this.#confirm('unsubscribe', confirmations);
  }

  /** Ends all subscriptions without a reply, and drops the messages that wait. */
  clear(): void {
    for (const kind of TOPIC_KINDS) for (const name of this.#names[kind]) this.#delete(kind, name);
    this.#waiting = [];
    this.bytes = 0;
  }

  close(): void {
    this.#isClosed = true;
    this.clear();
  }

  deliver(delivery: Delivery): void {
    if (this.#isClosed) return;
    this.#waiting.push(delivery);
    this.bytes += costOf(delivery.message);
    this.#owner.received();
  }

  end(): void {
    this.#owner.quit();
  }

  flush(): void {
    if (this.bytes === 0 || this.#unanswered > 0) return;
    const { writer } = this.#owner;
    const protocol = this.#owner.protocol();
    for (const delivery of this.#waiting) {
      writer.writeEncoded(
        (delivery.encoded[protocol] ??= encodedPush(
          wordsOf(delivery),
          delivery.message.payload,
          protocol,
        )),
      );
    }
    writer.flush();
    this.#waiting = [];
    this.bytes = 0;
  }

  /** Answers a command once the site knows of its change, behind the messages that came before it. */
  async #confirm(
    verb: 'subscribe' | 'unsubscribe',
    confirmations: readonly (readonly Result[])[],
  ): Promise<Result> {
    const earlier = this.#waiting.splice(0);
    this.#unanswered += 1;
    const reply = await (this.#nextRound ??= this.#round.then(() => this.#beginRound()));
    this.#unanswered -= 1;
    // After an error clients forget the channel, but after a close they subscribe again.
    // UNSUBSCRIBE only waits until the other nodes count right, so its failure does not matter.
    if (reply.type === 'failed' && verb === 'subscribe') this.#owner.unserved(reply.message);
    if (this.#isClosed) return new Pushes([]);
    for (const { message } of earlier) this.bytes -= costOf(message);
    return new Pushes([...earlier.map(pushOf), ...confirmations]);
  }

  #beginRound(): Promise<HandledReply> {
    this.#nextRound = undefined;
    const request = { kind: 'channel', names: [], subscriber: this } as const;
    return (this.#round = this.#server.requests.subscribe(request));
  }

  #delete(kind: TopicKind, name: string): void {
    this.#names[kind].delete(name);
    this.#server.node.topics.delete(this, kind, name);
  }

  /** Redis counts channels and patterns together, and shard channels apart. */
  #countOf(kind: TopicKind): number {
    const { channel, pattern, shard } = this.#names;
    return kind === 'shard' ? shard.size : channel.size + pattern.size;
  }

  #confirmation(verb: string, kind: TopicKind, name?: string): readonly Result[] {
    const topic = name === undefined ? null : bytesOfString(name);
    return [bytesOfString(LETTERS[kind] + verb), topic, BigInt(this.#countOf(kind))];
  }
}

const wordsOf = ({ topic: { kind, name }, message }: Delivery): readonly string[] => [
  `${LETTERS[kind]}message`,
  ...(kind === 'pattern' ? [name] : []),
  message.channel,
];

const pushOf = (delivery: Delivery): readonly Result[] => [
  ...wordsOf(delivery).map((word) => bytesOfString(word)),
  delivery.message.payload,
];
