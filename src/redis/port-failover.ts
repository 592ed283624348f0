/**
 * Closes the Redis connections of a node that has stopped being writable, so that Sentinel clients
 * look for another node (RULES D7).
 *
 *   writable ──▶ not writable for the grace period ──▶ each input ends, at a pause or soon
 *      ▲───────────────────── writable again, at any point ──────────────────────┘
 */
import { knob } from '../core/base/knobs.ts';
import type { Capability } from '../node/runtime/capability/capability.ts';
import type { Clock } from '../ports/clock.ts';
import type { RedisServer } from './commands/plan.ts';
import { LOOK_MS, PAUSE_WAIT_MS } from './port-stop.ts';
import type { Session } from './session.ts';

type Parts = Pick<RedisServer, 'node' | 'sentinel' | 'trace'> & { readonly clock: Clock };

/** Peers that are back within this time move no client. */
const GRACE_MS = knob('redis.failoverGraceMs', 1000, [0, 100]);

export class PortFailover implements Capability {
  readonly #parts: Parts;
  readonly #sessions: ReadonlySet<Session>;
  /** A node that has never been writable has no Sentinel clients, so it starts as `closed`. */
  #state: 'writable' | 'waiting' | 'closing' | 'closed' = 'closed';
  #count = 0;

  constructor(parts: Parts, sessions: ReadonlySet<Session>) {
    this.#parts = parts;
    this.#sessions = sessions;
  }

  /** How often the node has closed its connections. */
  get count(): number {
    return this.#count;
  }

  /** Notices a change of writability. */
  readonly review = (): void => {
    if (this.#parts.sentinel === undefined) return;
    const isWritable = this.#parts.node.isWritable();
    if (this.#state === 'closed' && isWritable) this.#state = 'writable';
    else if (this.#state === 'writable' && !isWritable) {
      this.#state = 'waiting';
      this.#look(0);
    }
  };

  readonly on = { healthChanged: this.review, housekeeping: this.review };

  /** `ms` adds up the planned delays of the looks, so a stall of this node does not count. */
  #look(ms: number): void {
    const { clock, node } = this.#parts;
    // A node that stops closes its connections by itself.
    if (node.state() === 'draining' || node.state() === 'stopped') this.#state = 'closed';
    else if (node.isWritable()) this.#state = 'writable';
    else {
      if (ms >= GRACE_MS.value) this.#endInputs(ms >= GRACE_MS.value + PAUSE_WAIT_MS.value);
      if (this.#state !== 'closed') clock.setTimeout(() => this.#look(ms + LOOK_MS), LOOK_MS);
    }
  }

  #endInputs(isLate: boolean): void {
    if (this.#state === 'waiting') {
      this.#count += 1;
      this.#parts.trace.log('info', 'redis.failover', { connections: this.#sessions.size });
    }
    for (const session of this.#sessions) if (isLate || session.hasPaused()) session.endInput();
    this.#state = isLate ? 'closed' : 'closing';
  }
}
