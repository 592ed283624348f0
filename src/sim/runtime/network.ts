/**
 * The links port on a simulated network: connections between addresses with delay, loss,
 * duplication and reordering of frames, cuts in one direction or both, clogs, resets, and hosts
 * that vanish without a word. Worse than TCP on purpose: every protocol of coterie must survive it.
 */
import { sameBytes } from '../../core/base/bytes.ts';
import type { Random } from '../../ports/random.ts';
import type { Connection, ConnectionEvents, LinkPurpose, Links } from '../../ports/links.ts';
import type { WorldClock } from './clock.ts';

export type NetworkFaults = {
  delayMs: readonly [number, number];
  /** The chance for each frame, as below. */
  loss: number;
  duplication: number;
  reordering: number;
};

export const CALM_NETWORK: NetworkFaults = {
  delayMs: [0.1, 1],
  loss: 0,
  duplication: 0,
  reordering: 0,
};

type Acceptor = (connection: Connection, purpose: LinkPurpose) => ConnectionEvents;

/** One end of a connection; `peer` is the other. */
type End = {
  readonly host: string;
  events: ConnectionEvents | undefined;
  peer: End | undefined;
  open: boolean;
  /** No later frame of this end arrives before this, unless reordered. */
  arrivesAfter: number;
  /** When all that it has sent has left. */
  sentByMs: number;
  /** Bytes sent and not yet arrived or lost. */
  underWay: number;
  /** Until then, parts of the frames for this end keep coming out of a bottleneck. */
  tricklesUntilMs: number;
};

/** The slow way into one host, which all its senders share. */
export type Bottleneck = {
  readonly bytesPerMs: number;
  readonly delayMs: number;
  /** No frame waits longer than this for its turn, so that a backlog ends soon after the fault. */
  readonly backlogMsMax?: number;
};

/** What kernels buffer without the sender noticing. */
const KERNEL_BYTES = 256 * 1024;
/** The adapter's heartbeat notices after two rounds that the other end is gone. */
const SILENCE_MS = 30_000;
/** A frame that takes longer than this is late, ms. */
export const IN_TIME_MS = 100;

/** Added to an address, it gives another that leads to the same host, as a load balancer does. */
export const SECOND_ADDRESS = '/second';
/** Through a second address, the first frame of one direction is held for up to this long. */
const HELD_MS_MAX = 50;

/** What became of a frame when it was sent. */
export type FrameFate = 'sent' | 'lost' | 'doubled';

export class SimNetwork {
  readonly faults: NetworkFaults = { ...CALM_NETWORK };
  /** Hears of every frame; the bytes are lent for the call. */
  observe: ((from: string, to: string, frame: Uint8Array, fate: FrameFate) => void) | undefined;
  /** The size by which a frame is delayed on a narrow link. */
  bytesOf: (frame: Uint8Array) => number = ({ length }) => length;
  /** Hears when a frame is lost, late or overtaken, and when a dial fails or a connection breaks. */
  troubled: (from: string, to: string) => void = () => undefined;
  /** Hears the same, except of frames that find their connection closed, or overtake on another. */
  failed: (from: string, to: string) => void = () => undefined;
  /** How much longer the process of a host stands still, while its frames wait, ms. */
  pausedForMs: (host: string) => number = () => 0;
  /** The extra delay between two distant hosts, ms. */
  fartherMs: (from: string, to: string) => number = () => 0;
  /** What a connection carries each way. */
  bytesPerMs = Infinity;
  readonly #clock: WorldClock;
  readonly #random: Random;
  readonly #acceptors = new Map<string, Acceptor>();
  readonly #deaths = new Map<string, number>();
  readonly #ends = new Set<End>();
  readonly #cuts = new Set<string>();
  /** By direction, when the last frame is due on any connection. */
  readonly #lastDueMs = new Map<string, number>();
  /** By clogged direction, the arrivals held back, in order. */
  readonly #clogs = new Map<string, (() => void)[]>();
  /** By host, each with the time at which all that has entered it has passed. */
  readonly #bottlenecks = new Map<string, Bottleneck & { freeAtMs: number }>();

  constructor(clock: WorldClock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  /** The links of one life of the node at `host` (its address without `ws://`). */
  linksOf(host: string): Links {
    return {
      dial: (address, purpose, events) => this.#dial(host, address.slice(5), purpose, events),
      listen: (accept) => this.#acceptors.set(host, accept),
      close: (done) => {
        this.#acceptors.delete(host);
        for (const end of this.#endsOf(host)) this.#hangUp(end, 1001, 'going away');
        this.#clock.schedule(done, 0);
      },
    };
  }

  /** Frames from `from` to `to` vanish until `mend` or `heal`; a dial needs both directions. */
  cut(from: string, to: string): void {
    this.#cuts.add(`${from} ${to}`);
  }

  mend(from: string, to: string): void {
    this.#cuts.delete(`${from} ${to}`);
  }

  /**
   * Holds frames from `from` to `to` until `unclog` or `heal`, as a receiver that does not read.
   */
  clog(from: string, to: string): void {
    const way = `${from} ${to}`;
    if (!this.#clogs.has(way)) this.#clogs.set(way, []);
  }

  unclog(from: string, to: string): void {
    const way = `${from} ${to}`;
    const held = this.#clogs.get(way) ?? [];
    this.#clogs.delete(way);
    for (const arrive of held) this.#clock.schedule(arrive, 0);
  }

  /** Frames to `host` queue in `bottleneck` until `widen` or `heal`. */
  narrow(host: string, bottleneck: Bottleneck): void {
    this.#bottlenecks.set(host, { ...bottleneck, freeAtMs: 0 });
  }

  widen(host: string): void {
    this.#bottlenecks.delete(host);
  }

  /** Ends all cuts, clogs and bottlenecks. */
  heal(): void {
    this.#cuts.clear();
    this.#bottlenecks.clear();
    for (const way of [...this.#clogs.keys()]) {
      const [from, to] = way.split(' ');
      this.unclog(from!, to!);
    }
  }

  /**
   * The host died and hears nothing more. The others hear a reset if only its process died; if its
   * machine did (`silent`), their ends stay half open until a heartbeat is missed.
   */
  dropHost(host: string, how: 'reset' | 'silent' = 'reset'): void {
    this.#acceptors.delete(host);
    this.#deaths.set(host, (this.#deaths.get(host) ?? 0) + 1);
    for (const end of this.#endsOf(host)) {
      end.events = undefined;
      if (how === 'reset') this.#hangUp(end, 1006, 'reset');
      else this.#fallSilent(end);
    }
  }

  /** Breaks every connection of `host`. */
  resetAllOf(host: string): void {
    for (const end of this.#endsOf(host)) this.#hangUp(end, 1006, 'reset');
  }

  /** Breaks one random connection. */
  resetOne(): void {
    const ends = [...this.#ends];
    if (ends.length > 0) this.#hangUp(ends[this.#random.integer(ends.length)]!, 1006, 'reset');
  }

  #dial(from: string, address: string, purpose: LinkPurpose, events: ConnectionEvents): Connection {
    const to = address.replace(SECOND_ADDRESS, '');
    const near = endAt(from, events, undefined);
    this.#ends.add(near);
    const delayMs = this.#delay(from, to);
    if (delayMs > IN_TIME_MS) this.#fail(from, to);
    this.#clock.schedule(() => {
      const accept = this.#acceptors.get(to);
      if (!near.open) return;
      if (accept === undefined || this.#isCut(from, to) || this.#isCut(to, from)) {
        if (accept !== undefined) this.#fail(from, to);
        this.#hangUp(near, 1006, 'unreachable');
        return;
      }
      const far = endAt(to, undefined, near);
      near.peer = far;
      this.#ends.add(far);
      if (to !== address) {
        const held = this.#random.fraction() < 0.25 ? near : far;
        // Rounding errors could reorder frames that are due at a fraction of a millisecond.
        held.arrivesAfter = Math.floor(this.#clock.nowMs) + this.#random.integer(HELD_MS_MAX);
      }
      far.events = accept(this.#connection(far, from), purpose);
      near.events?.opened();
    }, delayMs);
    return this.#connection(near, to);
  }

  #connection(end: End, remote: string): Connection {
    return {
      remote,
      send: (frame) => this.#send(end, frame),
      // Every host may send as much as it likes from the start.
      greeted: () => undefined,
      bufferedBytes: () => (end.open ? Math.max(0, end.underWay - KERNEL_BYTES) : 0),
      partBytes: () => (this.#isTrickling(end) ? Math.ceil(this.#clock.nowMs) : 0),
      close: (code, reason) => this.#hangUp(end, code, reason),
      terminate: () => this.#hangUp(end, 1006, 'terminated'),
    };
  }

  #send(end: End, frame: Uint8Array): void {
    const { loss, duplication } = this.faults;
    if (!end.open || end.peer === undefined) return;
    const copies = this.#random.fraction() < duplication ? 2 : 1;
    let carried = 0;
    for (let copy = 0; copy < copies; copy++) {
      if (this.#random.fraction() < loss) continue;
      carried += 1;
      this.#carry(end, frame);
    }
    if (carried === 0) this.#fail(end.host, end.peer.host);
    const fate = carried === 0 ? 'lost' : carried === 1 ? 'sent' : 'doubled';
    this.observe?.(end.host, end.peer.host, frame, fate);
  }

  #carry(end: End, sent: Uint8Array): void {
    const { peer } = end;
    if (peer === undefined) return;
    // Not slice(), which copies nothing of a Buffer.
    const frame = new Uint8Array(sent);
    end.sentByMs = Math.max(end.sentByMs, this.#clock.nowMs) + frame.length / this.bytesPerMs;
    let due = end.sentByMs + this.#delay(end.host, peer.host);
    const bottleneck = this.#bottlenecks.get(peer.host);
    if (bottleneck !== undefined) {
      const { bytesPerMs, delayMs, backlogMsMax = Infinity, freeAtMs } = bottleneck;
      const passedMs = Math.max(freeAtMs, due) + this.bytesOf(frame) / bytesPerMs;
      peer.tricklesUntilMs = bottleneck.freeAtMs = Math.min(passedMs, due + backlogMsMax);
      due = bottleneck.freeAtMs + delayMs;
    }
    if (this.#random.fraction() >= this.faults.reordering) {
      due = Math.max(due, end.arrivesAfter);
      end.arrivesAfter = due;
    } else due += this.#delay(end.host, peer.host) * 5;
    const way = `${end.host} ${peer.host}`;
    const overtakes = due < (this.#lastDueMs.get(way) ?? 0);
    if (!overtakes) this.#lastDueMs.set(way, due);
    if (overtakes) this.troubled(end.host, peer.host);
    if (due !== end.arrivesAfter) this.failed(end.host, peer.host);
    if (due > this.#clock.nowMs + IN_TIME_MS) this.#fail(end.host, peer.host);
    end.underWay += frame.length;
    this.#arrive(end, peer, due, () => {
      end.underWay -= frame.length;
      if (!sameBytes(sent, frame)) throw new Error(`${end.host} changed a frame it had sent`);
      if (this.#isCut(end.host, peer.host)) return this.#fail(end.host, peer.host);
      if (!peer.open) return this.troubled(end.host, peer.host);
      peer.events?.received(frame);
      // The port lends the frame only for the call: a receiver that kept it must see rubbish.
      frame.fill(0xdb);
    });
  }

  /** Runs `arrive` at `due`, or once the way is no longer clogged and the receiver not paused. */
  #arrive(end: End, peer: End, due: number, arrive: () => void): void {
    // The sender may have restarted by then, so the delay is reported again.
    const arriveLate = (): void => {
      this.failed(end.host, peer.host);
      arrive();
    };
    this.#clock.schedule(() => {
      const held = this.#clogs.get(`${end.host} ${peer.host}`);
      const pausedMs = this.pausedForMs(peer.host);
      if (held !== undefined || pausedMs > 0) this.#fail(end.host, peer.host);
      if (held !== undefined) held.push(arriveLate);
      // A process that wakes up runs the timers that are due before it reads a socket.
      else if (pausedMs > 0) this.#clock.schedule(arriveLate, pausedMs + 0.001);
      else arrive();
    }, due - this.#clock.nowMs);
  }

  /**
   * Closes this end now and the other when the news arrives, behind all frames sent before it. If a
   * cut swallows the news, the other end stays half open.
   */
  #hangUp(end: End, code: number, reason: string): void {
    if (!end.open) return;
    this.#shut(end, code, reason);
    const { peer } = end;
    if (peer === undefined || !peer.open) return;
    if (code === 1006) this.#fail(end.host, peer.host);
    const due = Math.max(this.#clock.nowMs + this.#delay(end.host, peer.host), end.arrivesAfter);
    this.#arrive(end, peer, due, () => {
      if (this.#isCut(end.host, peer.host)) this.#fallSilent(end);
      else this.#hangUp(peer, code, reason);
    });
  }

  /** Closes this end without telling the other, which finds out by its heartbeat. */
  #fallSilent(end: End): void {
    end.open = false;
    this.#ends.delete(end);
    const { peer } = end;
    if (peer === undefined) return;
    this.failed(end.host, peer.host);
    this.#clock.schedule(() => {
      if (peer.open) this.#shut(peer, 1006, 'no answer');
    }, SILENCE_MS);
  }

  #shut(end: End, code: number, reason: string): void {
    end.open = false;
    this.#ends.delete(end);
    const { events } = end;
    end.events = undefined;
    // A paused process may die before it hears of this.
    const deaths = this.#deaths.get(end.host);
    this.#clock.schedule(() => {
      if (this.#deaths.get(end.host) === deaths) events?.closed(code, reason);
    }, this.pausedForMs(end.host));
  }

  #fail(from: string, to: string): void {
    this.troubled(from, to);
    this.failed(from, to);
  }

  #delay(from: string, to: string): number {
    const [least, most] = this.faults.delayMs;
    return least + this.#random.fraction() * (most - least) + this.fartherMs(from, to);
  }

  #isTrickling({ host, peer, tricklesUntilMs }: End): boolean {
    if (peer === undefined || this.#clock.nowMs >= tricklesUntilMs) return false;
    return !this.#isCut(peer.host, host) && !this.#clogs.has(`${peer.host} ${host}`);
  }

  #isCut(from: string, to: string): boolean {
    return this.#cuts.has(`${from} ${to}`);
  }

  #endsOf(host: string): readonly End[] {
    return [...this.#ends].filter((end) => end.host === host);
  }
}

const endAt = (host: string, events: ConnectionEvents | undefined, peer: End | undefined): End => ({
  host,
  events,
  peer,
  open: true,
  arrivesAfter: 0,
  sentByMs: 0,
  underWay: 0,
  tricklesUntilMs: 0,
});
