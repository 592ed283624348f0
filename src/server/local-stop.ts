/** Stops a node after the calls that its in-process clients have begun (RULES D6). */
import { systemClock } from '../adapters/system-clock.ts';
import { CallGate } from '../client/api/call-gate.ts';
import type { Node } from '../node/node.ts';
import type { Config } from '../node/runtime/config/config.ts';
import type { Timer } from '../ports/clock.ts';
import { servingMsOf } from '../redis/port-stop.ts';

export class LocalStop {
  readonly gate: CallGate = new CallGate();
  /** Whether the node takes no more requests, even of calls that began in time. */
  isRefusing = false;
  readonly #node: Node;
  readonly #config: Config;
  /** It is set while the stop waits for calls. */
  #timer: Timer | undefined;
  #next: (() => void) | undefined;

  /** Make it after the Redis port, whose drain then overlaps with this wait. */
  constructor(node: Node, config: Config) {
    this.#node = node;
    this.#config = config;
    const stopping = (): void => {
      this.isRefusing = true;
      this.#endWait();
    };
    node.extend({ beforeDrain: (done) => this.#afterCalls(done), on: { stopping } });
  }

  stop(done: () => void): void {
    const node = this.#node;
    if (!this.isRefusing)
      this.#timer = systemClock.setTimeout(this.#endWait, servingMsOf(this.#config));
    this.gate.close(this.#endWait);
    // A node that has only just started would never serve once it is told to stop.
    if (node.state === 'joining') this.#afterCalls(() => node.stop(done));
    else node.stop(done);
  }

  #afterCalls(next: () => void): void {
    if (this.#timer === undefined) next();
    else this.#next = next;
  }

  readonly #endWait = (): void => {
    if (this.#timer !== undefined) systemClock.clearTimeout(this.#timer);
    if (this.#next !== undefined) systemClock.endOfTurn(this.#next);
    this.#timer = this.#next = undefined;
  };
}
