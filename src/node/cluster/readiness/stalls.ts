/**
 * Detects that this process has stalled (RULES A17). Requests that clients sent during the stall
 * are still in the sockets, and those clients may have timed out and written elsewhere.
 */
import type { DeadlineClock } from '../../../core/base/deadline.ts';
import type { Timer } from '../../../ports/clock.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { Deadlines } from '../peers/deadlines.ts';

type Dependencies = Pick<NodeBasics, 'config' | 'clock' | 'state' | 'trace' | 'tell' | 'events'> & {
  readonly deadlines: Pick<Deadlines, 'nowMs'>;
};

/** After a stall, the sockets count as drained once this many short timers have run in a row. */
const CATCH_UP = { turns: 20, turnMs: 5 } as const;
/** `look` runs on every detector tick, so a gap of two ticks between calls proves a stall. */
const GAP_TICKS_MIN = 2;

type Gap = { readonly ms: number; readonly untilTurn: number };

export class Stalls implements DeadlineClock {
  readonly #dependencies: Dependencies;
  #lookedAtMs = Infinity;
  #count = 0;
  /** The gaps from which the sockets may still hold input, oldest first. */
  #gaps: readonly Gap[] = [];
  #turn = 0;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** Call at least once in `detectorTickMs`. */
  look(): void {
    const { config, deadlines, events, trace, tell } = this.#dependencies;
    const nowMs = deadlines.nowMs();
    const ms = nowMs - this.#lookedAtMs;
    this.#lookedAtMs = nowMs;
    if (ms < Math.min(GAP_TICKS_MIN * config.detectorTickMs, this.#stallMs)) return;
    this.#gaps = [...this.#gaps, { ms, untilTurn: this.#turn + CATCH_UP.turns }];
    if (this.#timer === undefined && !this.#isClosed) this.#awaitTurn();
    if (ms >= config.suspicion.downAfterMs && !this.#isClosed) events.resumed();
    if (ms < this.#stallMs) return;
    // A stopped node no longer calls `look` regularly, so a gap then proves no stall.
    if (!this.#isClosed) trace.log('warn', 'node.stalled', { ms: Math.round(ms) });
    this.#count += 1;
    tell('readiness', { type: 'node.stalled' });
  }

  nowMs(): number {
    return this.#dependencies.deadlines.nowMs();
  }

  stalls(): number {
    // Regular calls of `look` start after the node's first commit, which may wait long for a
    // thread.
    if (this.#lookedAtMs < Infinity || this.#dependencies.state() !== 'joining') this.look();
    return this.#count;
  }

  isCatchingUp(): boolean {
    return this.gapMs() >= this.#stallMs;
  }

  gapMs(): number {
    let longestMs = 0;
    for (const { ms } of this.#gaps) longestMs = Math.max(longestMs, ms);
    return longestMs;
  }

  close(): void {
    this.#isClosed = true;
    if (this.#timer !== undefined) this.#dependencies.clock.clearTimeout(this.#timer);
  }

  /** After a gap of this length, peers may have taken the node for down. */
  get #stallMs(): number {
    const { config } = this.#dependencies;
    return config.detectorTickMs + config.suspicion.downAfterMs;
  }

  #awaitTurn(): void {
    this.#timer = this.#dependencies.clock.setTimeout(() => {
      this.#timer = undefined;
      this.#turn += 1;
      this.#gaps = this.#gaps.filter(({ untilTurn }) => untilTurn > this.#turn);
      if (this.#gaps.length > 0) this.#awaitTurn();
    }, CATCH_UP.turnMs);
  }
}
