/**
 * A connection to another node after the greeting: its queue, the first words of both sides, and
 * signs of life for the failure detector.
 *
 *   ours    sent with every ping and pong until a pong confirms them, and again when they change
 *   theirs  waited for; an older one that a network brings late or twice is passed over
 */
import type { NodeId, StartId } from '../../core/base/ids.ts';
import type { PeerSigns } from '../../core/ring/suspicion.ts';
import type { Timer } from '../../ports/clock.ts';
import type { Connection } from '../../ports/links.ts';
import { encodePeerFrame } from '../../wire/peer-codec.ts';
import type { PeerMessage, RoundAt } from '../../wire/peer-messages.ts';

/** Messages that a healthy peer answers at once. */
const QUESTIONS: ReadonlySet<PeerMessage['type']> = new Set([
  'read',
  'write',
  'sync',
  'forward',
  'ping',
]);

/** Remembered round trips, of which the quickest counts. */
const ROUND_TRIPS = 3;

export type LinkEnds = {
  readonly node: NodeId;
  /** Identifies the life of the node at the other end. */
  readonly start: StartId;
  /** As its hello said; empty if it had none yet. */
  readonly cluster: string;
  readonly connection: Connection;
  readonly dialledBy: NodeId;
  /** The link to the same life that was there before. */
  readonly earlier: PeerLink | undefined;
};

/** The first message on every link tells the peer's reap rounds. */
type FirstWord = RoundAt;
/** Shared by all links to one life of a peer. */
type Heard = { newest: FirstWord | undefined; isCutOff: boolean };

export class PeerLink {
  readonly node: NodeId;
  readonly start: StartId;
  readonly cluster: string;
  readonly connection: Connection;
  readonly dialledBy: NodeId;
  readonly outbox: PeerMessage[] = [];
  /** Closes the connection a while after another one was preferred. */
  leaving: Timer | undefined;
  #heardAtMs: number;
  /** The first question since the peer was last heard. */
  #askedAtMs: number | undefined;
  /** When the unanswered ping was sent, and the last one. */
  #pingAtMs: number | undefined;
  #pingedAtMs: number;
  /** What the last pings took, ms. */
  readonly #roundTrips: number[] = [];
  #isIntroduced = false;
  readonly #words: Heard;
  /** The first words that went with the ping under way, and those a pong has answered. */
  #wordsAsked: string | undefined;
  #wordsKnown: string | undefined;

  constructor(ends: LinkEnds, nowMs: number) {
    this.node = ends.node;
    this.start = ends.start;
    this.cluster = ends.cluster;
    this.connection = ends.connection;
    this.dialledBy = ends.dialledBy;
    const { earlier } = ends;
    this.#words = earlier === undefined ? { newest: undefined, isCutOff: false } : earlier.#words;
    this.#heardAtMs = this.#pingedAtMs = nowMs;
  }

  /**
   * Queues our first words again, ahead of a ping or pong, until a pong confirms them: a network
   * may lose frames. Begins anew when the first of them changes.
   */
  repeat(words: readonly PeerMessage[], { type }: PeerMessage): void {
    const name = JSON.stringify(words[0]);
    if (name === this.#wordsKnown) return;
    this.outbox.push(...words);
    // A pong confirms only what went with the ping that it answers.
    if (type === 'ping' && this.#pingAtMs === undefined) this.#wordsAsked = name;
  }

  /**
   * Whether it stays when the peer is met again, on a connection that `dialledBy` dialled. Both
   * sides decide alike, unless this one broke and only the peer has noticed: then it is silent.
   */
  outranks(dialledBy: NodeId, nowMs: number, silentMsMax: number): boolean {
    return this.dialledBy < dialledBy && this.signs(nowMs).askedMs < silentMsMax;
  }

  /** Queues `message` for the next flush. */
  queue(message: PeerMessage, nowMs: number): void {
    this.outbox.push(message);
    if (!QUESTIONS.has(message.type)) return;
    this.#askedAtMs ??= nowMs;
    if (message.type !== 'ping') return;
    this.#pingAtMs ??= nowMs;
    this.#pingedAtMs = nowMs;
  }

  /** Ignores all further messages: the life at the other end is over. */
  cutOff(): void {
    this.#words.isCutOff = true;
  }

  /**
   * Decides what becomes of a message. Frames may overtake each other, so messages ahead of the
   * first word are ignored, and so are outdated first words.
   */
  heard(message: PeerMessage, nowMs: number): 'hand-on' | 'pass-over' {
    if (this.#words.isCutOff) return 'pass-over';
    this.#heardAtMs = nowMs;
    this.#askedAtMs = undefined;
    if (message.type === 'pong') this.#answered(nowMs);
    if (message.type === 'round.at') {
      this.#isIntroduced = true;
      if (isOlder(message, this.#words.newest)) return 'pass-over';
      this.#words.newest = message;
    }
    return this.#isIntroduced ? 'hand-on' : 'pass-over';
  }

  #answered(nowMs: number): void {
    if (this.#pingAtMs === undefined) return;
    this.#roundTrips.push(nowMs - this.#pingAtMs);
    if (this.#roundTrips.length > ROUND_TRIPS) this.#roundTrips.shift();
    this.#pingAtMs = undefined;
    this.#wordsKnown = this.#wordsAsked;
  }

  /** Sends the queue in as few frames as possible; returns how many messages were dropped. */
  flush(bufferBytesMax: number): number {
    const messages = this.outbox.splice(0);
    if (messages.length === 0) return 0;
    if (this.connection.bufferedBytes() > bufferBytesMax) return messages.length;
    for (const frame of encodePeerFrame(messages)) this.connection.send(frame);
    return 0;
  }

  signs(nowMs: number): PeerSigns {
    return {
      node: this.node,
      linked: true,
      silentMs: nowMs - this.#heardAtMs,
      askedMs: this.#askedAtMs === undefined ? 0 : nowMs - this.#askedAtMs,
      roundTripMs: this.#roundTrips.length === 0 ? undefined : Math.min(...this.#roundTrips),
      pingedMs: nowMs - this.#pingedAtMs,
    };
  }
}

/** Within one life none of these numbers ever goes down. An equal word is not older. */
const isOlder = (word: FirstWord, newest: FirstWord | undefined): boolean =>
  newest !== undefined &&
  NUMBERS.every((name) => word[name] <= newest[name]) &&
  NUMBERS.some((name) => word[name] < newest[name]);

const NUMBERS = ['round', 'floor', 'entered', 'forgotten'] as const;

/** The signs of a node without a link. */
export const unlinked = (node: NodeId): PeerSigns => ({
  ...{ node, linked: false, silentMs: Infinity, askedMs: 0 },
  ...{ roundTripMs: undefined, pingedMs: 0 },
});

/** Sends one message at once, ahead of the queue. */
export const say = (connection: Connection, message: PeerMessage): void =>
  connection.send(encodePeerFrame([message])[0]!);
