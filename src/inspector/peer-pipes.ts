/** Links to other nodes as a worse network would carry them: frames vanish, or arrive late. */
import type { Clock } from '../ports/clock.ts';
import type { Connection, ConnectionEvents, Links } from '../ports/links.ts';
import { decodePeerFrame } from '../wire/peer-codec.ts';

export type Network = {
  readonly clock: Clock;
  /** Whether frames from and to `peer` vanish. */
  readonly isCut?: (peer: string) => boolean;
  /** How long frames from `peer` are held back. They keep their order, and greetings pass at once. */
  readonly delayMsOf?: (peer: string) => number;
};

/** `links`, whose connections to peers go through `network`. Those of clients are left alone. */
export const pipedLinks = (links: Links, network: Network): Links => {
  const delaying = new Set<Pipe>();
  let isClosed = false;
  const delayMsOf = (peer: string): number => (isClosed ? 0 : (network.delayMsOf?.(peer) ?? 0));
  const newPipe = (): Pipe => new Pipe({ ...network, delayMsOf }, delaying);
  return {
    dial: (address, purpose, events) => {
      if (purpose !== 'peer') return links.dial(address, purpose, events);
      const pipe = newPipe();
      return pipe.between(links.dial(address, purpose, pipe.heard(events)));
    },
    listen: (accept) =>
      links.listen((connection, purpose) => {
        if (purpose !== 'peer') return accept(connection, purpose);
        const pipe = newPipe();
        return pipe.heard(accept(pipe.between(connection), purpose));
      }),
    close: (done) => {
      isClosed = true;
      for (const pipe of delaying) pipe.abandon();
      links.close(done);
    },
  };
};

type Arrival = { readonly dueMs: number; readonly deliver: () => void };

/** One connection, whose peer is known once it has said hello. */
class Pipe {
  readonly #network: Network;
  /** The pipes that hold something back. */
  readonly #delaying: Set<Pipe>;
  readonly #arrivals: Arrival[] = [];
  #peer: string | undefined;
  #isGreeted = false;
  #isTerminated = false;

  constructor(network: Network, delaying: Set<Pipe>) {
    this.#network = network;
    this.#delaying = delaying;
  }

  between(connection: Connection): Connection {
    return {
      remote: connection.remote,
      // Known only after the handshake.
      get names() {
        return connection.names;
      },
      get distrust() {
        return connection.distrust;
      },
      send: (frame) => {
        if (!this.#isCut()) connection.send(frame);
      },
      greeted: () => {
        this.#isGreeted = true;
        connection.greeted();
      },
      bufferedBytes: () => connection.bufferedBytes(),
      partBytes: () => (this.#isCut() ? 0 : (connection.partBytes?.() ?? 0)),
      close: (code, reason) => connection.close(code, reason),
      terminate: () => {
        this.#isTerminated = true;
        connection.terminate();
      },
    };
  }

  heard(events: ConnectionEvents): ConnectionEvents {
    return {
      opened: () => events.opened(),
      received: (frame) => {
        this.#peer ??= senderOf(frame);
        if (this.#isCut()) return;
        if (!this.#isDelayed()) return events.received(frame);
        const copy = new Uint8Array(frame);
        this.#delay(() => {
          if (!this.#isTerminated) events.received(copy);
        });
      },
      closed: (code, reason) => {
        if (this.#isDelayed()) this.#delay(() => events.closed(code, reason));
        else events.closed(code, reason);
      },
    };
  }

  /** Drops the frames that are held back, and tells at once if the connection has closed. */
  abandon(): void {
    this.#isTerminated = true;
    this.#deliverUntil(Infinity);
  }

  #isCut(): boolean {
    return this.#peer !== undefined && this.#network.isCut?.(this.#peer) === true;
  }

  #delayMs(): number {
    if (this.#peer === undefined || !this.#isGreeted) return 0;
    return this.#network.delayMsOf?.(this.#peer) ?? 0;
  }

  #isDelayed(): boolean {
    return this.#arrivals.length > 0 || this.#delayMs() > 0;
  }

  #delay(deliver: () => void): void {
    const { clock } = this.#network;
    const delayMs = this.#delayMs();
    const dueMs = clock.monotonicMs() + delayMs;
    this.#arrivals.push({ dueMs, deliver });
    this.#delaying.add(this);
    clock.setTimeout(() => this.#deliverUntil(dueMs), delayMs);
  }

  #deliverUntil(timeMs: number): void {
    while (this.#arrivals.length > 0 && this.#arrivals[0]!.dueMs <= timeMs) {
      this.#arrivals.shift()!.deliver();
    }
    if (this.#arrivals.length === 0) this.#delaying.delete(this);
  }
}

/** The node that says hello in `frame`. */
const senderOf = (frame: Uint8Array): string | undefined => {
  try {
    const hello = decodePeerFrame(frame).find(({ type }) => type === 'hello');
    return hello?.type === 'hello' ? hello.node : undefined;
  } catch {
    // Malformed frames are refused further up.
    return undefined;
  }
};
