/** The subscriptions of one Redis connection, and the messages that wait to be written to it. */
import type { Need } from '../../core/access/access.ts';
import { bytesOfString } from '../../core/base/ids.ts';
import { TOPIC_KINDS, byKind, costOf, prefixOf } from '../../core/base/topics.ts';
import type { Delivery, Subscriber, TopicKind } from '../../core/base/topics.ts';
import { TOO_LARGE } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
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
  #waiting: Delivery[] = [];
  /** No message may come before the reply that confirms its subscription. */
  #isSubscribing = false;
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

  async subscribe(kind: TopicKind, names: readonly string[]): Promise<Result> {
    const { config, requests, node } = this.#server;
    const { perConnectionMax } = config.watches;
    const added = [...new Set(names)].filter((name) => !this.#names[kind].has(name));
    if (this.size + added.length > perConnectionMax) {
      return errorOf(`${TOO_LARGE} a connection has at most ${perConnectionMax} subscriptions`);
    }
    this.#isSubscribing = true;
    const reply = await requests.subscribe({ kind, names: added, subscriber: this });
    this.#isSubscribing = false;
    if (reply.type === 'failed' || this.#isClosed) {
      for (const name of added) node.topics.delete(this, kind, name);
      this.#waiting = this.#waiting.filter(({ topic }) => this.#names[topic.kind].has(topic.name));
    }
    if (reply.type === 'failed') return failureOf(reply, 'read');
    return new Pushes(
      names.map((name) => {
        this.#names[kind].add(name);
        return this.#confirmation('subscribe', kind, name);
      }),
    );
  }

  /** Without names, from all topics of the kind. */
  async unsubscribe(kind: TopicKind, given: readonly string[]): Promise<Result> {
    const names = given.length > 0 ? given : [...this.#names[kind]];
    if (names.length === 0) return new Pushes([this.#confirmation('unsubscribe', kind)]);
    this.flush();
    const confirmations = names.map((name) => {
      this.#delete(kind, name);
      return this.#confirmation('unsubscribe', kind, name);
    });
    // This only waits until the other nodes count right, so its failure does not matter.
    await this.#server.requests.subscribe({ kind, names: [], subscriber: this });
    return new Pushes(confirmations);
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
    if (this.bytes === 0 || this.#isSubscribing) return;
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
