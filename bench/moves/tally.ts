/** Counts what a node has carried, from what it reports. */
import type { ExchangeReport } from '../../src/node/runtime/telemetry/status.ts';

/** Records that nodes took from one another, and their bytes, without what clients wrote. */
export type Load = { readonly records: number; readonly bytes: number };

export const NOTHING: Load = { records: 0, bytes: 0 };
export const plus = (a: Load, b: Load): Load => ({
  records: a.records + b.records,
  bytes: a.bytes + b.bytes,
});
export const minus = (a: Load, b: Load): Load => ({
  records: a.records - b.records,
  bytes: a.bytes - b.bytes,
});

type Report = Pick<ExchangeReport, 'peer' | 'pulled' | 'pushed' | 'pulledBytes' | 'pushedBytes'>;

/** Of one process. It reports only its present co-owners, so the others' last counts stay here. */
export class Tally {
  /** Given away since its start (`transfers.status`). */
  sent = NOTHING;
  /** Received in streams since its start (`status`). */
  streamed = NOTHING;
  readonly #exchanged = new Map<string, Load>();

  get total(): Load {
    return [...this.#exchanged.values()].reduce(plus, plus(this.sent, this.streamed));
  }

  /** Exchanged since its start (`repair.status`). */
  hear(peers: readonly Report[]): void {
    for (const { peer, pulled, pushed, pulledBytes, pushedBytes } of peers) {
      this.#exchanged.set(peer, { records: pulled + pushed, bytes: pulledBytes + pushedBytes });
    }
  }
}
