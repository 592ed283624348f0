/**
 * Records the messages of sampled requests where a node sends and receives them. Only a question
 * carries its cause, so the answers are recognised by their `request` number.
 */
import type { NodeId } from '../../core/base/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Caused, PeerMessage, RequestId } from '../../wire/peer-messages.ts';
import { messageFacts } from '../data/facts.ts';
import type { Happening } from './translate.ts';

/** The recorded request that a message belongs to, and the actor that sends or handles it. */
export type Owner = { readonly cause: string; readonly actor: string };

type Exchange = Owner & {
  readonly beganMs: number;
  /** They have sent or been sent the cause with this number, so they recognise the number too. */
  readonly informed: Set<NodeId>;
};

type WithCause<Message> = Message extends unknown
  ? 'cause' extends keyof Message
    ? Message
    : never
  : never;

/** Every message that has a cause on the wire, and the actor that handles it. */
const HANDLERS: Readonly<Record<WithCause<PeerMessage>['type'], 'replica' | 'router'>> = {
  write: 'replica',
  sync: 'replica',
  read: 'replica',
  relay: 'replica',
  'copies.ask': 'replica',
  'strong.read': 'replica',
  'strong.prepare': 'replica',
  'strong.accept': 'replica',
  forward: 'router',
  operate: 'router',
  'site.read': 'router',
  'site.write': 'router',
  'strong.request': 'router',
  'pubsub.message': 'router',
  'pubsub.topics': 'router',
  'pubsub.ack': 'router',
};

const hasCause = (type: string): type is keyof typeof HANDLERS => Object.hasOwn(HANDLERS, type);

/** An answer may come after its request has timed out. */
const REMEMBERED_MS = 30_000;
const REMEMBERED_MAX = 16_384;

/** 0 is the number of a message that awaits no answer. */
const numberOf = (message: PeerMessage): RequestId => ('request' in message ? message.request : 0);

export class MessageTap {
  readonly #exchanges = new Map<RequestId, Exchange>();
  readonly #clock: Clock;
  readonly #tell: (actor: string, happening: Happening) => void;

  constructor(clock: Clock, tell: (actor: string, happening: Happening) => void) {
    this.#clock = clock;
    this.#tell = tell;
  }

  /** Whether `message` has the number of a recorded exchange. */
  knows(message: PeerMessage): boolean {
    return this.#exchangeOf(message) !== undefined;
  }

  /** Records `message` if it has a known number, or is sent by recorded `work`. */
  sent(to: NodeId, message: PeerMessage, work: Owner | undefined): void {
    const known = this.#exchangeOf(message);
    const owner = known ?? work;
    if (owner === undefined) return;
    const isCaused = work !== undefined && hasCause(message.type);
    const informed = (known ?? this.#remember(message, owner))?.informed;
    if (isCaused) informed?.add(to);
    const isUntraced = !isCaused && informed?.has(to) !== true;
    this.#record('sent', to, message, owner, isUntraced);
  }

  /** Records `message`, which has a cause or a known number, and returns whose work it is. */
  heard(from: NodeId, message: PeerMessage & Caused): Owner | undefined {
    const { type, cause } = message;
    const known = this.#exchangeOf(message);
    const work = cause !== undefined && hasCause(type) ? { cause, actor: HANDLERS[type] } : known;
    if (work === undefined) return undefined;
    if (cause !== undefined) (known ?? this.#remember(message, work))?.informed.add(from);
    this.#record('heard', from, message, work, false);
    return work;
  }

  #record(
    type: 'sent' | 'heard',
    peer: NodeId,
    message: PeerMessage,
    { cause, actor }: Owner,
    isUntraced: boolean,
  ): void {
    const about = { type, what: message.type, peer, cause, request: numberOf(message) };
    this.#tell(actor, { ...about, ...(isUntraced && { isUntraced }), ...messageFacts(message) });
  }

  #exchangeOf(message: PeerMessage): Exchange | undefined {
    if (this.#exchanges.size === 0) return undefined;
    this.#forgetOld();
    return this.#exchanges.get(numberOf(message));
  }

  #remember(message: PeerMessage, { cause, actor }: Owner): Exchange | undefined {
    const request = numberOf(message);
    if (request === 0) return undefined;
    const beganMs = this.#clock.monotonicMs();
    const exchange = { cause, actor, beganMs, informed: new Set<NodeId>() };
    this.#exchanges.set(request, exchange);
    return exchange;
  }

  #forgetOld(): void {
    const sinceMs = this.#clock.monotonicMs() - REMEMBERED_MS;
    for (const [request, { beganMs }] of this.#exchanges) {
      if (beganMs >= sinceMs && this.#exchanges.size <= REMEMBERED_MAX) return;
      this.#exchanges.delete(request);
    }
  }
}
