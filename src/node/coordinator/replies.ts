/**
 * Remembers who waits for the reply of each coordinator, and passes on the first one. Replies go by
 * way of the nursery, so that the inspector and the log see them.
 */
import { NumberMap } from '../../core/collections/number-map.ts';
import type { RequestId } from '../../wire/peer-messages.ts';
import type { Nursery } from './nursery.ts';

export class Replies<Reply extends object> {
  readonly #nursery: Nursery;
  readonly #waiting = new NumberMap<(reply: Reply) => void>();

  constructor(nursery: Nursery) {
    this.#nursery = nursery;
  }

  /** Requests that are not answered yet. */
  get size(): number {
    return this.#waiting.size;
  }

  /** Numbers one more request, whose reply goes to `hear`. */
  expect(hear: (reply: Reply) => void): RequestId {
    const request = this.#nursery.nextRequest();
    this.#waiting.set(request, hear);
    return request;
  }

  isExpected(request: RequestId): boolean {
    return this.#waiting.has(request);
  }

  /** Passes on the reply to `request`; a second one is dropped. */
  answer(request: RequestId, reply: Reply): void {
    this.#nursery.answer(request, reply, this.#waiting.get(request));
    this.#waiting.delete(request);
  }
}
