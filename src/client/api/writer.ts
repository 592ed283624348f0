/** Writes of one client: each put keeps its id and time through all tries (RULES A7, A8). */
import { CoterieError } from '../../core/base/errors.ts';
import { hexOf, putId } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { knob } from '../../core/base/knobs.ts';
import type { PutRequest } from '../../wire/client-messages.ts';
import { contextsOf, textOfContext } from '../calls/inputs.ts';
import type { Applied, PutOptions, WriteOptions } from '../calls/options.ts';
import type { Answered } from '../transport/operation.ts';
import type { BuildRequest, Executor, Timed } from './executor.ts';
import { expected, modeOf, timesOf } from './requests.ts';
import type { KeptExpiry, NewPut } from './requests.ts';
import type { Session } from './session.ts';
import { ranked } from './stamps.ts';
import type { Stamps } from './stamps.ts';

/** Set by a writer whose readers ignore a stale sibling. Programs cannot give it as an option. */
type Hedgeable = { readonly isHedgeable?: boolean };

/** Set by a writer that has another write to try if this one is refused for lack of a quorum. */
type Tentative = { readonly isTentative?: boolean };

const HEDGED_BYTES_MAX = knob('hedging.putBytes', 16 * 1024, [1]);

export class Writer {
  readonly #executor: Executor;
  readonly #session: Session | undefined;
  readonly #stamps: Stamps;

  constructor(executor: Executor, session: Session | undefined) {
    this.#executor = executor;
    this.#session = session;
    this.#stamps = executor.stamps;
  }

  nowMs(): number {
    return this.#stamps.nowMs();
  }

  async write(
    key: Key,
    value: Uint8Array | 'tombstone',
    options: Timed<WriteOptions & KeptExpiry & Hedgeable & Tentative>,
  ): Promise<Applied> {
    return this.put(this.newPut(key, value, options), options);
  }

  /** `earlier`: how a try before this one failed. */
  async put(
    put: NewPut,
    options: Timed<PutOptions & Hedgeable & Tentative>,
    earlier?: CoterieError,
  ): Promise<Applied> {
    try {
      return await this.#send(put, options, earlier);
    } catch (error) {
      if (!(error instanceof CoterieError) || error.outcome !== 'refused') throw error;
      const { now } = error.details;
      if (typeof now !== 'number') throw error;
      // Our clock may have been set since a node last told the time.
      this.#stamps.heard(now);
      if (options.writtenAtMs !== undefined) throw error;
      const { key, value, contexts } = put;
      return this.#send(this.newPut(key, value, { ...options, context: contexts }), options);
    }
  }

  /** A put as all its tries repeat it: one id, one time. */
  newPut(key: Key, value: Uint8Array | 'tombstone', options: WriteOptions): NewPut {
    const { context, w, dw, strict = false, lastWriteWins, traceparent } = options;
    const { ifAbsent, ifContext, scope } = options;
    this.#executor.noteQuorum(w);
    const put: NewPut = {
      type: 'put',
      key,
      value,
      contexts: contextsOf(context),
      putId: putId(hexOf(this.#executor.random.bytes(8))),
      strict,
      mode: modeOf(lastWriteWins),
      onlyIf: ifAbsent ? 'absent' : ifContext ? 'seen' : undefined,
      w,
      dw,
      scope,
      traceparent: traceparent ?? undefined,
      ...timesOf(options, 0),
    };
    this.#stamps.defer(put, ({ atMs, rank }) => {
      Object.assign(put, timesOf(options, atMs));
      // A strong key needs the true time to recognise a repeat (S5), and orders no write by it.
      if (this.#executor.isStrong(key)) Object.assign(put, { writtenAt: atMs });
      if (rank > 0) Object.assign(put, { putId: ranked(put.putId, rank) });
    });
    return put;
  }

  /** Makes one try of a put. Its time is set only now, when a node has told us what time it is. */
  tryOf(put: NewPut, timeoutMs: number, attempt: number): PutRequest {
    this.#stamps.stampAll();
    return { timeoutMs, attempt, ...put };
  }

  async #send(
    put: NewPut,
    options: Timed<PutOptions & Hedgeable & Tentative>,
    earlier?: CoterieError,
  ): Promise<Applied> {
    const build: BuildRequest = (timeoutMs, attempt) => this.tryOf(put, timeoutMs, attempt);
    try {
      const mayHedge = options.isHedgeable === true && put.value.length <= HEDGED_BYTES_MAX.value;
      const hedging = this.#executor.hedgingOf(put, mayHedge);
      const usual = { key: put.key, earlier, writes: [put.key], hedging };
      const more = options.isTentative === true ? { quorumRetriesMax: 0, ...usual } : usual;
      return this.applied(put, await this.#executor.run(build, options, more));
    } finally {
      this.#stamps.forget(put);
    }
  }

  /** The result of a put. The session remembers it, so that later reads include it. */
  applied(put: NewPut, reply: Answered): Applied {
    const { acks, durable, context, version } = expected(reply, 'applied');
    this.#session?.wrote(put, context, this.#executor.clock.monotonicMs());
    return {
      outcome: 'applied',
      acks,
      durable,
      context,
      contextText: textOfContext(context),
      ...(version !== undefined && { version }),
    };
  }
}
