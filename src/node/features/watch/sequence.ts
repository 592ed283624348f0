/** The numbers of the messages that one side of a session has sent and heard (RULES W2). */
export class Sequence {
  #sent = 0;
  #heard = 0;

  /** The number of the next message to send, from 1. */
  next(): number {
    return ++this.#sent;
  }

  hear(sequence: number): 'next' | 'duplicate' | 'gap' {
    if (sequence <= this.#heard) return 'duplicate';
    if (sequence > this.#heard + 1) return 'gap';
    this.#heard = sequence;
    return 'next';
  }
}
