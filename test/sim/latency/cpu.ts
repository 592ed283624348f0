/**
 * Charges a simulated node for its work. All that the node does at one instant is one iteration of
 * its event loop, and it then stands still for the cost. So its timers are late under load, which is
 * what its flow control reacts to.
 */
import type { NodeParts } from '../../../src/node/compose/node-parts.ts';
import type { Connection, ConnectionEvents, LinkPurpose, Links } from '../../../src/ports/links.ts';
import type { WorldClock } from '../../../src/sim/runtime/clock.ts';
import type { Host } from '../../../src/sim/world/world.ts';
import { decodePeerFrame } from '../../../src/wire/peer-codec.ts';
import { decodeServerReply } from '../../../src/wire/reply-codec.ts';

/** These costs are assumed, not measured. The sender and the receiver of a peer frame both pay. */
const COST_MS = {
  /** Any request of a client, even one that is refused. */
  request: 0.04,
  /** In addition, for a request that is served. */
  read: 0.06,
  write: 0.3,
  /** For each key of a read of many that needs no get of its own. */
  keyAmongMany: 0.02,
  peerFrame: 0.04,
  peerMessage: 0.03,
  commit: 0.2,
} as const;

/** Work within this time is one iteration. The network delivers held frames just after a pause. */
const ITERATION_MS = 0.01;

export class Cpu {
  readonly #clock: WorldClock;
  readonly #host: Host;
  readonly #slowdown: number;
  #owedMs = 0;
  #busyMs = 0;
  #meteredMs = 0;

  /** All costs are multiplied by `slowdown`. */
  constructor(clock: WorldClock, host: Host, slowdown: number) {
    this.#clock = clock;
    this.#host = host;
    this.#slowdown = slowdown;
  }

  /** Through these the node measures its own load. */
  readonly meters: Pick<NodeParts, 'busyMs' | 'processMeter'> = {
    busyMs: () => this.#busyMs,
    processMeter: {
      take: () => {
        const cpuMs = this.#busyMs - this.#meteredMs;
        this.#meteredMs = this.#busyMs;
        return { cpuMs, delayMs: this.#host.clock.meter.take().delayMs };
      },
      close: () => undefined,
    },
  };

  charge(work: keyof typeof COST_MS, count = 1): void {
    if (count === 0) return;
    if (this.#owedMs === 0) this.#clock.schedule(this.#pay, ITERATION_MS);
    this.#owedMs += COST_MS[work] * count * this.#slowdown;
  }

  /** Returns the same links, but each of their frames is charged for. */
  charging(links: Links): Links {
    return {
      ...links,
      dial: (address, purpose, events) =>
        this.#sending(links.dial(address, purpose, this.#receiving(events, purpose)), purpose),
      listen: (accept) =>
        links.listen((connection, purpose) =>
          this.#receiving(accept(this.#sending(connection, purpose), purpose), purpose),
        ),
    };
  }

  #sending(connection: Connection, purpose: LinkPurpose): Connection {
    const send = (frame: Uint8Array): void => {
      if (purpose === 'peer') this.#chargePeerFrame(frame);
      else this.#chargeReply(frame);
      connection.send(frame);
    };
    return { ...connection, send };
  }

  #receiving(events: ConnectionEvents, purpose: LinkPurpose): ConnectionEvents {
    return {
      opened: () => events.opened(),
      received: (frame) => {
        if (purpose === 'peer') this.#chargePeerFrame(frame);
        else this.charge('request');
        events.received(frame);
      },
      closed: (code, reason) => events.closed(code, reason),
    };
  }

  #chargePeerFrame(frame: Uint8Array): void {
    this.charge('peerFrame');
    this.charge('peerMessage', decodePeerFrame(frame).length);
  }

  #chargeReply(frame: Uint8Array): void {
    const decoded = decodeServerReply(frame);
    const type = decoded.type === 'reply' ? decoded.reply.type : undefined;
    if (type === 'value' || type === 'part') this.charge('read');
    if (decoded.type === 'reply' && decoded.reply.type === 'parts')
      this.charge('keyAmongMany', decoded.reply.answers.length);
    if (type === 'applied' || type === 'operated') this.charge('write');
  }

  readonly #pay = (): void => {
    const { clock } = this.#host;
    clock.pause(clock.pausedForMs + this.#owedMs);
    this.#busyMs += this.#owedMs;
    this.#owedMs = 0;
  };
}
