/** A watch that is open on a connection: it asks for each batch, and hears it (protocol.md). */
import type { ChangesReply, OpenWatch } from '../../wire/client-messages.ts';
import type { FailedReply } from '../../wire/peer-messages.ts';

type Reply = ChangesReply | FailedReply;

export class RemoteWatch implements OpenWatch {
  readonly #send: (type: 'more' | 'cancel') => void;
  #hear: ((reply: Reply) => void) | undefined;
  /** A watch may end while no batch is asked for. */
  #failure: FailedReply | undefined;

  constructor(send: (type: 'more' | 'cancel') => void) {
    this.#send = send;
  }

  next(hear: (reply: Reply) => void): void {
    if (this.#failure !== undefined) return hear(this.#failure);
    this.#hear = hear;
    this.#send('more');
  }

  cancel(): void {
    this.#hear = undefined;
    if (this.#failure === undefined) this.#send('cancel');
  }

  heard(reply: Reply): void {
    const hear = this.#hear;
    this.#hear = undefined;
    if (reply.type === 'failed') this.#failure = reply;
    hear?.(reply);
  }
}
