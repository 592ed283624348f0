/**
 * Reads of one client. In a session, an answer behind what the client has seen is not returned: the
 * client has the owners repaired and asks again, until the deadline.
 */
import { CoterieError } from '../../core/base/errors.ts';
import type { Key } from '../../core/base/ids.ts';
import type { Degradation } from '../../core/quorum/read-tally.ts';
import type { GetOptions } from '../calls/options.ts';
import { Values } from '../calls/values.ts';
import { jitteredMs } from '../transport/operation.ts';
import type { Executor, Timed } from './executor.ts';
import { pause } from './pause.ts';
import { expected, newGet } from './requests.ts';
import type { NewGet } from './requests.ts';
import type { Session } from './session.ts';

export class Reader {
  readonly #executor: Executor;
  readonly #session: Session | undefined;

  constructor(executor: Executor, session: Session | undefined) {
    this.#executor = executor;
    this.#session = session;
  }

  /** A get as all its tries repeat it. In a session it never degrades. */
  newGet(key: Key, options: GetOptions, downTo: Degradation | undefined): NewGet {
    return newGet(key, options, this.#session === undefined ? downTo : undefined);
  }

  /** `earlier`: how a try before this read failed. */
  async read(
    get: NewGet,
    options: Timed,
    earlier?: CoterieError,
    writes?: readonly Key[],
  ): Promise<Values> {
    const { key } = get;
    const hedging = this.#executor.hedgingOf(get, true);
    for (let round = 1; ; round++) {
      const reply = await this.#executor.run(
        (timeoutMs) => ({ timeoutMs, ...get }),
        options,
        round === 1 ? { key, earlier, writes, hedging } : { key, hedging },
      );
      const values = new Values(expected(reply, 'value'), key);
      if (this.notice(key, values) === 'fresh') return values;
      await this.#catchUp(key, options, round);
    }
  }

  /** Reads what a write is to replace. If this fails nothing was written, whatever the code says. */
  async readFirst(key: Key, options: Timed<GetOptions>, downTo?: Degradation): Promise<Values> {
    try {
      // Near caches take this as part of the write, which may end here.
      return await this.read(this.newGet(key, options, downTo), options, undefined, [key]);
    } catch (error) {
      if (!(error instanceof CoterieError) || error.outcome === 'refused') throw error;
      const { code, message, details } = error;
      throw new CoterieError(code, message, { ...details, outcome: 'refused' }, error.cause);
    }
  }

  /** Whether a read may be returned; if so, the session remembers it. */
  notice(key: Key, { context, values, content, version }: Values): 'fresh' | 'stale' {
    const nowMs = this.#executor.clock.monotonicMs();
    const shown = content === undefined ? values.length : 1;
    // A get of a strong key is never behind.
    if (version === undefined && this.#session?.isStale(key, context, shown, nowMs) === true)
      return 'stale';
    this.#session?.saw(key, context, shown, nowMs);
    return 'fresh';
  }

  /** Has the owners repaired after a stale answer, and pauses before the next read. */
  async #catchUp(key: Key, options: Timed, round: number): Promise<void> {
    const { clock, random, events } = this.#executor;
    events.emit({ type: 'retrying', attempt: round, code: 'STALE_READ' });
    await this.#executor
      .run((timeoutMs) => ({ type: 'repair', key, timeoutMs }), options, { tries: 'one' })
      .catch((error: unknown) => {
        if (error instanceof CoterieError && error.code === 'CANCELLED') throw error;
      });
    const pauseMs = jitteredMs(random, round);
    if (clock.monotonicMs() + pauseMs >= options.deadlineMs) {
      const message =
        'no reachable node has caught up with what this client has already read or written';
      throw new CoterieError('STALE_READ', message, { attempts: round });
    }
    await pause(clock, pauseMs, options.signal);
  }
}
