/**
 * Starts the coordinators of one kind of request, remembers who waits for each, and passes on its
 * first reply. Replies go by way of the nursery, so that the inspector and the log see them.
 */
import { NumberMap } from '../../../core/collections/number-map.ts';
import type { FailedReply, RequestId } from '../../../wire/peer-messages.ts';
import type { Birth, Nursery } from './nursery.ts';
import { crashed, overloaded } from './refusals.ts';

export type Start<Reply> = Pick<Birth, 'logic' | 'members' | 'stages'> & {
  readonly inputOf: (request: RequestId) => object;
  readonly hear: (reply: Reply | FailedReply) => void;
  /** What is known of the write if the coordinator crashes. */
  readonly outcome: 'refused' | 'unknown';
  /** The reply if the node has no room for a coordinator; by default OVERLOADED, and refused. */
  readonly whenFull?: (() => FailedReply) | undefined;
};

export class Replies<Reply extends object> {
  readonly #nursery: Nursery;
  readonly #release: ((request: RequestId) => void) | undefined;
  readonly #waiting = new NumberMap<Start<Reply>['hear']>();

  /** `release` drops what is kept for a request until its reply, however that comes about. */
  constructor(nursery: Nursery, release?: (request: RequestId) => void) {
    this.#nursery = nursery;
    this.#release = release;
  }

  /** Requests that are not answered yet. */
  get size(): number {
    return this.#waiting.size;
  }

  /** Admits one more request, numbers it and starts its coordinator. `hear` is called once. */
  start({ logic, members, stages, inputOf, hear, outcome, whenFull }: Start<Reply>): void {
    const nursery = this.#nursery;
    if (nursery.isFull) return hear(whenFull?.() ?? overloaded(nursery.alive));
    const request = nursery.nextRequest();
    this.#waiting.set(request, hear);
    const onCrash = (): void => this.answer(request, crashed(outcome));
    nursery.bear(request, { logic, input: inputOf(request), members, stages, onCrash });
  }

  isExpected(request: RequestId): boolean {
    return this.#waiting.has(request);
  }

  /** Passes on the reply to `request`; a second one is dropped. */
  answer(request: RequestId, reply: Reply | FailedReply): void {
    this.#nursery.answer(request, reply, () => {
      this.#release?.(request);
      this.#waiting.get(request)?.(reply);
      this.#waiting.delete(request);
    });
  }
}
