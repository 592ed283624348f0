/**
 * Tells a peer's restart from a twin, which is a second process under its id (RULES D4). When a new
 * start greets, the start that is in reach is pinged. The newcomer is a twin if a pong comes.
 */
import type { NodeId, StartId } from '../../core/base/ids.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';

type Start = { readonly node: NodeId; readonly start: StartId };
type Verdict = 'twin' | 'restart';
type Send = (to: NodeId, message: PeerMessage) => void;

type Check = {
  readonly held: Start;
  /** The times in its pings, which every release echoes. A dead process may have sent other pongs. */
  readonly pings: number[];
  readonly decided: (verdict: Verdict) => void;
  timer?: Timer;
};

/** The wait is divided among the pings, so that one pause of this process cannot use it up. */
const PINGS = 3;

export class TwinChecks {
  readonly #clock: Clock;
  readonly #send: Send;
  readonly #checks = new Set<Check>();

  constructor(clock: Clock, send: Send) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Gives `held` up to `waitMs` to answer, and returns a function that cancels the check. */
  begin(held: Start, waitMs: number, decided: Check['decided']): () => void {
    const check: Check = { held, pings: [], decided };
    const ping = (): void => {
      if (check.pings.length === PINGS) return this.#decide(check, 'restart');
      const sentAtMs = this.#clock.wallMs();
      check.pings.push(sentAtMs);
      check.timer = this.#clock.setTimeout(ping, waitMs / PINGS);
      this.#send(held.node, { type: 'ping', sentAtMs });
    };
    this.#checks.add(check);
    ping();
    return () => this.#cancel(check);
  }

  heardPong(from: Start, sentAtMs: number | undefined): void {
    if (sentAtMs === undefined) return;
    for (const check of this.#checksOf(from)) {
      if (check.pings.includes(sentAtMs)) this.#decide(check, 'twin');
    }
  }

  /** Ends the waits for `held`, which is out of reach, once the caller has finished with its link. */
  lost(held: Start): void {
    for (const check of this.#checksOf(held)) {
      this.#clock.clearTimeout(check.timer!);
      check.timer = this.#clock.setTimeout(() => this.#decide(check, 'restart'), 0);
    }
  }

  close(): void {
    for (const check of this.#checks) this.#cancel(check);
  }

  #checksOf({ node, start }: Start): readonly Check[] {
    return [...this.#checks].filter(({ held }) => held.node === node && held.start === start);
  }

  #decide(check: Check, verdict: Verdict): void {
    this.#cancel(check);
    check.decided(verdict);
  }

  #cancel(check: Check): void {
    if (this.#checks.delete(check)) this.#clock.clearTimeout(check.timer!);
  }
}

/** The reason with which a twin's connection is closed. Its wording is part of the protocol. */
export const twinRefusal = (knownMs: number): string =>
  `another process has had this node id for ${Math.floor(knownMs)} ms`;

/** Reads the time in a `twinRefusal`, or 0 from any other text. */
export const knownMsIn = (reason: string): number =>
  Number(/ for (\d{1,15}) ms$/.exec(reason)?.[1] ?? 0);
