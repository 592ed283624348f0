/** Counts requests as they pass, and says which were slow; never looks at a value, only at its size. */
import { Buckets } from '../../../core/collections/buckets.ts';
import type { ErrorCode } from '../../../core/base/errors.ts';
import type { Key } from '../../../core/base/ids.ts';
import { TopK } from '../../../core/collections/top-k.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { Labels } from '../../../ports/metric.ts';
import type { Trace } from '../../../ports/trace.ts';
import type {
  ClientHandler,
  ClientRequest,
  HandledReply,
  HandledRequest,
} from '../../../wire/client-messages.ts';
import { rateLimited } from './log-rate.ts';
import { shownKey } from './shown-keys.ts';
import type { KeyDisplay } from './shown-keys.ts';

const SECONDS = [
  ...[0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
];
const BYTES = [64, 256, 1024, 4096, 16_384, 65_536, 262_144, 1_048_576];
const SIBLINGS = [0, 1, 2, 4, 8, 16, 32, 64];
const DEAD_ROWS = [0, 10, 100, 1000];
/** A page of a range that passes so many rows without a value counts as slow. */
const SLOW_DEAD_ROWS = 1000;
/** More than this many slow requests a second tell nothing new. */
const SLOW_LOGS_PER_SECOND = 10;

/** On average one request in so many is counted by key, which is enough to find the frequent ones. */
const KEYS_SAMPLED_OF = 8;
const KEYS_KEPT = 256;
const KEYS_PERIOD_MS = 60_000;

type Series = { readonly labels: Labels; readonly buckets: Buckets };

/** What a peer said that cannot be, and that is passed over. */
export type Nonsense = 'incarnation' | 'register' | 'tree';

export class Meters {
  readonly #durations = new Map<string, Map<string, Series>>();
  readonly #written = new Buckets(BYTES);
  readonly #read = new Buckets(BYTES);
  readonly #siblings = new Buckets(SIBLINGS);
  readonly #deadRows = new Buckets(DEAD_ROWS);
  readonly #keys = new TopK<Key>(KEYS_KEPT);
  readonly #nonsense = new Map<Nonsense, number>([
    ['incarnation', 0],
    ['register', 0],
    ['tree', 0],
  ]);
  #asked = 0;
  #askedBefore = 0;
  #sampled = 0;
  #sampledBefore = 0;
  #periodEndsMs = 0;
  #step = 0;
  #untilSample = 0;

  /** By operation and outcome: a closed set, whatever clients send. */
  answered(request: HandledRequest, reply: HandledReply, ms: number): void {
    this.#took(request.type, reply.type === 'failed' ? reply.code : 'ok', ms);
    if (reply.type === 'applied' && request.type === 'put' && request.value !== 'tombstone') {
      this.#written.record(request.value.length);
    }
    if (reply.type === 'rows') this.#deadRows.record(deadRowsIn(reply));
    if (reply.type === 'value') {
      this.#siblings.record(reply.values.length);
      for (const value of reply.values) this.#read.record(value.length);
    }
  }

  /** Refused at once, before anybody looked at what it asks. */
  turnedAway(op: ClientRequest['type'], code: ErrorCode): void {
    this.#took(op, code, 0);
  }

  ignored(what: Nonsense): void {
    this.#nonsense.set(what, this.#nonsense.get(what)! + 1);
  }

  /** How often peers said what cannot be. */
  get nonsense(): ReadonlyMap<Nonsense, number> {
    return this.#nonsense;
  }

  /** A request for `key`, for the list of the keys asked for most. */
  asked(key: Key, nowMs: number): void {
    if (nowMs >= this.#periodEndsMs) this.#turn(nowMs);
    this.#asked += 1;
    if (--this.#untilSample > 0) return;
    // At uneven steps, or clients that ask in turns would be seen with one of their keys only.
    this.#step = (this.#step * 5 + 3) % (2 * KEYS_SAMPLED_OF);
    this.#untilSample = this.#step === 0 ? KEYS_SAMPLED_OF : this.#step;
    this.#sampled += 1;
    this.#keys.touch(key);
  }

  /** Requests of the last one or two minutes, and in a sample of them how often for which key. */
  topKeys(
    many: number,
    nowMs: number,
  ): {
    readonly asked: number;
    /** How many requests there were for each one in the sample. */
    readonly sampledOf: number;
    readonly keys: readonly { readonly key: Key; readonly count: number }[];
  } {
    if (nowMs >= this.#periodEndsMs) this.#turn(nowMs);
    const keys = this.#keys.top(many).map(({ item, count }) => ({ key: item, count }));
    const asked = this.#asked + this.#askedBefore;
    return { asked, sampledOf: asked / Math.max(1, this.#sampled + this.#sampledBefore), keys };
  }

  #took(op: string, outcome: string, ms: number): void {
    let ofOp = this.#durations.get(op);
    if (ofOp === undefined) this.#durations.set(op, (ofOp = new Map()));
    let series = ofOp.get(outcome);
    if (series === undefined) {
      series = { labels: { op, outcome }, buckets: new Buckets(SECONDS) };
      ofOp.set(outcome, series);
    }
    series.buckets.record(ms / 1000);
  }

  #turn(nowMs: number): void {
    // After a silence of a whole period what came before it is old news, too.
    const stale = nowMs >= this.#periodEndsMs + KEYS_PERIOD_MS;
    this.#keys.turn();
    if (stale) this.#keys.turn();
    this.#askedBefore = stale ? 0 : this.#asked;
    this.#sampledBefore = stale ? 0 : this.#sampled;
    this.#asked = 0;
    this.#sampled = 0;
    this.#periodEndsMs = nowMs + KEYS_PERIOD_MS;
  }

  get durations(): readonly Series[] {
    return [...this.#durations.values()].flatMap((ofOp) => [...ofOp.values()]);
  }

  get valueBytes(): readonly Series[] {
    return [
      { labels: { op: 'put' }, buckets: this.#written },
      { labels: { op: 'get' }, buckets: this.#read },
    ];
  }

  get deadRows(): readonly Series[] {
    return [{ labels: {}, buckets: this.#deadRows }];
  }

  get siblings(): readonly Series[] {
    return [{ labels: {}, buckets: this.#siblings }];
  }
}

export type MeteringParts = {
  readonly meters: Meters;
  readonly clock: Clock;
  readonly digest: Digest;
  readonly trace: Trace;
  /** Hears of each answer, and how long it took. */
  readonly answered?: Meters['answered'];
  readonly slowRequestMs: () => number;
  readonly keys: KeyDisplay;
  /** The request that is being answered right now, as `coterie story` names it; its story is kept. */
  readonly named?: () => string | undefined;
};

/** `inner` with every answered request counted, and the slow ones logged. */
export const metered = (inner: ClientHandler, parts: MeteringParts): ClientHandler => {
  const { meters, clock, digest, trace, slowRequestMs, keys } = parts;
  const limited = rateLimited(SLOW_LOGS_PER_SECOND, clock);
  const tell = (request: HandledRequest, reply: HandledReply, ms: number): void =>
    limited((unsaid) => {
      const name = parts.named?.();
      trace.log('warn', 'request.slow', {
        op: request.type,
        ms: Math.round(ms),
        outcome: reply.type === 'failed' ? reply.code : 'ok',
        ...('key' in request ? { key: shownKey(request.key, keys, digest) } : {}),
        ...('group' in request ? { key: shownKey(request.group, keys, digest) } : {}),
        ...(reply.type === 'rows' ? { deadRows: deadRowsIn(reply) } : {}),
        ...(reply.type === 'applied' ? { acks: reply.acks, durable: reply.durable } : {}),
        ...(reply.type === 'failed' ? { details: reply.details } : {}),
        // It may name the key.
        ...(reply.type === 'failed' && keys === 'escaped' ? { reason: reply.message } : {}),
        ...(name === undefined ? {} : { request: name }),
        ...unsaid,
      });
    });
  return {
    welcome: () => inner.welcome(),
    handle: (request, reply, deadline) => {
      const beganMs = clock.monotonicMs();
      if ('key' in request) meters.asked(request.key, beganMs);
      if ('requests' in request) for (const { key } of request.requests) meters.asked(key, beganMs);
      const hear: typeof reply = (whole) => {
        const ms = clock.monotonicMs() - beganMs;
        const [asked, answer] = partOf(request, whole);
        meters.answered(asked, answer, ms);
        parts.answered?.(asked, answer, ms);
        if (ms >= slowRequestMs() || deadRowsIn(answer) >= SLOW_DEAD_ROWS) tell(asked, answer, ms);
        reply(whole);
      };
      inner.handle(request, hear, deadline);
    },
  };
};

const deadRowsIn = (reply: HandledReply): number =>
  reply.type === 'rows' ? (reply.deadRows ?? 0) : 0;

/** One of many is counted as what it is, a get or a put; the whole when it is done. */
const partOf = (
  request: HandledRequest,
  reply: HandledReply,
): readonly [HandledRequest, HandledReply] =>
  reply.type === 'part' && 'requests' in request
    ? [request.requests[reply.index]!, reply.answer]
    : [request, reply];
