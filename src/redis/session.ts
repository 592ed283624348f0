/**
 * One connection of a Redis client: it reads commands while its pipeline has room, checks them
 * against the token, and writes the replies of each event-loop turn together.
 *
 *   serving ──QUIT, end of input, bad input, drain──▶ finishing ──all answered──▶ ended ──▶ closed
 *      └───────────── HTTP, an invalid token, unread replies, a failed SUBSCRIBE ──────────────▶┘
 *
 * A command that was taken runs to its end, also if the connection is lost.
 */
import { ENTRY_STEPS } from '../core/base/slices.ts';
import type { Slices } from '../core/base/slices.ts';
import { optionOf } from '../core/datatypes/commands/spec.ts';
import { TOO_LARGE } from '../core/datatypes/results.ts';
import { Rate } from '../core/load/rate.ts';
import type { Admit, ClientAccess } from '../node/client-api/client-access.ts';
import type { ByteStream, ByteStreamEvents } from '../ports/byte-stream.ts';
import type { Timer } from '../ports/clock.ts';
import type { Plan, RedisConnection, RedisServer } from './commands/plan.ts';
import { Subscriptions } from './commands/subscriptions.ts';
import { needsOf, planOf, rejection } from './commands/table.ts';
import type { Transaction } from './commands/transaction.ts';
import { REQUEST_COPIES } from '../node/memory/memory-budget.ts';
import type { MemoryBudget } from '../node/memory/memory-budget.ts';
import { WORD_BYTES } from '../wire/client-messages.ts';
import { Pipeline, STREAMED_FROM_BYTES } from './pipeline.ts';
import type { PipelineParts } from './pipeline.ts';
import { failureOf } from './requests/failures.ts';
import { InputQueue } from './resp/input-queue.ts';
import { ReplyWriter } from './resp/reply-writer.ts';
import type { Protocol } from './resp/reply-writer.ts';
import { RequestParser } from './resp/request-parser.ts';
import type { Parsed, ParserLimits } from './resp/request-parser.ts';

/** Why the node closes a connection. */
export const CUT_REASONS = [
  'http',
  'memory',
  'protocol',
  'unauthorized',
  'unread',
  'unserved',
] as const;
export type CutReason = (typeof CUT_REASONS)[number];

/** The port, as its sessions see it. */
export type SessionHost = PipelineParts &
  RedisServer & {
    readonly budget: MemoryBudget;
    /** If absent, all clients may do everything. */
    readonly admit: Admit | undefined;
    cut(session: Session, reason: CutReason, why?: string): void;
    /** It has nothing more to run or to write. */
    finished(session: Session): void;
    closed(session: Session): void;
  };

const WORDS_MAX = 100_000;
/** What it costs to parse and plan a small command. */
const COMMAND_STEPS = 3 * ENTRY_STEPS;
/** One smaller command is part of what any connection costs. */
const COMMAND_COUNTED_FROM = 1024;
/** Enough for HELLO with a token and a name. */
const STRANGER_LIMITS: ParserLimits = { wordsMax: 10, bytesMax: 16 * 1024, skipsLarge: false };
/** More commands than these before a valid token end the connection. */
const STRANGER_COMMANDS_MAX = 16;
/** A client with unread replies is cut off if it neither reads nor is read for so many heartbeats. */
const UNREAD_HEARTBEATS_MAX = 2;

export class Session implements ByteStreamEvents, RedisConnection {
  readonly server: SessionHost;
  readonly id: number;
  readonly labels = new Map<string, string>();
  readonly subscriptions: Subscriptions;
  protocol: Protocol = 2;
  transaction: Transaction | undefined;
  database = 0;
  refusedDatabase: bigint | undefined;
  readonly #stream: ByteStream;
  readonly #input = new InputQueue();
  readonly #parser = new RequestParser(STRANGER_LIMITS);
  readonly #writer: ReplyWriter;
  readonly #pipeline: Pipeline;
  readonly #rate: Rate;
  readonly #meter: (steps: number) => boolean;
  #state: 'serving' | 'finishing' | 'ended' | 'closed' = 'serving';
  #access: ClientAccess | undefined;
  #strangerCommands = 0;
  /** The name of the command that was parsed last, or '' if that was no command. */
  #commandName = '';
  /** Its memory, with the transaction that it runs, until the pipeline has room for the next one. */
  #commandBytes = 0;
  /** Runs until the client has shown a token. */
  #silence: Timer | undefined;
  /** The making of that command's plan, while it waits for a later turn. */
  #planning: Slices<Plan> | undefined;
  /** A plan that waits for the pipeline, or for its rate until `timer` fires. */
  #slowed: { readonly plan: Plan; timer: Timer | undefined } | undefined;
  /** Runs while the session waits for the client to read. */
  #unread: Timer | undefined;
  /** Tells whether the oldest unparsed input has waited through a stall of the node (RULES A17). */
  #inputMark = 0;
  /** Whether the socket may still hold input from before a stall, so that the mark stays. */
  #isBehindStall = false;
  #quitsAfterInput = false;
  #isReading = true;
  #isStepDue = false;
  /** It has had its share of a turn, and takes no command before the next one. */
  #awaitsTurn = false;

  constructor(stream: ByteStream, id: number, server: SessionHost) {
    this.server = server;
    this.id = id;
    this.#stream = stream;
    this.#writer = new ReplyWriter((bytes) => {
      server.statistics.outputBytes += bytes.length;
      stream.write(bytes);
    });
    this.#pipeline = new Pipeline(server, {
      progressed: () => this.#stepSoon(),
      allowance: () => this.#allowance(),
      mayWriteOn: (steps, isStreamed) =>
        !(isStreamed && stream.bufferedBytes() > STREAMED_FROM_BYTES) &&
        (steps === 0 || this.#mayGoOn(steps)),
    });
    this.#meter = server.node.turns.meter();
    this.subscriptions = new Subscriptions(server, {
      stream,
      step: () => this.#step(),
      quit: () => this.quit(),
      cut: (reason, why) => this.cut(reason, why),
    });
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

  received(bytes: Uint8Array): void {
    this.server.budget.enforce();
    if (this.#state !== 'serving') return;
    this.server.statistics.inputBytes += bytes.length;
    if (this.#isUsedUp && this.#slowed === undefined && !this.#isBehindStall)
      this.#inputMark = this.server.requests.stalls?.mark() ?? 0;
    this.#input.add(bytes);
    if (this.#owesMuch) this.#renewPatience();
    this.#takeCommands();
  }

  ended(): void {
    this.quitAfterInput();
  }

  quitAfterInput(): void {
    this.#quitsAfterInput = true;
    this.#stepSoon();
  }

  sent(): void {
    this.#renewPatience();
  }

  closed(): void {
    if (this.isClosed) return;
    this.#state = 'closed';
    this.subscriptions.close();
    for (const timer of [this.#silence, this.#unread, this.#slowed?.timer]) this.#stopTimer(timer);
    this.#slowed = this.#planning = undefined;
    this.transaction = undefined;
    this.#input.clear();
    this.#recordUsage();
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
    this.subscriptions.clear();
    this.protocol = 2;
    this.transaction = undefined;
    this.database = 0;
    this.refusedDatabase = undefined;
    this.labels.delete('name');
    this.#setAccess(undefined);
  }

  /** Takes no more commands, and closes once those that it has taken are answered. */
  quit(): void {
    if (this.#state !== 'serving') return;
    this.#state = 'finishing';
    this.#input.clear();
    this.#stopTimer(this.#slowed?.timer);
    this.#slowed = this.#planning = undefined;
    this.#stepSoon();
  }

  /** Acts on what changes without an event of this connection: its token, and the free memory. */
  review(): void {
    this.#checkToken();
    if (this.#access?.denialOfNeeds(this.subscriptions.needs) !== undefined)
      this.cut('unauthorized');
    this.#regulateInput();
  }

  #checkToken(): void {
    if (this.#access?.isValid() === false) this.cut('unauthorized');
  }

  /** Closes at once, without the replies that are due. */
  cut(reason: CutReason, why?: string): void {
    if (this.isClosed) return;
    this.server.cut(this, reason, why);
    this.#stream.terminate();
    this.closed();
  }

  #setAccess(access: ClientAccess | undefined): void {
    const { clock, config } = this.server;
    this.#access = access;
    if (this.isAuthenticated) {
      const bytesMax = config.links.clientFrameBytesMax;
      const largerBytesMaxOf = (name: Uint8Array): number =>
        this.server.commands.get(optionOf(name))?.bytesMax?.(config) ?? 0;
      this.#parser.limits = { wordsMax: WORDS_MAX, bytesMax, largerBytesMaxOf, skipsLarge: true };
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

  get #owesMuch(): boolean {
    return this.#owedBytes >= this.server.budget.shareBytes;
  }

  /** Most values are far smaller than the room reserved for them, so their readers may borrow more. */
  #allowance(): number {
    const { budget, config } = this.server;
    const unread = this.#stream.bufferedBytes();
    const readsSmallValues =
      this.#pipeline.lastValueBytes * config.inFlightMax <= budget.shareBytes;
    const limit = unread === 0 && readsSmallValues ? 'may borrow' : 'own share';
    return budget.allowanceOf(this, limit) - unread;
  }

  get #isCommandWaiting(): boolean {
    return this.#planning !== undefined || this.#slowed !== undefined || !this.#pipeline.hasRoom;
  }

  #recordUsage(): void {
    if (this.#commandBytes < COMMAND_COUNTED_FROM || !this.#isCommandWaiting)
      this.#commandBytes = 0;
    const held = this.isClosed
      ? 0
      : this.#owedBytes -
        this.subscriptions.settle() +
        this.#input.bytes +
        this.#parser.heldBytes +
        this.#commandBytes +
        REQUEST_COPIES * this.#pipeline.queuedBytes +
        (this.transaction?.bytes ?? 0);
    this.server.budget.record(this, { held, reserved: this.#pipeline.reservedBytes });
  }

  /** Counts work against the turn (RULES A19). If that is spent, a later turn takes the next step. */
  #mayGoOn(steps: number): boolean {
    if (this.#meter(steps)) return true;
    this.#awaitsTurn = true;
    this.server.node.turns.later(this.#resume);
    return false;
  }

  readonly #resume = (): void => {
    this.#awaitsTurn = false;
    this.#step();
  };

  #stepSoon(): void {
    if (this.#isStepDue) return;
    this.#isStepDue = true;
    this.server.clock.endOfTurn(this.#dueStep);
  }

  readonly #dueStep = (): void => {
    this.#isStepDue = false;
    this.#step();
  };

  readonly #step = (): void => {
    if (this.subscriptions.hasMessages) this.#checkToken();
    if (this.subscriptions.finishMessage()) {
      this.#pipeline.writeReplies(this.isClosed ? undefined : this.#writer, this.protocol);
      if (!this.#pipeline.isWriting) this.subscriptions.write(this.protocol);
    }
    this.#takeCommands();
    if (this.#state !== 'serving' && this.#pipeline.isIdle) {
      if (this.#state === 'finishing') {
        this.#state = 'ended';
        this.subscriptions.writeLast(this.protocol);
        this.#stream.end();
      }
      this.server.finished(this);
    }
    this.server.budget.enforce();
    if (!this.isClosed && this.#stream.bufferedBytes() > 0) this.#awaitReader();
  };

  /** It parses one chunk at most, so that a long queue of input does not hold up the node. */
  #takeCommands(): void {
    const chunk = this.#parser.hasInput || this.#awaitsTurn ? undefined : this.#input.take();
    if (chunk !== undefined) this.#parser.push(chunk);
    while (this.#state === 'serving' && this.#pipeline.hasRoom && !this.#owesMuch) {
      if (this.#awaitsTurn || this.#slowed?.timer !== undefined) break;
      const plan = this.#slowed?.plan ?? this.#nextPlan();
      if (plan === undefined) break;
      this.#slowed = this.#pipeline.accepts(plan) ? undefined : { plan, timer: undefined };
      if (this.#slowed !== undefined) break;
      const waitMs = this.#waitMsOf(plan);
      if (waitMs === 0) this.#pipeline.add(this.#commandName, this.#unlessStalled(plan));
      else this.#slow(plan, waitMs);
      this.#mayGoOn(COMMAND_STEPS);
    }
    if (chunk !== undefined) this.#mayGoOn(1 + this.#parser.takeSteps());
    this.#pipeline.advance();
    this.#recordUsage();
    if (!this.#parser.hasInput && !this.#input.isEmpty && !this.#awaitsTurn) this.#stepSoon();
    this.#regulateInput();
  }

  #regulateInput(): void {
    if (this.#state !== 'serving') return;
    const isUsedUp = this.#isUsedUp;
    if (isUsedUp && this.#quitsAfterInput && this.#slowed === undefined) return this.quit();
    const shouldRead = isUsedUp ? this.#hasMemoryToRead : this.#mayReadAhead;
    if (shouldRead === this.#isReading) return;
    if (shouldRead && isUsedUp && this.#hasUnreadFromStall) {
      // Messages may be late, so a publisher keeps its connection until it sends a write.
      if (!this.#commandName.endsWith('publish')) return this.quit();
      this.#isBehindStall = true;
    }
    this.#stream.setReading((this.#isReading = shouldRead));
  }

  /** While memory is short, a connection that holds much waits for its own commands. */
  get #hasMemoryToRead(): boolean {
    const { budget } = this.server;
    if (this.#pipeline.queuedBytes > 0 && budget.holdsTooMuch(this)) return false;
    return budget.mayRead(this, this.#parser.heldBytes);
  }

  get #isUsedUp(): boolean {
    return !this.#parser.hasInput && this.#input.isEmpty && this.#planning === undefined;
  }

  /** Whether the socket may hold writes from before a stall, which would now pass for new ones. */
  get #hasUnreadFromStall(): boolean {
    const { stalls } = this.server.requests;
    if (stalls?.refusalSince(this.#inputMark) === undefined) return false;
    return stalls.refusalSince(stalls.mark()) === undefined;
  }

  #unlessStalled(plan: Plan): Plan {
    const refusal = this.server.requests.stalls?.refusalSince(this.#inputMark);
    if (refusal === undefined || plan.type === 'local') return plan;
    const isWrite = needsOf(plan).some(
      (need) => need.type === 'role' && need.role !== 'read' && !need.isChannel,
    );
    if (!isWrite) return plan;
    if (this.#isBehindStall) this.quitAfterInput();
    return rejection(failureOf(refusal, 'write').text, this);
  }

  /**
   * Some clients write a whole pipeline before they read. Such a client would never finish if the
   * session stopped reading, so its commands are queued, and run once it reads its replies.
   */
  get #mayReadAhead(): boolean {
    const owes = this.#owesMuch || this.#pipeline.isWriting;
    const waitsForReader = owes && this.#stream.bufferedBytes() > 0;
    return waitsForReader && this.isAuthenticated && this.server.budget.mayReadAhead;
  }

  #nextPlan(): Plan | undefined {
    if (this.#planning !== undefined) return this.#planOn(this.#planning);
    const parsed = this.#parser.next();
    if (parsed === undefined) return undefined;
    this.#checkToken();
    if (parsed.type === 'http') this.cut('http');
    if (this.isClosed) return undefined;
    this.server.statistics.commands += 1;
    this.#commandName = parsed.type === 'command' ? optionOf(parsed.words[0]!) : '';
    this.#commandBytes = this.#commandName === 'exec' ? (this.transaction?.bytes ?? 0) : 0;
    if (parsed.type === 'command')
      for (const { length } of parsed.words) this.#commandBytes += WORD_BYTES + length;
    if (!this.isAuthenticated && ++this.#strangerCommands > STRANGER_COMMANDS_MAX) {
      return this.#closeWith('unauthorized', 'NOAUTH too many commands without a valid token');
    }
    return this.#planOf(parsed);
  }

  #planOf(parsed: Parsed): Plan | undefined {
    if (parsed.type === 'command') {
      return this.#planOn(planOf(this.#commandName, parsed.words, this, this.#denialOf));
    }
    if (parsed.type === 'invalid') {
      return this.#closeWith('protocol', `ERR Protocol error: ${parsed.why}`);
    }
    const { bytesMax, wordsMax } = this.#parser.limits;
    const limit =
      parsed.type === 'too-large' && parsed.largerBytesMax > bytesMax
        ? `this command has at most ${parsed.largerBytesMax} bytes, with ${WORD_BYTES} for each word`
        : `a command has at most ${bytesMax} bytes and ${wordsMax} arguments`;
    return rejection(`${TOO_LARGE} ${limit}`, this);
  }

  #planOn(planning: Slices<Plan>): Plan | undefined {
    this.#planning = undefined;
    for (let next = planning.next(); ; next = planning.next()) {
      if (next.done === true) return next.value;
      if (!this.#mayGoOn(next.value)) return void (this.#planning = planning);
    }
  }

  /** Answers the earlier commands, then says `text` and closes. */
  #closeWith(reason: CutReason, text: string): undefined {
    this.server.cut(this, reason);
    this.#pipeline.add(this.#commandName, rejection(text, this));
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
      this.#checkToken();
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

  /** The next step starts the wait for the reader anew, if there are still unread replies. */
  #renewPatience(): void {
    if (this.#unread === undefined) return;
    this.#stopTimer(this.#unread);
    this.#unread = undefined;
    this.#stepSoon();
  }

  #stopTimer(timer: Timer | undefined): void {
    if (timer !== undefined) this.server.clock.clearTimeout(timer);
  }
}
