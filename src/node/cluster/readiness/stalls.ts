/**
 * Notices that this process has stood still (RULES A17). What clients sent meanwhile is still in
 * the sockets, and they may have given it up and written elsewhere.
 */
import type { DeadlineClock } from '../../../core/base/deadline.ts';
import type { Timer } from '../../../ports/clock.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { Deadlines } from '../peers/deadlines.ts';

type Dependencies = Pick<NodeBasics, 'config' | 'clock' | 'state' | 'trace' | 'tell'> & {
  readonly deadlines: Pick<Deadlines, 'nowMs'>;
};

/** After a stall, the sockets count as read once so many short timers have run one after another. */
const CATCH_UP = { turns: 20, turnMs: 5 } as const;

export class Stalls implements DeadlineClock {
  readonly #dependencies: Dependencies;
  #lookedAtMs = Infinity;
  #count = 0;
  #turnsLeft = 0;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** Call at least once in `detectorTickMs`. */
  look(): void {
    const { config, deadlines, trace, tell } = this.#dependencies;
    const nowMs = deadlines.nowMs();
    const ms = nowMs - this.#lookedAtMs;
    this.#lookedAtMs = nowMs;
    if (ms < config.detectorTickMs + config.suspicion.downAfterMs) return;
    // Nobody calls this regularly once the node has stopped.
    if (!this.#isClosed) trace.log('warn', 'node.stalled', { ms: Math.round(ms) });
    this.#count += 1;
    this.#turnsLeft = CATCH_UP.turns;
    if (this.#timer === undefined && !this.#isClosed) this.#awaitTurn();
    tell('readiness', { type: 'node.stalled' });
  }

  nowMs(): number {
    return this.#dependencies.deadlines.nowMs();
  }

  stalls(): number {
    // The regular looks begin after the node's first commit, which may wait long for a thread.
    if (this.#lookedAtMs < Infinity || this.#dependencies.state() !== 'joining') this.look();
    return this.#count;
  }

  isCatchingUp(): boolean {
    return this.#turnsLeft > 0;
  }

  close(): void {
    this.#isClosed = true;
    if (this.#timer !== undefined) this.#dependencies.clock.clearTimeout(this.#timer);
  }

  #awaitTurn(): void {
    this.#timer = this.#dependencies.clock.setTimeout(() => {
      this.#timer = undefined;
      if (--this.#turnsLeft > 0) this.#awaitTurn();
    }, CATCH_UP.turnMs);
  }
}
