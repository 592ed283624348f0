/**
 * Delays a connection's large answers to hedged gets (RULES D8). A large get is often hedged only
 * because its first answer is still in transit. The client then cancels the hedge during the delay,
 * and does not download the value twice.
 */
import type { Deadline } from '../../../core/base/deadline.ts';
import { knob } from '../../../core/base/knobs.ts';
import type { Clock, Timer } from '../../../ports/clock.ts';
import type { HandledRequest, ServerReply } from '../../../wire/client-messages.ts';
import type { FlowControl } from '../../requests/memory/flow-control.ts';
import { bytesOfReply } from './reply-bytes.ts';

/** An answer up to this size costs less than its delay would. */
const UNDELAYED_BYTES = knob('hedging.undelayedBytes', 16 * 1024, [1]);
/** The delay is the transfer time at 64 Mbit/s. */
const BYTES_PER_MS = 8000;
const DELAY_MS_MAX = knob('hedging.answerDelayMs', 250, [1]);

type Held = { readonly bytes: number; readonly timer: Timer; readonly send: () => void };

export class HedgedAnswers {
  readonly #clock: Clock;
  readonly #flow: FlowControl;
  readonly #held = new Map<HandledRequest, Held>();

  constructor(clock: Clock, flow: FlowControl) {
    this.#clock = clock;
    this.#flow = flow;
  }

  /** Returns true if `reply` is delayed. `send` is then called once, later. */
  delay(
    request: HandledRequest,
    reply: ServerReply,
    deadline: Deadline,
    send: () => void,
  ): boolean {
    const bytes = reply.type === 'value' ? bytesOfReply(reply) : 0;
    if (bytes <= UNDELAYED_BYTES.value || !this.#flow.mayDelayReply(bytes)) return false;
    const delayMs = Math.min(bytes / BYTES_PER_MS, DELAY_MS_MAX.value, deadline.leftMs / 2);
    const timer = this.#clock.setTimeout(() => this.end(request), Math.ceil(delayMs));
    this.#held.set(request, { bytes, timer, send });
    this.#flow.holdReply(bytes);
    return true;
  }

  /** Ends the delay of `request`, if any. `send` also frees what a cancelled request holds. */
  end(request: HandledRequest): void {
    const held = this.#held.get(request);
    if (held === undefined) return;
    this.#held.delete(request);
    this.#clock.clearTimeout(held.timer);
    this.#flow.holdReply(-held.bytes);
    this.#flow.guard(held.send);
  }

  close(): void {
    for (const request of this.#held.keys()) this.end(request);
  }
}
