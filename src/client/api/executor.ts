/**
 * Runs the operations of a client: gives each its deadline and its share of the retry budget, and
 * counts them, so that a drained close can wait for them.
 *
 *   open ── close('drained') ─▶ closing ── nothing under way, or time is over ─▶ closed
 *     └────────────────────── close('now') ───────────────────────────────────────▲
 */
import { CoterieError } from '../../core/base/errors.ts';
import type { Key } from '../../core/base/ids.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import type { HandledRequest } from '../../wire/client-messages.ts';
import { checkedTimeoutMs } from '../../wire/fields.ts';
import { checkOperationOptions } from '../calls/option-checks.ts';
import type { ClientOptions, OperationOptions } from '../calls/options.ts';
import { Events } from '../transport/events.ts';
import { runOperation } from '../transport/operation.ts';
import type { Answered, OperationPlan } from '../transport/operation.ts';
import { RetryBudget } from '../transport/restraint.ts';
import type { Tokens } from '../transport/tokens.ts';
import { NO_TRACING } from '../transport/tracing.ts';
import type { Traced, Tracing } from '../transport/tracing.ts';
import type { Transport } from '../transport/transport.ts';
import { Caches } from './caches.ts';
import { markedAs } from './call-gate.ts';
import type { CallGate } from './call-gate.ts';
import type { LoopPacer } from './loop-pacer.ts';
import { OpenRequests } from './open-requests.ts';
import type { NewGet, NewPut } from './requests.ts';
import { Stamps } from './stamps.ts';

export type ClientParts = {
  readonly clock: Clock;
  readonly random: Random;
  /** Where the transport reports its events, if it does. */
  readonly events?: Events;
  /** Set if the transport gets its tokens from a function. */
  readonly tokens?: Tokens | undefined;
  /** Gets the signal of each operation before anything listens to it. */
  readonly heed?: ((signal: AbortSignal) => void) | undefined;
  /** Tells the programmer of a mistake that no result can show. */
  readonly warn?: ((text: string) => void) | undefined;
  readonly tracing?: Tracing | undefined;
  /** The default `keysMax` of a near cache, where the platform needs a lower one. */
  readonly cachedKeysMax?: number | undefined;
  /** The clients in the process of a node share these two. */
  readonly pacer?: LoopPacer;
  readonly gate?: CallGate;
};

/** Makes the request of one try: `timeoutMs` is the time the node may take. */
export type BuildRequest = (timeoutMs: number, attempt: number) => HandledRequest;
/** Options of an operation under way, and when it ends, on the monotonic clock. */
export type Timed<Options extends OperationOptions = OperationOptions> = Options & {
  readonly deadlineMs: number;
};
export type RunMore = Pick<
  Partial<OperationPlan>,
  'part' | 'earlier' | 'tries' | 'quorumRetriesMax' | 'isUnrepeatable' | 'key' | 'bytes' | 'hedging'
> & {
  /** The keys that the operation may change, in the order of the request's parts. */
  readonly writes?: readonly Key[] | undefined;
};

const TIMEOUT_MS = 5000;
/** About 3 s with doubling, jittered pauses: longer than it takes to notice a failed node. */
const RETRIES_MAX = 10;
/** Under a second: enough to ask other nodes, in case the first is the one that is cut off. */
const STRONG_RETRIES_MAX = 4;
const DRAIN_MS = 2000;

/**
 * An error that was made when an answer came has only the socket's frames. Called after an `await`,
 * this replaces them with the lines that wait for it.
 */
export const withCallerStack = <Thrown>(error: Thrown): Thrown => {
  if (error instanceof CoterieError)
    (Error as StackCapture).captureStackTrace?.(error, withCallerStack);
  return error;
};

/** Not every browser has it. */
type StackCapture = { captureStackTrace?(error: object, below: unknown): void };

export class Executor {
  readonly clock: Clock;
  readonly random: Random;
  readonly events: Events;
  readonly tokens: Tokens | undefined;
  readonly traced: Traced;
  readonly bind: Tracing['bind'];
  /** Dates the writes. */
  readonly stamps: Stamps;
  /** The unanswered requests for one key or for many. */
  readonly keyRequests = new OpenRequests();
  readonly caches = new Caches();
  /** Whether the program has chosen the client's `timeoutMs`. */
  readonly hasOwnTimeout: boolean;
  readonly #transport: Transport;
  readonly #timeoutMs: number;
  readonly #retriesMax: number;
  readonly #quorumRetriesMax: number;
  readonly #strongRetriesMax: number;
  readonly #drainMs: number;
  readonly #scope: ClientOptions['scope'];
  readonly #budget: RetryBudget;
  readonly #heed: ClientParts['heed'];
  readonly #pacer: ClientParts['pacer'];
  readonly #gate: ClientParts['gate'];
  readonly #closers = new Set<() => void>();
  /** Such a client reads its own writes only as long as it stays with one node. */
  #hasWrittenToOne = false;
  #state: 'open' | 'closing' | 'closed' = 'open';
  #underWay = 0;
  #drained = (): void => undefined;
  #drain: Promise<void> | undefined;

  /** Throws CoterieError BAD_TIMEOUT. */
  constructor(transport: Transport, parts: ClientParts, options: ClientOptions) {
    this.clock = parts.clock;
    this.random = parts.random;
    this.events = parts.events ?? new Events();
    this.tokens = parts.tokens;
    if (this.tokens) this.tokens.onChange = () => this.caches.clear();
    const { traced, bind } = parts.tracing ?? NO_TRACING;
    this.traced = traced;
    this.bind = bind;
    this.stamps = new Stamps(parts.clock);
    this.events.on((event) => {
      if (event.type === 'connected') this.stamps.heard(event.nowMs);
    });
    this.#transport = transport;
    this.#timeoutMs = checkedTimeoutMs(options.timeoutMs ?? TIMEOUT_MS);
    this.hasOwnTimeout = options.timeoutMs !== undefined;
    this.#retriesMax = options.retriesMax ?? RETRIES_MAX;
    this.#quorumRetriesMax = options.quorumRetriesMax ?? this.#retriesMax;
    this.#strongRetriesMax = options.quorumRetriesMax ?? options.retriesMax ?? STRONG_RETRIES_MAX;
    this.#drainMs = options.drainMs ?? DRAIN_MS;
    this.#scope = options.scope;
    this.#budget = new RetryBudget(parts.clock.monotonicMs());
    this.#heed = parts.heed;
    this.#pacer = parts.pacer;
    this.#gate = parts.gate;
  }

  get mayRetry(): boolean {
    return this.#retriesMax > 0;
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** False once this client is closing, or its in-process node is stopping. */
  get acceptsCalls(): boolean {
    return this.isOpen && this.#gate?.isOpen !== false;
  }

  /** By what the nodes have told so far: false for every key until one has answered. */
  isStrong(key: Key): boolean {
    return this.#transport.isStrong?.(key) === true;
  }

  /** Call it for each put, so that a client that writes with W = 1 stops hedging (RULES D8). */
  noteQuorum(w: number | undefined): void {
    this.#hasWrittenToOne ||= w === 1;
  }

  /** Returns how a get or put may be hedged, and undefined if it must keep to its usual route. */
  hedgingOf(request: NewGet | NewPut, mayHedge: boolean): RunMore['hedging'] {
    if (this.#hasWrittenToOne || request.scope === 'all' || this.isStrong(request.key)) return;
    if (request.type === 'put') return { kind: 'write', mayHedge };
    return request.r === 1 ? undefined : { kind: 'read', mayHedge };
  }

  /** Checks and copies the options of an operation that begins now. */
  timed<Options extends OperationOptions>(options: Options): Timed<Options> {
    checkOperationOptions(options);
    const { timeoutMs, signal } = options;
    if (signal) this.#heed?.(signal);
    const ms = timeoutMs === undefined ? this.#timeoutMs : checkedTimeoutMs(timeoutMs);
    const timed = { deadlineMs: this.clock.monotonicMs() + ms, ...options };
    if (this.#scope !== undefined) (timed as { scope?: unknown }).scope ??= this.#scope;
    return timed;
  }

  /** Runs one operation, of one or more requests. */
  whole<Options extends OperationOptions, T>(
    options: Options,
    task: (timed: Timed<Options>) => Promise<T>,
  ): Promise<T> {
    return this.counted(options, () => task(this.timed(options)));
  }

  /** Runs a call of several operations. A stopping node admits those with the options of `task`. */
  async compound<Options extends object, T>(
    options: Options,
    task: (options: Options) => Promise<T>,
  ): Promise<T> {
    const leave = this.#gate?.enter(options);
    try {
      return await task(leave ? markedAs('admitted', options) : options);
    } finally {
      leave?.();
    }
  }

  /** Runs `task`, for all of which a drained close waits, and so does a node in this process. */
  async counted<T>(options: OperationOptions, task: () => Promise<T>): Promise<T> {
    if (this.#state !== 'open') {
      throw new CoterieError('CANCELLED', 'the client was closed', { outcome: 'refused' });
    }
    const refusal = this.#gate?.refusalOf(options);
    const leave = this.#gate?.enter(options);
    this.#underWay += 1;
    try {
      return await (refusal ? this.paced(Promise.reject(refusal)) : task());
    } catch (error) {
      throw withCallerStack(error);
    } finally {
      leave?.();
      this.#underWay -= 1;
      if (this.#underWay === 0) this.#drained();
    }
  }

  /** Runs an operation of one request and returns its successful answer. */
  one(build: BuildRequest, options: OperationOptions): Promise<Answered> {
    return this.whole(options, (timed) => this.run(build, timed));
  }

  /**
   * Sends one request of an operation and returns its successful answer. Rejects with CoterieError.
   * A closed client is left to its transport to refuse: only the operation knows what became of
   * earlier tries.
   */
  run(build: BuildRequest, { deadlineMs, signal }: Timed, more: RunMore = {}): Promise<Answered> {
    const plan = {
      build,
      deadlineMs,
      retriesMax: more.tries === 'one' ? 0 : this.#retriesMax,
      quorumRetriesMax: more.tries === 'one' ? 0 : this.#quorumRetriesMax,
      strongRetriesMax: this.#strongRetriesMax,
      signal,
      ...more,
    };
    const { clock, random, events } = this;
    const [transport, budget] = [this.#transport, this.#budget];
    // A request that continues an earlier try has earned already.
    if (more.earlier === undefined) budget.earn();
    // Near caches drop a written key before the caller learns the outcome (RULES W7).
    const { writes, part } = more;
    if (writes && part) {
      plan.part = (reply) => {
        this.caches.invalidate([writes[reply.index]!]);
        part(reply);
      };
    }
    const answer = runOperation({ transport, clock, random, budget, events }, plan);
    if (writes) {
      const invalidate = (): void => this.caches.invalidate(writes);
      answer.then(invalidate, invalidate);
    }
    if (more.key ?? more.part) this.keyRequests.add(answer);
    return this.paced(answer);
  }

  /** In the process of a node, makes `result` wait for the next turn if this one is used up (A19). */
  paced<T>(result: Promise<T>): Promise<T> {
    return this.#pacer?.paced(result) ?? result;
  }

  /** Calls `end` when the client closes, unless the returned function was called before. */
  onClose(end: () => void): () => void {
    this.#closers.add(end);
    return () => void this.#closers.delete(end);
  }

  async close(when: 'drained' | 'now' = 'drained'): Promise<void> {
    if (when === 'drained' && this.#underWay > 0 && this.#state !== 'closed') {
      this.#state = 'closing';
      await (this.#drain ??= this.#drainBegun());
    }
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#drained();
    for (const end of this.#closers) end();
    this.#transport.close();
    this.events.emit({ type: 'closed' });
  }

  #drainBegun(): Promise<void> {
    const { clock } = this;
    return new Promise((resolve) => {
      const timer: Timer = clock.setTimeout(resolve, this.#drainMs);
      this.#drained = () => {
        clock.clearTimeout(timer);
        resolve();
      };
    });
  }
}
