/**
 * Accepts a forwarded request only before its begin-by time (RULES A17), and only once, so that a
 * duplicate cannot apply a request that was refused.
 */
import type { Deadline } from '../../../core/base/deadline.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import { LastSeen } from '../../../core/collections/last-seen.ts';
import type { Late, RequestId } from '../../../wire/peer-messages.ts';
import type { Deadlines } from '../../cluster/peers/deadlines.ts';

type Forwarded = {
  readonly request: RequestId;
  /** Increases with each submission of a request that may be accepted several times. */
  readonly submission?: number;
  readonly beginByMs?: number | undefined;
};

/** A duplicate arrives soon after its original, so this many are enough. */
const TAKEN_MAX = 8192;
/** Above the number of times that one request is submitted within the longest timeout. */
const SUBMISSIONS_MAX = 2 ** 18;

const numberOf = ({ request, submission = 0 }: Forwarded): number =>
  submission === 0 ? request : -(request * SUBMISSIONS_MAX + submission);

export class ForwardedRequests {
  readonly #deadlines: Deadlines;
  readonly #taken = new LastSeen<NodeId>(TAKEN_MAX);
  /** The deadlines of unanswered puts, by sender and request. */
  readonly #open = new Map<string, Deadline>();

  constructor(deadlines: Deadlines) {
    this.#deadlines = deadlines;
  }

  take(from: NodeId, message: Forwarded, reply: (late: Late) => void): boolean {
    if (this.#taken.seen(from, numberOf(message))) return false;
    if (!this.#deadlines.hasPassed(message.beginByMs)) return true;
    reply(this.giveBack(from, message));
    return false;
  }

  /** Lets the sender of a put withdraw it, until the returned function is called. */
  open(from: NodeId, request: RequestId, deadline: Deadline): () => void {
    const name = `${request} ${from}`;
    this.#open.set(name, deadline);
    return () => void this.#open.delete(name);
  }

  /** Keeps a put from beginning, even if it has not been taken yet (RULES T11). */
  withdraw(from: NodeId, request: RequestId): void {
    this.#taken.seen(from, request);
    this.#open.get(`${request} ${from}`)?.abandonIn(0);
  }

  /**
   * Forgets a request that could not begin in time, and returns the reply that asks for a resend.
   */
  giveBack(from: NodeId, message: Forwarded): Late {
    this.#taken.forget(from, numberOf(message));
    return { type: 'late', request: message.request, clockMs: this.#deadlines.nowMs() };
  }
}
