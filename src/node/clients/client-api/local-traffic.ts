/**
 * Lists in-process clients among the connections. A program may make one for each request and never
 * close it, so clients of the same name share a row, which is dropped when it has been idle.
 */
import type { Clock } from '../../../ports/clock.ts';
import { Traffic, shownName } from './connections.ts';
import type { ClientIdentity, Connected } from './connections.ts';

const IDLE_MS = 60_000;
/** Further names share one row. */
const NAMES_MAX = 100;

export const localIdentity = (name: string): ClientIdentity => ({
  port: 'local',
  address: 'in-process',
  name: shownName(name),
});

const OTHERS = localIdentity('(others)');

type Row = Connected & { usedAtMs: number };

export class LocalTraffic {
  readonly #clock: Clock;
  readonly #listed: Set<Connected>;
  readonly #rows = new Map<string, Row>();

  constructor(clock: Clock, listed: Set<Connected>) {
    this.#clock = clock;
    this.#listed = listed;
  }

  /** Returns the counters for a request that begins now. */
  of(identity: ClientIdentity): Traffic {
    const fits = this.#rows.size < NAMES_MAX || this.#rows.has(identity.name);
    const shown = fits ? identity : OTHERS;
    const row = this.#rows.get(shown.name) ?? this.#add(shown);
    row.usedAtMs = this.#clock.monotonicMs();
    return row.traffic;
  }

  forgetIdle(): void {
    for (const [name, row] of this.#rows) {
      if (this.#clock.monotonicMs() - row.usedAtMs < IDLE_MS) continue;
      this.#rows.delete(name);
      this.#listed.delete(row);
    }
  }

  #add(identity: ClientIdentity): Row {
    const row = { identity, traffic: new Traffic(this.#clock), usedAtMs: 0 };
    this.#rows.set(identity.name, row);
    this.#listed.add(row);
    return row;
  }
}
