/**
 * One connection of a Redis client: it reads commands while its pipeline has room, checks them
 * against the token, and writes the replies of each event-loop turn together.
 *
 *   serving ──QUIT, end of input, bad input, drain──▶ finishing ──all answered──▶ ended ──▶ closed
 *      └───────────── HTTP, an invalid token, replies that nobody reads ───────────────────────▶┘
 *
 * A command that was taken runs to its end, also if the connection is lost.
 */
import { TOO_LARGE } from '../core/datatypes/results.ts';
import { Rate } from '../core/load/rate.ts';
import type { Admit, ClientAccess } from '../node/client-api/client-access.ts';
import type { ByteStream, ByteStreamEvents } from '../ports/byte-stream.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Plan, RedisConnection, RedisServer } from './commands/plan.ts';
import { needsOf, planOf, rejection } from './commands/table.ts';
import type { Transaction } from './commands/transaction.ts';
import { Pipeline } from './pipeline.ts';
import type { PipelineParts } from './pipeline.ts';
import { ReplyWriter } from './resp/reply-writer.ts';
import type { Protocol } from './resp/reply-writer.ts';
import { RequestParser } from './resp/request-parser.ts';
import type { Parsed, ParserLimits } from './resp/request-parser.ts';

/** Why the node closes a connection. */
export const CUT_REASONS = ['http', 'protocol', 'unauthorized', 'unread'] as const;
export type CutReason = (typeof CUT_REASONS)[number];

/** The port, as its sessions see it. */
export type SessionHost = PipelineParts &
  RedisServer & {
    readonly clock: Clock;
    /** If absent, all clients may do everything. */
    readonly admit: Admit | undefined;
    took(): void;
    cut(session: Session, reason: CutReason): void;
    /** The session's `heldBytes` may have changed. */
    weigh(session: Session): void;
    /** It has nothing more to run or to write. */
    finished(session: Session): void;
    closed(session: Session): void;
  };

const WORDS_MAX = 100_000;
/** Enough for HELLO with a token and a name. */
const STRANGER_LIMITS: ParserLimits = { wordsMax: 10, bytesMax: 16 * 1024, skipsLarge: false };
/** More commands than these before a valid token end the connection. */
const STRANGER_COMMANDS_MAX = 16;
/** A client that reads none of its replies for so many heartbeats is cut off. */
const UNREAD_HEARTBEATS_MAX = 2;

export class Session implements ByteStreamEvents, RedisConnection {
  readonly server: SessionHost;
  readonly id: number;
  readonly labels = new Map<string, string>();
  protocol: Protocol = 2;
  transaction: Transaction | undefined;
  readonly #stream: ByteStream;
  readonly #parser = new RequestParser(STRANGER_LIMITS);
  readonly #writer: ReplyWriter;
  readonly #pipeline: Pipeline;
  readonly #rate: Rate;
  #state: 'serving' | 'finishing' | 'ended' | 'closed' = 'serving';
  #access: ClientAccess | undefined;
  #strangerCommands = 0;
  /** Runs until the client has shown a token. */
  #silence: Timer | undefined;
  /** A plan that waits for its rate, and the time until it is looked at again. */
  #slowed: { readonly plan: Plan; timer: Timer | undefined } | undefined;
  /** Runs while the session waits for the client to read. */
  #unread: Timer | undefined;
  #hasInputEnded = false;
  #isReading = true;
  #isStepDue = false;

  constructor(stream: ByteStream, id: number, server: SessionHost) {
    this.server = server;
    this.id = id;
    this.#stream = stream;
    this.#writer = new ReplyWriter((bytes) => stream.write(bytes));
    this.#pipeline = new Pipeline(server, () => this.#stepSoon());
    this.#rate = new Rate(server.config.requestsPerSecondMax, server.clock.monotonicMs());
    this.reset();
  }

  get remote(): string {
    return this.#stream.remote;
  }

  get isAuthenticated(): boolean {
    return this.server.admit === undefined || this.#access !== undefined;
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** The memory that its unread replies and its transaction take. */
  get heldBytes(): number {
    return this.isClosed ? 0 : this.#owedBytes + (this.transaction?.bytes ?? 0);
  }

  received(bytes: Uint8Array): void {
    if (this.#state !== 'serving') return;
    this.#parser.push(bytes);
    this.#takeCommands();
  }

  ended(): void {
    this.#hasInputEnded = true;
    this.#stepSoon();
  }

  sent(): void {
    if (this.#unread === undefined) return;
    this.#stopTimer(this.#unread);
    this.#unread = undefined;
    this.#stepSoon();
  }

  closed(): void {
    if (this.isClosed) return;
    this.#state = 'closed';
    for (const timer of [this.#silence, this.#unread, this.#slowed?.timer]) this.#stopTimer(timer);
    this.#slowed = undefined;
    this.transaction = undefined;
    this.server.closed(this);
    this.#stepSoon();
  }

  authenticate(token: string): boolean {
    const access = this.server.admit?.(token);
    if (access === 'unauthorized') return false;
    this.#strangerCommands = 0;
    this.#setAccess(access);
    return true;
  }

  reset(): void {
    this.protocol = 2;
    this.transaction = undefined;
    this.labels.delete('name');
    this.#setAccess(undefined);
  }

  /** Takes no more commands, and closes once those that it has taken are answered. */
  quit(): void {
    if (this.#state !== 'serving') return;
    this.#state = 'finishing';
    this.#stopTimer(this.#slowed?.timer);
    this.#slowed = undefined;
    this.#stepSoon();
  }

  checkToken(): void {
    if (this.#access?.isValid() === false) this.cut('unauthorized');
  }

  /** Closes at once, without the replies that are due. */
  cut(reason: CutReason): void {
    if (this.isClosed) return;
    this.server.cut(this, reason);
    this.#stream.terminate();
    this.closed();
  }

  #setAccess(access: ClientAccess | undefined): void {
    const { clock, config } = this.server;
    this.#access = access;
    if (this.isAuthenticated) {
      const bytesMax = config.links.clientFrameBytesMax;
      this.#parser.limits = { wordsMax: WORDS_MAX, bytesMax, skipsLarge: true };
      this.#stopTimer(this.#silence);
      this.#silence = undefined;
    } else if (!this.isClosed) {
      this.#parser.limits = STRANGER_LIMITS;
      this.#silence ??= clock.setTimeout(() => this.cut('unauthorized'), config.helloTimeoutMs);
    }
  }

  get #owedBytes(): number {
    return this.#stream.bufferedBytes() + this.#pipeline.heldBytes;
  }

  /** Some clients send a whole pipeline before they read, so the limit is generous. */
  get #owesMuch(): boolean {
    return this.#owedBytes > this.server.config.clientBufferBytesMax / 2;
  }

  #stepSoon(): void {
    if (this.#isStepDue) return;
    this.#isStepDue = true;
    this.server.clock.endOfTurn(this.#step);
  }

  readonly #step = (): void => {
    this.#isStepDue = false;
    this.#pipeline.writeReplies(this.isClosed ? undefined : this.#writer, this.protocol);
    this.#takeCommands();
    if (this.#state !== 'serving' && this.#pipeline.isIdle) {
      if (this.#state === 'finishing') {
        this.#state = 'ended';
        this.#stream.end();
      }
      this.server.finished(this);
    }
    this.server.weigh(this);
    if (!this.isClosed && this.#stream.bufferedBytes() > 0) this.#awaitReader();
  };

  #takeCommands(): void {
    while (this.#state === 'serving' && this.#pipeline.hasRoom && !this.#owesMuch) {
      if (this.#slowed?.timer !== undefined) break;
      const plan = this.#slowed?.plan ?? this.#nextPlan();
      if (plan === undefined) break;
      this.#slowed = undefined;
      const waitMs = this.#waitMsOf(plan);
      if (waitMs === 0) this.#pipeline.add(plan);
      else this.#slow(plan, waitMs);
    }
    this.#pipeline.advance();
    if (this.#state !== 'serving') return;
    const isUsedUp = !this.#parser.hasInput;
    if (isUsedUp && this.#hasInputEnded && this.#slowed === undefined) this.quit();
    else if (isUsedUp !== this.#isReading) this.#stream.setReading((this.#isReading = isUsedUp));
  }

  #nextPlan(): Plan | undefined {
    const parsed = this.#parser.next();
    if (parsed === undefined) return undefined;
    this.checkToken();
    if (parsed.type === 'http') this.cut('http');
    if (this.isClosed) return undefined;
    this.server.took();
    if (!this.isAuthenticated && ++this.#strangerCommands > STRANGER_COMMANDS_MAX) {
      return this.#closeWith('unauthorized', 'NOAUTH too many commands without a valid token');
    }
    return this.#planOf(parsed);
  }

  #planOf(parsed: Parsed): Plan | undefined {
    if (parsed.type === 'command') return planOf(parsed.words, this, this.#denialOf);
    if (parsed.type === 'invalid') {
      return this.#closeWith('protocol', `ERR Protocol error: ${parsed.why}`);
    }
    const { bytesMax, wordsMax } = this.#parser.limits;
    const text = `${TOO_LARGE} a command has at most ${bytesMax} bytes and ${wordsMax} arguments`;
    return rejection(text, this);
  }

  /** Answers the earlier commands, then says `text` and closes. */
  #closeWith(reason: CutReason, text: string): undefined {
    this.server.cut(this, reason);
    this.#pipeline.add(rejection(text, this));
    this.quit();
  }

  readonly #denialOf = (plan: Plan): string | undefined => {
    const denial = this.#access?.denialOfNeeds(needsOf(plan));
    return denial === 'unauthorized' ? 'the token is no longer valid' : denial?.message;
  };

  /** Counts the plan against the rates of the connection and its token, unless it has to wait. */
  #waitMsOf(plan: Plan): number {
    const { clock, config } = this.server;
    const waitMs = this.#rate.take(config.requestsPerSecondMax, clock.monotonicMs());
    if (waitMs > 0 || this.#access === undefined) return waitMs;
    return this.#access.takeRate(
      plan.type === 'keys' ? plan.parts.length : Number(plan.needs !== undefined),
    );
  }

  #slow(plan: Plan, waitMs: number): void {
    const timer = this.server.clock.setTimeout(() => {
      this.#slowed = { plan, timer: undefined };
      this.checkToken();
      this.#stepSoon();
    }, waitMs);
    this.#slowed = { plan, timer };
  }

  /** The session goes on when the client reads. One that does not would hold its replies for ever. */
  #awaitReader(): void {
    const { clock, config } = this.server;
    const patienceMs = UNREAD_HEARTBEATS_MAX * config.links.heartbeatMs;
    this.#unread ??= clock.setTimeout(() => this.cut('unread'), patienceMs);
  }

  #stopTimer(timer: Timer | undefined): void {
    if (timer !== undefined) this.server.clock.clearTimeout(timer);
  }
}
